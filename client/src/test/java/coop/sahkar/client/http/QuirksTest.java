package coop.sahkar.client.http;

import static coop.sahkar.testing.TestDefaults.TIME;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.client.AnswerFormat;
import coop.sahkar.client.ChatMessage;
import coop.sahkar.client.Completion;
import coop.sahkar.client.Completion.FinishReason;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.Tool;
import coop.sahkar.client.ToolCall;
import coop.sahkar.client.ToolChoice;
import coop.sahkar.client.Tried;
import coop.sahkar.client.http.FakeService.Script;
import coop.sahkar.client.json.Json;
import coop.sahkar.client.provider.Allowance;
import coop.sahkar.client.provider.Feature;
import coop.sahkar.client.provider.Offer;
import coop.sahkar.client.provider.Provider;
import coop.sahkar.client.routing.Policy;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests for services that deviate from the API that they implement. */
class QuirksTest {
    private static final InferenceRequest REQUEST = InferenceRequest.ask("m", "Who?");
    private static final List<Tool> TOOLS = List.of(new Tool("f", "", "{\"type\":\"object\"}"));

    /** Runs the given script, but rejects requests whose body contains one of these words. */
    private static Script rejectingIfContains(Script otherwise, String... words) {
        return x -> {
            for (String word : words) {
                if (x.request().body().contains(word)) {
                    x.sendHeaders(400, "application/json").send("{\"error\":{\"message\":\"no\"}}");
                    return;
                }
            }
            otherwise.run(x);
        };
    }

    private static Script claude(String reason) {
        return x ->
                x.sendHeaders(200, "application/json")
                        .send(
                                """
                                {"type":"message","content":[{"type":"text","text":"hi"}],"stop_reason":"%s"}
                                """
                                        .formatted(reason));
    }

    @Test
    void aResendCountsAgainstTheAllowance() throws IOException {
        Script script =
                x -> {
                    if (x.request().body().contains("temperature")) {
                        x.sendHeaders(400, "application/json")
                                .send("{\"error\":{\"message\":\"temperature is not supported\"}}");
                    } else {
                        FakeService.streaming("hi").run(x);
                    }
                };
        InferenceRequest request =
                REQUEST.with(GenerationOptions.builder().temperature(0.2).build());
        try (FakeService service = new FakeService(script);
                InferenceClient client =
                        client(
                                OpenAiProvider.at(service.url())
                                        .time(TIME)
                                        .allowance(Allowance.requests(0, 3))
                                        .build())) {
            client.complete(request);
            client.complete(request);
            assertThatThrownBy(() -> client.complete(request))
                    .isInstanceOf(InferenceException.class);
            assertThat(service.requests).hasSize(3);
        }
    }

    @Test
    void unsetOptionsAreNotSent() throws IOException {
        String[] options = {"temperature", "top_p", "top_k", "stop", "seed", "penalty"};
        try (FakeService openAi =
                        new FakeService(rejectingIfContains(FakeService.streaming("hi"), options));
                FakeService anthropic =
                        new FakeService(rejectingIfContains(claude("end_turn"), options));
                InferenceClient first = client(OpenAiProvider.at(openAi.url()).time(TIME).build());
                InferenceClient second =
                        client(AnthropicProvider.at(anthropic.url()).time(TIME).build())) {
            assertThat(first.complete(REQUEST).text()).isEqualTo("hi");
            assertThat(second.complete(REQUEST).text()).isEqualTo("hi");
        }
    }

