package coop.sahkar.coordinator.gateway.prefix;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.common.HmacSecret;
import coop.sahkar.coordinator.gateway.GatewayFixture;
import coop.sahkar.coordinator.gateway.ScriptedHead;
import coop.sahkar.coordinator.gateway.ScriptedPool;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.proto.RgbImage;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.RunRequest;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

/**
 * Which requests hit the prefix cache, for which account and for how long, and how the gateway
 * reuses a cached session.
 */
class PrefixReuseTest {
    private static final HmacSecret KEY = new HmacSecret(new byte[] {1, 2, 3});
    private static final int TTL_MILLIS = 1000;

    private static final SharedPrefix UNSHARED =
            SharedPrefix.of(KEY, SharedPrefixTest.caller("192.0.2.7", false), prompt(""));

    private PrefixCacheIndex index = new PrefixCacheIndex(2, 0);

    static GenerateRequest chat(String... messages) {
        Chat.Builder chat = Chat.newBuilder();
        for (int i = 0; i < messages.length; i++) {
            chat.addMessages(
                    ChatMessage.newBuilder()
                            .setRole(i % 2 == 0 ? "user" : "assistant")
                            .setContent(messages[i]));
        }
        return GenerateRequest.newBuilder().setModel("m").setChat(chat).build();
    }

    private static GenerateRequest prompt(String text) {
        return GenerateRequest.newBuilder().setModel("m").setPrompt(text).build();
    }

    private static Ticket ticket(int session) {
        RouteStage stage = new RouteStage("w", "host:1", new Span(0, 6));
        return new Ticket(
                new SessionId(0, session),
                3,
                ScriptedPool.MODEL,
                6,
                List.of(stage),
                "",
                100,
                Long.MAX_VALUE,
                1);
    }

    private static PrefixHasher hasher(String account, GenerateRequest request) {
        return PrefixHasher.of(KEY, account, request);
    }

    private void cacheCompletion(int session, GenerateRequest request, String... pieces) {
        PrefixReuse reuse = reuse("anna", request);
        for (String piece : pieces) {
            reuse.onEvent(
                    GenerationEvent.newBuilder()
                            .setDelta(Delta.newBuilder().setText(piece))
                            .build());
        }
        reuse.onFinished(ticket(session), 0);
    }

    private PrefixReuse reuse(String account, GenerateRequest request) {
        return PrefixReuse.of(index, account, hasher(account, request), UNSHARED, TTL_MILLIS, 0);
    }

    private @Nullable Ticket take(PrefixHasher hasher, long nowMillis) {
        PrefixCacheIndex.Claim claim = index.take(hasher, UNSHARED, nowMillis);
        return claim == null ? null : claim.cached().route();
    }

    private RouteQuery query(GenerateRequest request) {
        return reuse("anna", request).applyTo(RouteQuery.newSession("m", 100));
    }

    private static GenerateRequest withImage(GenerateRequest chat, int offset, int red) {
        GenerateRequest.Builder request = chat.toBuilder();
        request.getChatBuilder()
                .getMessagesBuilder(0)
                .addImagesBuilder()
                .setOffset(offset)
                .setPixels(new RgbImage(1, 1, new byte[] {(byte) red, 0, 0}).toWire());
        return request.build();
    }

    @Test
    void aChatContinuesOnlyWithTheSameImageInTheSamePlace() {
        cacheCompletion(7, withImage(chat("What?"), 0, 1), "Red");
        GenerateRequest next = chat("What?", "Red", "Sure?");

        assertThat(query(next).session()).isNull();
        assertThat(query(withImage(next, 0, 2)).session()).isNull();
        assertThat(query(withImage(next, 5, 1)).session()).isNull();
        assertThat(query(withImage(next, 0, 1)).session()).isEqualTo(ticket(7).session());
    }

    @Test
    void anInterruptedRequestIsContinuedByItsRetryOrByTheNextTurn() {
        for (GenerateRequest next : List.of(chat("Hi"), chat("Hi", "Hel", "No, stop"))) {
            reuse("anna", chat("Hi")).onEnded(ticket(7), 16, 0);

            RouteQuery query = query(next);

            assertThat(query.session()).isEqualTo(ticket(7).session());
            assertThat(query.epoch()).isEqualTo(3 + 16);
        }
    }

