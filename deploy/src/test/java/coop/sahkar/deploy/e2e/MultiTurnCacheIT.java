package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.ChatMessage;
import coop.sahkar.client.Completion;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.stage.StageTimes;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.io.TempDir;

/**
 * Prefix caching on real workers: a second turn resumes where the first ended, generates the same
 * text as without the cache, and moves to another worker if one died in between.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@SystemStage
class MultiTurnCacheIT {
    private static final int HISTORY_TOKENS = 350;
    private static final int CHATS = 4;
    private static final Layout LAYOUT = Layout.chains(2, 3);

    /** An upper bound on the tokens that a turn adds, including those of the chat template. */
    private static final int NEW_TOKENS = 60;

    /** A first message that leaves three turns below an attention tile. */
    private static final int SHORT_TOKENS = 1;

    /** A third of the model fits only with an 8-bit KV cache. */
    private static final String WORKER_MEMORY = "34M";

    @TempDir private static Path scratch = Path.of("");
    private @Nullable TestPool running;
    private int accounts;

    @BeforeAll
    void start() throws Exception {
        running = TestPool.withEmbeddedCoordinator(scratch).withWorkers(WORKER_MEMORY, Map.of());
        pool().serve(LAYOUT, "--verbose");
        LAYOUT.workers().forEach(id -> pool().node(id).awaitOutput("its KV cache is 8-bit"));
    }

    @AfterAll
    void closePool() {
        pool().close();
    }

    private TestPool pool() {
        return Objects.requireNonNull(running);
    }

    private long reusedRows() {
        return pool().shards().stream().mapToLong(ShardReport::getRowsReused).sum();
    }

    /** Returns a client of a new account, which shares no prefix with earlier requests. */
    private InferenceClient newAccount() {
        return pool().client(pool().createKey("member" + ++accounts));
    }

    /** A chunk of a whole tile takes another attention kernel, which rounds differently. */
    private static void assertRoundsAlikeInAnyChunks(int promptTokens) {
        assertThat(promptTokens).as("tokens of the prompt").isLessThan(StageTimes.TILE_ROWS);
    }

    private void assertSameUncached(MultiTurnChats.Turn turn) {
        assertRoundsAlikeInAnyChunks(turn.promptTokens());
        assertThat(turn.cachedTokens()).isPositive();
        MultiTurnChats.Turn uncached;
        try (InferenceClient other = newAccount()) {
            uncached = new MultiTurnChats(other, pool().model()).turn(turn.chat());
        }
        assertThat(uncached.text()).isEqualTo(turn.text());
        assertThat(uncached.cachedTokens()).isZero();
    }

    @Test
    @Order(1)
    void aChatResumesFromItsCachedPrefix() {
        MultiTurnChats chats = new MultiTurnChats(pool().client(), pool().model());
        List<MultiTurnChats.Turn> turns = chats.run(HISTORY_TOKENS, CHATS);
        for (MultiTurnChats.Turn turn : turns) {
            assertThat(turn.promptTokens()).isGreaterThan(HISTORY_TOKENS - NEW_TOKENS);
            assertThat(turn.cachedTokens())
                    .isBetween(turn.promptTokens() - NEW_TOKENS, turn.promptTokens() - 1);
        }
        long cachedAtHeads = turns.stream().mapToLong(MultiTurnChats.Turn::cachedTokens).sum();
        await("what the stages report")
                .untilAsserted(() -> assertThat(reusedRows()).isEqualTo(3 * cachedAtHeads));
        try (InferenceClient client = newAccount()) {
            new MultiTurnChats(client, pool().model())
                    .run(SHORT_TOKENS, CHATS)
                    .forEach(this::assertSameUncached);
        }
    }

    @Test
    @Order(2)
    void aPromptReusesThePreviousCompletion() {
        GenerationOptions greedy = GenerationOptions.builder().temperature(0).maxTokens(20).build();
        String prompt = "Tariq and Meera went to the sea. ".repeat(4);
        Completion first = complete(prompt, greedy);
        Completion next = complete(prompt + first.text() + " Then", greedy);
        assertRoundsAlikeInAnyChunks(next.usage().promptTokens());
        assertThat(next.usage().cachedTokens())
                .isGreaterThanOrEqualTo(first.usage().promptTokens())
                .isLessThan(next.usage().promptTokens());
        try (InferenceClient other = newAccount()) {
            InferenceRequest same =
                    InferenceRequest.prompt(pool().model(), prompt + first.text() + " Then");
            assertThat(other.complete(same.with(greedy)).text()).isEqualTo(next.text());
        }
    }

    private Completion complete(String prompt, GenerationOptions options) {
        return pool().client()
                .complete(InferenceRequest.prompt(pool().model(), prompt).with(options));
    }

    @Test
    @Order(3)
    @CampaignOnly
    void aWorkerThatDiedBetweenTwoTurnsIsReplaced() throws Exception {
        try (InferenceClient client = newAccount()) {
            killBetweenTurns(new MultiTurnChats(client, pool().model()));
        }
    }

    private void killBetweenTurns(MultiTurnChats chats) throws Exception {
        for (int stage = 2; stage > 0; stage--) {
            MultiTurnChats.Turn before = chats.run(SHORT_TOKENS, 1).getFirst();
            RouteStage dead = before.completion().answering().route().get(stage);
            pool().node(dead.workerId()).kill();
            MultiTurnChats.Turn next = chats.turn(nextTurn(before));
            assertThat(next.cachedTokens())
                    .as(() -> "%s, then %s".formatted(before.completion(), next.completion()))
                    .isGreaterThan(before.promptTokens());
            assertSameUncached(next);
            pool().serve(LAYOUT);
        }
    }

    static List<ChatMessage> nextTurn(MultiTurnChats.Turn turn) {
        List<ChatMessage> chat = new ArrayList<>(turn.chat());
        chat.add(ChatMessage.assistant(turn.text()));
        chat.add(ChatMessage.user("And after that?"));
        return chat;
    }
}
