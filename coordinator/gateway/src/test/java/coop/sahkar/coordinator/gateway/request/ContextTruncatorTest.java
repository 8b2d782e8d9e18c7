package coop.sahkar.coordinator.gateway.request;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.gateway.Caller;
import coop.sahkar.coordinator.gateway.EmbeddingsTest;
import coop.sahkar.coordinator.gateway.GatewayFixture;
import coop.sahkar.coordinator.gateway.ScriptedHead;
import coop.sahkar.coordinator.gateway.ScriptedPool;
import coop.sahkar.coordinator.gateway.completion.CompletionHeaders;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.generation.AdmissionController;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatMessage;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Truncation of requests that exceed the model's context, mainly on Ollama's endpoints. One
 * character is one token here.
 */
class ContextTruncatorTest {
    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final Caller caller = fixture.caller;
    private final ScriptedHead head = fixture.head("a", ScriptedHead.replying("Fine"));

    private static String chat(int turns, String more) {
        StringBuilder messages =
                new StringBuilder("{\"role\":\"system\",\"content\":\"Be kind.\"}");
        for (int i = 0; i < turns; i++) {
            messages.append(
                            ",{\"role\":\"user\",\"content\":\"%d%s\"}"
                                    .formatted(i, "x".repeat(39)))
                    .append(
                            ",{\"role\":\"assistant\",\"content\":\"%s\"}"
                                    .formatted("y".repeat(40)));
        }
        return "{\"model\":\"%s\",\"stream\":false,\"messages\":[%s,{\"role\":\"user\",\"content\":\"Last\"}]%s}"
                .formatted(ScriptedPool.NAME, messages, more);
    }

    private List<String> sentContents() {
        return head.requests.getLast().getRequest().getChat().getMessagesList().stream()
                .map(ChatMessage::getContent)
                .toList();
    }

    @Test
    void oldestMessagesAreDropped() {
        Caller.Reply reply = caller.post("/api/chat", chat(9, ""));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(reply.header(CompletionHeaders.ADJUSTED)).isEqualTo("messages");
        // Three quarters of the context are 384 tokens: four turns and the last message.
        assertThat(sentContents()).hasSize(10).startsWith("Be kind.").endsWith("Last");
        assertThat(sentContents().get(1)).startsWith("5x");
    }

    @Test
    void aResponseMayLoseItsOldestMessagesToo() {
        String body = chat(9, ",\"truncation\":\"auto\"").replace("\"messages\":", "\"input\":");
        Caller.Reply reply = caller.post("/v1/responses", body);
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(reply.header(CompletionHeaders.ADJUSTED)).isEqualTo("input");
        assertThat(reply.json().get("truncation").stringValue()).isEqualTo("auto");
        assertThat(sentContents()).hasSize(10).startsWith("Be kind.").endsWith("Last");
    }

    @Test
    void aChatThatFitsStaysWhole() {
        caller.post("/api/chat", chat(3, ""));
        assertThat(sentContents()).hasSize(8);
        caller.post("/api/chat", chat(9, ",\"truncate\":false"));
        assertThat(sentContents()).hasSize(20);
    }

    private static String message(String role, String content) {
        return "{\"role\":\"%s\",\"content\":\"%s\"}".formatted(role, content);
    }

    /** An assistant message with parallel calls, and their results. */
    private static String toolRound(int calls, String result) {
        String call = "{\"function\":{\"name\":\"f\",\"arguments\":{}}}";
        return "{\"role\":\"assistant\",\"tool_calls\":[%s]}%s"
                .formatted(
                        (call + ",").repeat(calls - 1) + call,
                        ("," + message("tool", result)).repeat(calls));
    }

    /**
     * Sends a chat that is too long, and checks that it was cut to three quarters of the context.
     */
    private Chat truncated(String... messages) {
        Caller.Reply reply =
                caller.post(
                        "/api/chat",
                        "{\"model\":\"%s\",\"messages\":[%s]}"
                                .formatted(ScriptedPool.NAME, String.join(",", messages)));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(reply.header(CompletionHeaders.ADJUSTED)).isEqualTo("messages");
        Chat chat = head.requests.getLast().getRequest().getChat();
        assertThat(head.rendered(chat).length()).isBetween(300, 384);
        return chat;
    }