    @Test
    void aRequestThatGetsNoRouteLeavesThePreviousTurnCached() {
        cacheCompletion(7, chat("Hi"), "Hello");
        reuse("anna", chat("Hi", "Hello", "More")).onEnded(null, 16, 0);

        assertThat(query(chat("Hi", "Hello", "Edited")).session()).isEqualTo(ticket(7).session());
    }

    @Test
    void aChatContinuesAfterAnyNumberOfToolResults() {
        cacheCompletion(7, chat("Hi"), "Hello");
        GenerateRequest.Builder next = chat("Hi", "Hello").toBuilder();
        for (int i = 0; i < 100; i++) {
            next.getChatBuilder().addMessagesBuilder().setRole("tool").setContent("result");
        }

        assertThat(query(next.build()).session()).isEqualTo(ticket(7).session());
    }

    @Test
    void onlyAnAccountsOwnChatsCountAgainstItsShare() {
        cacheCompletion(7, chat("Hi"), "Hello");

        assertThat(reuse("anna", chat("Other")).cachedSessions()).isOne();
        assertThat(reuse("ben", chat("Other")).cachedSessions()).isZero();
    }

    @Test
    void onlyTheChatsThatAFaultyWorkerHasComputedAreDiscarded() {
        cacheCompletion(7, chat("Hi"), "Hello");
        index.discardCachesOf("other");
        assertThat(index.size()).isOne();
        index.discardCachesOf("w");
        cacheCompletion(8, chat("Still running"), "Hello");
        assertThat(index.size()).isZero();
        assertThat(index.usableScope(ticket(7).account())).isNotEqualTo(ticket(7).account());
        assertThat(index.usableScope("untouched")).isEqualTo("untouched");
    }

    @Test
    void continuedChatIsFoundOnce() {
        cacheCompletion(7, chat("Hi"), "Hel", "lo");
        GenerateRequest next = chat("Hi", "Hello", "How are you?");
        assertThat(take(hasher("anna", next), 1)).isEqualTo(ticket(7));
        assertThat(take(hasher("anna", next), 1)).isNull();
    }

    @Test
    void otherAccountCompletionOrKeyMisses() {
        cacheCompletion(7, chat("Hi"), "Hello");
        GenerateRequest next = chat("Hi", "Hello", "How are you?");
        assertThat(take(hasher("berta", next), 1)).isNull();
        assertThat(take(hasher("anna", chat("Hi", "Hallo", "And?")), 1)).isNull();
        assertThat(take(hasher("anna", chat("HiH", "ello", "And?")), 1)).isNull();
        HmacSecret other = new HmacSecret(new byte[] {4});
        assertThat(take(PrefixHasher.of(other, "anna", next), 1)).isNull();
        assertThat(take(hasher("anna", next), TTL_MILLIS)).as("after expiry").isNull();
    }

    @Test
    void continuedPromptIsFound() {
        String prompt = "A co-operative belongs to those who use it. ".repeat(5);
        cacheCompletion(7, prompt(prompt), "It ends", " here.");
        String next = prompt + "It ends here. Not yet.";
        assertThat(take(hasher("berta", prompt(next)), 1)).isNull();
        assertThat(take(hasher("anna", chat(next)), 1)).isNull();
        assertThat(take(hasher("anna", prompt("Not a co-op. " + next)), 1)).isNull();
        assertThat(take(hasher("anna", prompt(next)), 1)).isEqualTo(ticket(7));
        assertThat(take(hasher("anna", prompt(next)), 1)).isNull();
    }

    @Test
    void onlyWholeChunksOfPromptAndCompletionCount() {
        String chunk = "x".repeat(PromptPrefixHasher.CHUNK_BYTES);
        cacheCompletion(1, prompt(chunk.substring(2)), "x");
        assertThat(index.size()).as("too short to cache").isZero();
        cacheCompletion(2, prompt(chunk), "edited away");
        assertThat(take(hasher("anna", prompt(chunk + " and on")), 1)).isNotNull();
        cacheCompletion(
                3,
                prompt(chunk.substring(1)),
                "x" + "y".repeat(PromptPrefixHasher.CHUNK_BYTES) + "z");
        assertThat(take(hasher("anna", prompt(chunk + " and on")), 1)).isNull();
        assertThat(take(hasher("anna", prompt(chunk + chunk.replace('x', 'y'))), 1)).isNotNull();
    }