    @Test
    void anthropicGetsTemperatureOrTopP() throws IOException {
        try (FakeService service = new FakeService(claude("end_turn"));
                InferenceClient client =
                        client(AnthropicProvider.at(service.url()).time(TIME).build())) {
            GenerationOptions.Builder both = GenerationOptions.builder().topP(0.5);
            client.complete(REQUEST.with(both.build()));
            client.complete(REQUEST.with(both.temperature(0).build()));
            assertThat(body(service, 0).get("top_p").text()).isEqualTo("0.5");
            assertThat(body(service, 0).get("temperature").isPresent()).isFalse();
            assertThat(body(service, 1).get("temperature").text()).isEqualTo("0.0");
            assertThat(body(service, 1).get("top_p").isPresent()).isFalse();
        }
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"error", "insufficient_system_resource", "MALFORMED_FUNCTION_CALL", "novel"})
    void unknownFinishReasonIsAFailure(String reason) throws IOException {
        try (FakeService first = new FakeService(x -> x.stream().finish(reason));
                FakeService second = new FakeService(claude("pause_turn"));
                FakeService third = new FakeService(FakeService.streaming("third"));
                InferenceClient client =
                        client(
                                OpenAiProvider.at(first.url()).time(TIME).name("1").build(),
                                AnthropicProvider.at(second.url()).time(TIME).name("2").build(),
                                OpenAiProvider.at(third.url()).time(TIME).name("3").build())) {
            // The second provider sends text before its unknown finish reason, which must be
            // discarded too.
            Completion completion = client.complete(REQUEST.with(GenerationOptions.DEFAULT));
            assertThat(completion.text()).isEqualTo("third");
            assertThat(completion.tried().get(0).failure().message()).contains(reason);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"STOP", "eos_token", "COMPLETE", "end_turn"})
    void synonymsOfStopAreAccepted(String reason) throws IOException {
        try (FakeService service = new FakeService(x -> x.stream().sendText("hi").finish(reason));
                InferenceClient client =
                        client(OpenAiProvider.at(service.url()).time(TIME).build())) {
            assertThat(client.complete(REQUEST).finishReason()).isEqualTo(FinishReason.STOP);
        }
    }

    @Test
    void textMayComeInParts() throws IOException {
        String parts =
                "[{\"type\":\"thinking\",\"thinking\":[{\"type\":\"text\",\"text\":\"hm\"}]},"
                        + "{\"type\":\"text\",\"text\":\"hi\"}]";
        Script script = x -> x.stream().send(delta("{\"content\":" + parts + "}")).finish("stop");
        try (FakeService service = new FakeService(script);
                InferenceClient client =
                        client(OpenAiProvider.at(service.url()).time(TIME).build())) {
            Completion completion = client.complete(REQUEST);
            assertThat(completion.text()).isEqualTo("hi");
            assertThat(completion.reasoning()).isEqualTo("hm");
        }
    }

    private static String delta(String delta) {
        return "data: {\"choices\":[{\"delta\":%s}]}\n\n".formatted(delta);
    }

    private static String call(String id, String name, String arguments, String more) {
        return "{\"index\":0,\"id\":\"%s\",\"type\":\"function\",\"function\":{\"name\":\"%s\",\"arguments\":\"%s\"}%s}"
                .formatted(id, name, arguments.replace("\"", "\\\""), more);
    }

    @Test
    void parallelToolCallsWithTheSameIndexStaySeparate() throws IOException {
        Script script =
                x -> {
                    x.stream();
                    for (String call :
                            List.of(
                                    call("a", "f", "{\"x\":1}", ""),
                                    call("b", "f", "{\"x\"", ""),
                                    call("", "", ":2}", ""),
                                    call("", "g", "{}", ""),
                                    call("", "g", "", ""))) {
                        x.send(delta("{\"tool_calls\":[" + call + "]}"));
                    }
                    x.finish("stop");
                };
        try (FakeService service = new FakeService(script);
                InferenceClient client =
                        client(OpenAiProvider.at(service.url()).time(TIME).build())) {
            Completion completion = client.complete(REQUEST);
            assertThat(completion.finishReason()).isEqualTo(FinishReason.TOOL_CALLS);
            assertThat(completion.toolCalls())
                    .extracting(call -> call.name() + call.arguments())
                    .containsExactly("f{\"x\":1}", "f{\"x\":2}", "g{}", "g{}");
            assertThat(completion.toolCalls()).extracting(ToolCall::id).startsWith("a", "b");
            assertThat(completion.toolCalls())
                    .extracting(ToolCall::id)
                    .doesNotContain("")
                    .doesNotHaveDuplicates();
        }
    }

    @Test
    void thoughtSignatureReturnsOnlyToItsProvider() throws IOException {
        String signature = "\"extra_content\":{\"google\":{\"thought_signature\":\"S1\"}}";
        Script calls =
                x ->
                        x.stream()
                                .send(
                                        delta(
                                                "{\"reasoning_content\":\"hm\",\"tool_calls\":["
                                                        + call("a", "f", "{}", "," + signature)
                                                        + "]}"))
                                .finish("tool_calls");
        // The first provider allows two requests per day, so the last one goes to the second.
        Provider[] providers = new Provider[2];
        try (FakeService first = new FakeService(calls, FakeService.streaming("first"));
                FakeService second = new FakeService(FakeService.streaming("second"))) {
            providers[0] = tools(first, "gemini", 2);
            providers[1] = tools(second, "other", 0);
            try (InferenceClient client = client(providers)) {
                InferenceRequest next = withToolResults(client.complete(REQUEST.with(TOOLS)), "m");
                assertThat(client.complete(next).text()).isEqualTo("first");
                assertThat(client.complete(next).text()).isEqualTo("second");
            }
            assertThat(first.requests.get(1).body())
                    .contains(signature, "\"reasoning_content\":\"hm\"");
            assertThat(second.requests.get(0).body())
                    .contains("\"tool_calls\"")
                    .doesNotContain("S1", "extra_content", "reasoning_content");
        }
    }

    /**
     * Gemini and DeepSeek require extra fields on tool calls, even if another provider made them.
     */
    @Test
    void toolCallsFromOtherProvidersAreAdapted() throws IOException {
        Completion called =
                new Completion(
                        "",
                        FinishReason.TOOL_CALLS,
                        new Completion.Usage(1, 1),
                        new Completion.Timings(java.time.Duration.ZERO, java.time.Duration.ZERO),
                        new coop.sahkar.client.Answering("", "", 0, List.of()),
                        List.of(new ToolCall("functions.f:0", "f", "")),
                        List.of(),
                        List.of(),
                        "",
                        "",
                        List.of());
        try (FakeService service = new FakeService(FakeService.streaming("hi"));
                FakeService claude = new FakeService(claude("end_turn"));
                InferenceClient client = client(tools(service, "any", 0));
                InferenceClient anthropic =
                        client(AnthropicProvider.at(claude.url()).time(TIME).build())) {
            client.complete(withToolResults(called, "gemini-3-flash"));
            client.complete(withToolResults(called, "deepseek-chat"));
            anthropic.complete(withToolResults(called, "claude"));
            assertThat(service.requests.get(0).body())
                    .contains("\"thought_signature\":\"skip_thought_signature_validator\"")
                    .contains("\"arguments\":\"{}\"");
            assertThat(service.requests.get(1).body())
                    .contains("\"reasoning_content\":\"\"")
                    .doesNotContain("extra_content");
            assertThat(claude.requests.get(0).body())
                    .contains("\"id\":\"c00000000\"", "\"tool_use_id\":\"c00000000\"")
                    .contains("\"input\":{}");
        }
    }

    @Test
    void aRepeatedCallIdIsReplacedInItsResultToo() {
        ChatMessage call = ChatMessage.assistant("", List.of(new ToolCall("c00000001", "f", "{}")));
        ChatMessage result = ChatMessage.tool("c00000001", "me");
        List<ChatMessage> replaced =
                ToolCallIds.replace(List.of(call, result, call, result), any -> true);
        assertThat(replaced)
                .extracting(ChatMessage::toolCallId)
                .containsExactly("", "c00000001", "", "c00000002");
        assertThat(replaced.get(2).toolCalls().get(0).id()).isEqualTo("c00000002");
    }

    private static Script rejecting(String message) {
        return FakeService.failingWith(
                400, Json.write(Map.of("error", Map.of("message", message))));
    }

    @ParameterizedTest
    @ValueSource(strings = {"tool_choice is not supported", "response_format is not supported"})
    void aModelThatIgnoresAPromptedConstraintYieldsToTheNextProvider(String message)
            throws IOException {
        InferenceRequest request =
                message.startsWith("tool")
                        ? REQUEST.with(TOOLS)
                                .with(
                                        GenerationOptions.builder()
                                                .toolChoice(ToolChoice.REQUIRED)
                                                .build())
                        : REQUEST.with(new AnswerFormat.JsonObject());
        try (FakeService first =
                        new FakeService(rejecting(message), FakeService.streaming("No } or {."));
                FakeService second = new FakeService(FakeService.streaming("second"));
                InferenceClient client = client(tools(first, "1", 0), tools(second, "2", 0))) {
            Completion completion = client.complete(request);
            assertThat(completion.text()).isEqualTo("second");
            assertThat(completion.tried().get(0).failure().message()).contains("cannot enforce");
        }
    }

    @Test
    void theClientAppliesStopSequencesThatAModelRejects() throws IOException {
        Script tooLong = x -> x.stream().sendText("one E", "ND two, three").finish("length");
        try (FakeService service =
                        new FakeService(rejecting("Unsupported parameter: 'stop'"), tooLong);
                InferenceClient client = client(tools(service, "1", 0))) {
            Completion completion =
                    client.complete(
                            REQUEST.with(GenerationOptions.builder().stop(",", "END").build()));
            assertThat(completion.text()).isEqualTo("one ");
            assertThat(completion.finishReason()).isEqualTo(FinishReason.STOP);
            assertThat(body(service, 1).get("stop").isPresent()).isFalse();
        }
    }

    @Test
    void aWorkaroundThatDidNotHelpIsForgotten() throws IOException {
        InferenceRequest request = REQUEST.with(GenerationOptions.builder().temperature(0).build());
        Script unsupported = rejecting("temperature is not supported");
        try (FakeService service =
                        new FakeService(unsupported, unsupported, FakeService.streaming("hi"));
                InferenceClient client = client(tools(service, "1", 0))) {
            assertThatThrownBy(() -> client.complete(request)).hasMessageContaining("temperature");
            client.complete(request);
            assertThat(service.requests)
                    .extracting(sent -> sent.body().contains("temperature"))
                    .containsExactly(true, false, true);
        }
    }

    @Test
    void anImageSkipsOnlyAModelDeclaredWithoutVisionAndSurvivesAnyRejection() throws IOException {
        InferenceRequest request =
                InferenceRequest.chat(
                        "m",
                        List.of(
                                ChatMessage.user(
                                        "What?", List.of("data:image/gif;base64,R0lGODlh"))));
        try (FakeService service =
                        new FakeService(
                                rejecting("content must be a string"),
                                FakeService.streaming("seen"));
                InferenceClient client =
                        client(
                                OpenAiProvider.at(service.url())
                                        .time(TIME)
                                        .name("1")
                                        .offers(
                                                Offer.of("m")
                                                        .features(Feature.CHAT, Feature.PROMPT))
                                        .build(),
                                OpenAiProvider.at(service.url())
                                        .time(TIME)
                                        .name("2")
                                        .features(Feature.CHAT)
                                        .offers(Offer.of("m"))
                                        .build(),
                                OpenAiProvider.at(service.url())
                                        .time(TIME)
                                        .name("3")
                                        .offers(Offer.of("m"))
                                        .build(),
                                tools(service, "4", 0))) {
            Completion completion = client.complete(request);
            assertThat(completion.text()).isEqualTo("seen");
            assertThat(completion.tried()).extracting(Tried::provider).containsExactly("3");
        }
    }

    @Test
    void anthropicsDefaultLengthIsLoweredForAModelThatRejectsIt() throws IOException {
        try (FakeService service =
                        new FakeService(rejecting("max_tokens: 32000 > 8192"), claude("end_turn"));
                InferenceClient client =
                        client(AnthropicProvider.at(service.url()).time(TIME).build())) {
            assertThat(client.complete(REQUEST).text()).isEqualTo("hi");
            assertThat(body(service, 1).get("max_tokens").integer()).isEqualTo(2048);
            client.complete(REQUEST);
            assertThat(body(service, 2).get("max_tokens").integer())
                    .as("a long prompt may have been the cause")
                    .isEqualTo(32_000);
        }
    }

    /** The last call was signed by this provider, in a turn that it no longer accepts. */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    reasoning_content is missing in assistant tool call message | "reasoning_content":" "
                    Thought signature is not valid | skip_thought_signature_validator
                    """)
    void missingOrInvalidReasoningIsReplaced(String message, String placeholder)
            throws IOException {
        String signature =
                new ToolCallSignature("1", Map.of(), null, List.of(new Json(Map.of("data", "old"))))
                        .encode();
        List<ChatMessage> messages =
                List.of(
                        ChatMessage.assistant("", List.of(new ToolCall("a", "f", "{}", signature))),
                        ChatMessage.tool("a", "me"));
        Script script =
                x ->
                        (x.request().body().contains(placeholder)
                                        ? FakeService.streaming("hi")
                                        : rejecting(message))
                                .run(x);
        try (FakeService service = new FakeService(script);
                InferenceClient client = client(tools(service, "1", 0))) {
            assertThat(client.complete(InferenceRequest.chat("m", messages)).text())
                    .isEqualTo("hi");
        }
    }

    private static InferenceRequest withToolResults(Completion called, String model) {
        List<ChatMessage> messages = new ArrayList<>();
        messages.add(ChatMessage.user("Who?"));
        messages.add(ChatMessage.assistant("", called.toolCalls()));
        called.toolCalls().forEach(call -> messages.add(ChatMessage.tool(call.id(), "me")));
        return InferenceRequest.chat(model, messages).with(TOOLS);
    }

    private static Provider tools(FakeService service, String name, int requestsPerDay) {
        return OpenAiProvider.at(service.url())
                .time(TIME)
                .name(name)
                .allowance(coop.sahkar.client.provider.Allowance.requests(0, requestsPerDay))
                .build();
    }

    @Test
    void anthropicGetsOneTurnForAllResults() throws IOException {
        List<ChatMessage> messages =
                List.of(
                        ChatMessage.system("Be brief."),
                        ChatMessage.user("Who?"),
                        ChatMessage.assistant(
                                "",
                                List.of(new ToolCall("a", "f", "{}"), new ToolCall("b", "f", "?"))),
                        ChatMessage.tool("a", "1"),
                        ChatMessage.tool("b", "2"),
                        ChatMessage.user("Well?"),
                        ChatMessage.assistant(""));
        try (FakeService service = new FakeService(claude("end_turn"));
                InferenceClient client =
                        client(AnthropicProvider.at(service.url()).time(TIME).build())) {
            client.complete(InferenceRequest.chat("m", messages));
            List<Json> turns = body(service, 0).get("messages").elements();
            assertThat(turns)
                    .extracting(turn -> turn.get("role").text())
                    .containsExactly("user", "assistant", "user");
            assertThat(turns.get(2).get("content").elements())
                    .extracting(part -> part.get("type").text())
                    .containsExactly("tool_result", "tool_result", "text");
        }
    }

    private static Json body(FakeService service, int request) {
        return Json.parse(service.requests.get(request).body()).orElseThrow();
    }

    private static InferenceClient client(Provider... providers) {
        return InferenceClient.builder()
                .time(TIME)
                .providers(providers)
                .policy(Policy.FALLBACK.retries(0))
                .build();
    }
}