    /** The larger sizes exceed the limits for tokenizing and for a prompt. */
    @ParameterizedTest
    @ValueSource(ints = {600, 1_100_000, 4_300_000})
    void oneHugeMessageLosesItsMiddle(int chars) {
        truncated(
                message("system", "Be kind."),
                message("user", "Sum up:" + "x".repeat(chars) + "Thanks."));
        assertThat(sentContents().getFirst()).isEqualTo("Be kind.");
        assertThat(sentContents().getLast())
                .startsWith("Sum up:")
                .contains(Truncation.OMITTED)
                .endsWith("Thanks.");
    }

    @Test
    void aHugeSystemMessageIsCutBetweenCharacters() {
        truncated(message("system", "a" + "\uD83D\uDE00".repeat(600)), message("user", "Hi"));
        assertThat(sentContents().getFirst()).matches("a\\x{1F600}+\\n\\[\\.\\.\\.]\\n\\x{1F600}+");
        assertThat(sentContents().getLast()).isEqualTo("Hi");
    }

    /** The second has more messages than a chat may hold. */
    @ParameterizedTest
    @ValueSource(ints = {30, 2100})
    void aToolLoopKeepsItsTaskAndItsLatestRounds(int rounds) {
        Chat chat =
                truncated(
                        message("user", "Task"),
                        IntStream.range(0, rounds)
                                .mapToObj(i -> toolRound(1, "%040d".formatted(i)))
                                .collect(Collectors.joining(",")));
        assertThat(sentContents())
                .hasSize(19)
                .startsWith("Task")
                .endsWith("%040d".formatted(rounds - 1));
        assertThat(chat.getMessages(1).getCalls(0).getId())
                .isEqualTo(chat.getMessages(2).getCallId());
    }

    @Test
    void aHugeToolResultIsCutAndTheTaskIsNot() {
        truncated(message("user", "t".repeat(100)), toolRound(1, "r".repeat(9_000)));
        assertThat(sentContents().getFirst()).isEqualTo("t".repeat(100));
        assertThat(sentContents().getLast()).contains(Truncation.OMITTED);
    }

    @Test
    void tooManyParallelCallsAndSystemMessagesAreDroppedLast() {
        Chat chat =
                truncated(
                        (message("system", "s".repeat(50)) + ",").repeat(20)
                                + message("user", "Task"),
                        toolRound(20, "r".repeat(50)));
        assertThat(sentContents()).hasSize(9).startsWith("Task");
        assertThat(chat.getMessages(1).getCallsCount()).isEqualTo(7);
    }

    @Test
    void aPrefillIsStillContinued() {
        Chat chat = truncated(message("user", "x".repeat(900)), message("assistant", "Well,"));
        assertThat(chat.getContinuesLast()).isTrue();
        assertThat(sentContents()).hasSize(2).endsWith("Well,");
    }

    @Test
    void theTemplatesOwnPromptCounts() {
        head.builtInPrompt = "s".repeat(450);
        caller.post("/api/chat", chat(1, ""));
        assertThat(sentContents()).containsExactly("Be kind.", "Last");
    }

    @Test
    void aGeneratePromptLosesItsMiddleRawOrNot() {
        for (boolean raw : List.of(false, true)) {
            Caller.Reply reply =
                    caller.post(
                            "/api/generate",
                            "{\"model\":\"%s\",\"raw\":%s,\"prompt\":\"<s>%sEnd\"}"
                                    .formatted(ScriptedPool.NAME, raw, "x".repeat(900)));
            assertThat(reply.header(CompletionHeaders.ADJUSTED)).isEqualTo("prompt");
            assertThat(
                            raw
                                    ? head.requests.getLast().getRequest().getPrompt()
                                    : sentContents().getLast())
                    .hasSizeBetween(300, 384)
                    .startsWith("<s>x")
                    .endsWith("xEnd");
        }
    }