    @Test
    void oldestEntryIsEvictedWhenFull() {
        for (int i = 0; i < 3; i++) {
            cacheCompletion(i, chat("Hi " + i), "Hello");
        }
        assertThat(index.size()).isEqualTo(2);
        assertThat(take(hasher("anna", chat("Hi 0", "Hello", "?")), 1)).isNull();
        assertThat(take(hasher("anna", chat("Hi 1", "Hello", "?")), 1)).isNotNull();
    }

    @Test
    void anAccountWithManyChatsLosesItsOwnFirst() {
        index = new PrefixCacheIndex(4, 0);
        cacheCompletion(0, chat("Hi"), "Hello");
        for (int i = 1; i <= 20; i++) {
            reuse("ben", chat("Hi " + i)).onFinished(ticket(i), 0);
        }

        assertThat(index.size()).isEqualTo(4);
        assertThat(take(hasher("anna", chat("Hi", "Hello", "?")), 1)).isEqualTo(ticket(0));
    }

    @Test
    void gatewayReusesTheSessionUnlessThePolicyForbidsIt() {
        try (GatewayFixture fixture = new GatewayFixture()) {
            ScriptedHead head = fixture.head("w", ScriptedHead.replying("A worker ", "lends."));
            fixture.pool.sessionCacheMillis = 60_000;
            fixture.caller.chat(GatewayFixture.chat(""));
            fixture.caller.chat(next());
            fixture.pool.sessionCacheMillis = 0;
            fixture.caller.chat(next());
            List<RunRequest> requests = head.requests;
            assertThat(requests).extracting(RunRequest::getTurn).containsExactly(1, 2, 1);
            assertThat(requests)
                    .extracting(RunRequest::getRestMillis)
                    .containsExactly(60_000, 60_000, 0);
            assertThat(fixture.pool.selections.get(1).session()).isNotNull();
            assertThat(fixture.pool.selections.get(1).epoch()).isEqualTo(1);
            assertThat(fixture.pool.selections.getLast().session()).isNull();
        }
    }

    @Test
    void chatAfterAToolCallIsFoundRegardlessOfArgumentWhitespace() {
        try (GatewayFixture fixture = new GatewayFixture()) {
            ScriptedHead head =
                    fixture.head(
                            "w",
                            ScriptedHead.replying(
                                    "I add.\n<tool",
                                    "_call>{\"name\": \"add\", \"arguments\": {\"a\": 1,",
                                    " \"b\": [2]}}</tool_call>\n"));
            fixture.pool.sessionCacheMillis = 60_000;
            String text =
                    fixture.caller
                            .chat(afterCalls("", ""))
                            .json()
                            .at("/choices/0/message/content")
                            .stringValue();
            fixture.caller.chat(
                    afterCalls(text.replace("\n", "\\n"), "{\\\"a\\\":1,\\\"b\\\":[2]}"));
            fixture.caller.chat(afterCalls("", ""));
            fixture.caller.chat(
                    afterCalls(text.replace("\n", "\\n"), "{\\\"a\\\":1,\\\"b\\\":[3]}"));
            assertThat(head.requests).extracting(RunRequest::getTurn).containsExactly(1, 2, 1, 1);
        }
    }

    /**
     * A chat with a user message and, unless {@code arguments} is empty, a tool call and its
     * result.
     */
    private static String afterCalls(String text, String arguments) {
        String turns =
                """
                ,{"role":"assistant","content":"%s","tool_calls":[{"id":"c","type":"function",\
                "function":{"name":"add","arguments":"%s"}}]},\
                {"role":"tool","tool_call_id":"c","content":"3"}\
                """
                        .formatted(text, arguments);
        return """
        {"model":"%s","messages":[{"role":"user","content":"Add."}%s],\
        "tools":[{"type":"function","function":{"name":"add","parameters":{"type":"object"}}}]}\
        """
                .formatted(ScriptedPool.NAME, arguments.isEmpty() ? "" : turns);
    }

    private static String next() {
        return """
        {"model":"%s","messages":[{"role":"user","content":"What is a worker?"},\
        {"role":"assistant","content":"A worker lends."},{"role":"user","content":"Why?"}]}\
        """
                .formatted(ScriptedPool.NAME);
    }
}
