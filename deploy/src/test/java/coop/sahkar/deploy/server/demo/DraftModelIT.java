package coop.sahkar.deploy.server.demo;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.e2e.ConfiguredPath;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.proto.v1.Started;
import coop.sahkar.proto.v1.TokenChance;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import io.grpc.ManagedChannel;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Speculative decoding with a draft model, over links with high latency. */
@SystemStage
class DraftModelIT {
    private static final int DELAY_MILLIS = 25;
    private static final int STAGES = 3;
    private static final int TOKENS = 80;
    private static final String STORY = "Tell me a story about a fox.";

    /** Other batches and 8-bit rows round differently, which can reorder tokens this close. */
    private static final float NEAR_TIE = 0.5f;

    @TempDir private Path scratch = Path.of("");

    /** For each position, the token and then its closest alternatives. */
    private record Reply(
            List<List<TokenChance>> tokens, Finished end, int repairs, long longestGapMillis) {
        void assertSameAs(Reply reference) {
            for (int i = 0; i < reference.tokens.size(); i++) {
                TokenChance expected = reference.tokens.get(i).getFirst();
                int token = tokens.get(i).getFirst().getToken();
                if (token != expected.getToken()) {
                    assertThat(reference.tokens.get(i))
                            .as("alternatives to token %d at %d", token, i)
                            .anyMatch(other ->
                                    other.getToken() == token
                                            && expected.getLogProbability()
                                                            - other.getLogProbability()
                                                    < NEAR_TIE);
                    return;
                }
            }
            assertThat(tokens).hasSameSizeAs(reference.tokens);
        }
    }

    /** Runs a greedy generation, and kills its second stage after that many tokens. */
    private static Reply ask(DemoPool pool, String question, int killAfter) {
        GenerateRequest request =
                GenerateRequest.newBuilder()
                        .setModel(pool.modelId())
                        .setChat(
                                Chat.newBuilder()
                                        .addMessages(
                                                ChatMessage.newBuilder()
                                                        .setRole("user")
                                                        .setContent(question)))
                        .setMaxTokens(TOKENS)
                        .setSampling(SamplingMessage.newBuilder().setChances(5))
                        .build();
        ManagedChannel channel = Transport.OPEN.to(pool.address(), PeerRule.COORDINATOR).build();
        try {
            Iterator<GenerationEvent> events =
                    GenerationGrpc.newBlockingStub(channel).generate(request);
            Started started = events.next().getStarted();
            List<List<TokenChance>> tokens = new ArrayList<>();
            int repairs = 0;
            long lastNanos = 0;
            long gapNanos = 0;
            for (GenerationEvent event = events.next(); ; event = events.next()) {
                assertThat(event.hasFailed()).as("%s", event).isFalse();
                repairs += event.hasRerouted() ? 1 : 0;
                if (event.hasFinished()) {
                    return new Reply(
                            tokens,
                            event.getFinished(),
                            repairs,
                            TimeUnit.NANOSECONDS.toMillis(gapNanos));
                } else if (event.getDelta().getChancesCount() > 0) {
                    assertThat(event.getDelta().getPosition())
                            .isEqualTo(started.getPromptTokens() + tokens.size());
                    gapNanos =
                            tokens.isEmpty()
                                    ? 0
                                    : Math.max(gapNanos, System.nanoTime() - lastNanos);
                    lastNanos = System.nanoTime();
                    event.getDelta()
                            .getChancesList()
                            .forEach(top -> tokens.add(top.getChancesList()));
                    if (tokens.size() == killAfter) {
                        pool.kill(started.getRoute(1).getWorkerId());
                    }
                }
            }
        } finally {
            channel.shutdownNow();
        }
    }

    private static Reply ask(DemoPool pool) {
        return ask(pool, STORY, 0);
    }

    private static long headsWithDraftModel(DemoPool pool) {
        return pool.workers().stream()
                .flatMap(worker -> worker.getShardsList().stream())
                .filter(shard ->
                        shard.getModelId().equals(pool.modelId())
                                && !shard.getDraftModel().isEmpty())
                .count();
    }