    @Test
    void fillInKeepsTheTextAroundTheCursor() {
        head.controlTokens = List.of("<|fim_prefix|>", "<|fim_suffix|>", "<|fim_middle|>");
        Caller.Reply reply =
                caller.post(
                        "/api/generate",
                        "{\"model\":\"%s\",\"prompt\":\"a%sb\",\"suffix\":\"c%<sd\"}"
                                .formatted(ScriptedPool.NAME, "x".repeat(900)));
        assertThat(reply.header(CompletionHeaders.ADJUSTED)).isEqualTo("prompt");
        assertThat(head.requests.getLast().getRequest().getTokens().getTokensList())
                .hasSizeBetween(300, 384)
                .contains((int) 'b', (int) 'c')
                .doesNotContain((int) 'a', (int) 'd');
    }

    @Test
    void aFullPoolDelaysTruncationAndDropsNothingMore() {
        fixture.pool.maxWaiting = 1;
        fixture.pool.refusal = Problem.of(Problem.Kind.OVERLOADED, "Full.");
        CompletableFuture<Caller.Reply> reply =
                CompletableFuture.supplyAsync(
                        () -> caller.post("/api/chat", chat(9, "")), Thread::startVirtualThread);
        await().until(() -> fixture.gateway.waiting() == 1);
        fixture.pool.refusal = null;
        fixture.advanceUntil(AdmissionController.POLL_MILLIS, () -> !head.tokenized.isEmpty());
        assertThat(reply.join().status()).isEqualTo(200);
        assertThat(sentContents()).hasSize(10);
    }

    @Test
    void aChainOfResponsesOutlivesTheSizeLimitOfTheStore() {
        String body = "{\"truncation\":\"auto\",\"input\":\"%s\"%s}";
        String huge = "x".repeat(GatewayLimits.MAX_STORED_RESPONSE_BYTES);
        String id =
                caller.post("/v1/responses", body.formatted(huge, ""))
                        .json()
                        .get("id")
                        .stringValue();
        Caller.Reply next =
                caller.post(
                        "/v1/responses",
                        body.formatted("More", ",\"previous_response_id\":\"" + id + "\""));
        assertThat(next.status()).as(next.body()).isEqualTo(200);
        assertThat(sentContents()).containsExactly("Fine", "More");
    }

    @Test
    void embeddingInputIsTruncated() {
        String body = "{\"model\":\"%s\",\"input\":[\"short\",\"%s\"]%s}";
        String text = "z".repeat(1_100_000);
        head.setScript(EmbeddingsTest.embeddingTextLength());
        Caller.Reply cut = caller.post("/api/embed", body.formatted(ScriptedPool.NAME, text, ""));
        assertThat(cut.status()).as(cut.body()).isEqualTo(200);
        assertThat(head.requests)
                .anySatisfy(run ->
                        assertThat(run.getRequest().getTokens().getTokensCount()).isEqualTo(511))
                .anySatisfy(run -> assertThat(run.getRequest().getPrompt()).isEqualTo("short"));
        head.requests.clear();
        Caller.Reply whole =
                caller.post("/v1/embeddings", body.formatted(ScriptedPool.NAME, text, ""));
        assertThat(whole.status()).as(whole.body()).isEqualTo(200);
        assertThat(head.requests).hasSize(2).noneMatch(run -> run.getRequest().hasTokens());
    }

    @Test
    void tokenizeHonorsToolsAndAddGenerationPrompt() {
        String body =
                """
                {"model":"%s","messages":[{"role":"user","content":"x"}],"add_generation_prompt":false,
                 "tools":[{"type":"function","function":{"name":"now"}}]}\
                """
                        .formatted(ScriptedPool.NAME);
        assertThat(caller.post("/tokenize", body).status()).isEqualTo(200);
        assertThat(head.tokenized.getFirst().getWithoutAnswer()).isTrue();
        assertThat(head.tokenized.getFirst().getChat().getTools(0).getName()).isEqualTo("now");
    }
}