    @Test
    void mostTokensAreAcceptedDraftsAndAKilledWorkerLosesNone() throws Exception {
        Path model = Distribution.bundledModel();
        try (DemoPool pool = DemoPool.start(Policy.DEFAULT, null, TestDefaults.TIME)) {
            pool.serve(
                    Distribution.launcher(),
                    model,
                    new DemoPool.WorkerConfig(2 * STAGES, 1, 0, true, null),
                    STAGES,
                    _ -> {});
            pool.awaitReplicas();
            Reply before = ask(pool);
            pool.setDelay(DELAY_MILLIS);
            assertThat(ask(pool).end.getDraftsRight()).isLessThan(TOKENS / 4);

            try (DemoDraftModel _ =
                    DemoDraftModel.publish(
                            pool, model.resolveSibling("sahkar-tiny-draft-F16.gguf"))) {
                await().until(() -> headsWithDraftModel(pool) == 2);
                await("a response with accepted drafts")
                        .until(() -> {
                            Reply drafted = ask(pool);
                            drafted.assertSameAs(before);
                            return drafted.end.getDraftsRight() > TOKENS / 2;
                        });

                Reply repaired = ask(pool, STORY, 10);

                repaired.assertSameAs(before);
                System.out.printf(
                        "killed with a full ring: %d repairs, longest stall %d ms, round trip %d ms%n",
                        repaired.repairs, repaired.longestGapMillis, STAGES * DELAY_MILLIS);
            }
        }
    }

    /** The target's vocabulary is byte-level BPE, and the draft model's is SentencePiece. */
    @Test
    void aModelOfAnotherFamilyDraftsWithoutChangingTheText() throws Exception {
        Path model =
                ConfiguredPath.orSkip(
                        "sahkar.test.model", "SmolLM2's GGUF file", "drafts across vocabularies");
        String mixed = "Repeat three times: नमस्ते दुनिया 🙂👩‍🌾";
        try (DemoPool pool = DemoPool.start(Policy.DEFAULT, null, TestDefaults.TIME)) {
            pool.serve(
                    Distribution.launcher(),
                    model,
                    new DemoPool.WorkerConfig(4, 1, 0, true, null),
                    2,
                    _ -> {});
            pool.awaitReplicas();
            Reply story = ask(pool);
            Reply before = ask(pool, mixed, 0);
            pool.setDelay(4 * DELAY_MILLIS);

            try (DemoDraftModel _ = DemoDraftModel.publish(pool, Distribution.bundledModel())) {
                await().until(() -> headsWithDraftModel(pool) == 2);
                await("a response with accepted drafts")
                        .until(() -> {
                            Reply drafted = ask(pool);
                            drafted.assertSameAs(story);
                            return drafted.end.getDraftsRight() > TOKENS / 6;
                        });

                ask(pool, mixed, 5).assertSameAs(before);
                assertThat(headsWithDraftModel(pool)).isPositive();
            }
        }
    }

    @Test
    void anOperatorRemovesTheDraftModel() throws Exception {
        Path model = Distribution.bundledModel();
        try (DemoPool pool = DemoPool.start(Policy.DEFAULT, null, TestDefaults.TIME)) {
            pool.serve(Distribution.launcher(), model, new DemoPool.WorkerConfig(1, 1), 1, _ -> {});
            try (DemoDraftModel _ =
                    DemoDraftModel.publish(
                            pool, model.resolveSibling("sahkar-tiny-draft-F16.gguf"))) {
                Reply drafted = ask(pool);

                Distribution.Run removal =
                        new Distribution(scratch)
                                .run(
                                        "models",
                                        "draft",
                                        pool.modelId(),
                                        "--none",
                                        "--coordinator",
                                        pool.address(),
                                        "--data",
                                        pool.folder().toString());

                assertThat(removal.exitCode()).as(removal.err()).isZero();
                await().until(() -> headsWithDraftModel(pool) == 0);
                drafted.assertSameAs(ask(pool));
            }
        }
    }
}
