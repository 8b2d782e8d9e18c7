package coop.sahkar.client.http;

import static coop.sahkar.testing.TestDefaults.TIME;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.client.ChatMessage;
import coop.sahkar.client.Completion;
import coop.sahkar.client.Completion.FinishReason;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.Tool;
import coop.sahkar.client.ToolCall;
import coop.sahkar.client.http.FakeService.Script;
import coop.sahkar.client.json.Json;
import coop.sahkar.client.provider.Feature;
import coop.sahkar.client.provider.Provider;
import coop.sahkar.client.routing.Policy;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What single services want or do otherwise than the API that they speak. */
class QuirksTest {
    private static final InferenceRequest QUESTION = InferenceRequest.ask("m", "Who?");
    private static final List<Tool> TOOLS = List.of(new Tool("f", "", "{\"type\":\"object\"}"));

    /** Answers, but refuses bodies in which one of these stands. */
    private static Script refusing(Script answer, String... words) {
        return x -> {
            for (String word : words) {
                if (x.request().body().contains(word)) {
                    x.head(400, "application/json").send("{\"error\":{\"message\":\"no\"}}");
                    return;
                }
            }
            answer.run(x);
        };
    }

    private static Script claude(String reason) {
        return x ->
                x.head(200, "application/json")
                        .send(
                                """
                                {"type":"message","content":[{"type":"text","text":"hi"}],"stop_reason":"%s"}
                                """
                                        .formatted(reason));
    }

    @Test
    void whatWasNotAskedForIsNotSent() throws IOException {
        String[] options = {"temperature", "top_p", "top_k", "stop", "seed", "penalty"};
        try (FakeService openAi = new FakeService(refusing(FakeService.saying("hi"), options));
                FakeService anthropic = new FakeService(refusing(claude("end_turn"), options));
                InferenceClient first = client(OpenAiProvider.at(openAi.url()).time(TIME).build());
                InferenceClient second =
                        client(AnthropicProvider.at(anthropic.url()).time(TIME).build())) {
            assertThat(first.complete(QUESTION).text()).isEqualTo("hi");
            assertThat(second.complete(QUESTION).text()).isEqualTo("hi");
        }
    }

    @Test
    void anthropicGetsTemperatureOrTopP() throws IOException {
        try (FakeService service = new FakeService(claude("end_turn"));
                InferenceClient client =
                        client(AnthropicProvider.at(service.url()).time(TIME).build())) {
            GenerationOptions.Builder both = GenerationOptions.builder().topP(0.5);
            client.complete(QUESTION.with(both.build()));
            client.complete(QUESTION.with(both.temperature(0).build()));
            assertThat(body(service, 0).get("top_p").text()).isEqualTo("0.5");
            assertThat(body(service, 0).get("temperature").isPresent()).isFalse();
            assertThat(body(service, 1).get("temperature").text()).isEqualTo("0.0");
            assertThat(body(service, 1).get("top_p").isPresent()).isFalse();
        }
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"error", "insufficient_system_resource", "MALFORMED_FUNCTION_CALL", "novel"})
    void anEndThatNobodyKnowsIsNoSuccess(String reason) throws IOException {
        try (FakeService first = new FakeService(x -> x.stream().endFor(reason));
                FakeService second = new FakeService(claude("pause_turn"));
                FakeService third = new FakeService(FakeService.saying("third"));
                InferenceClient client =
                        client(
                                OpenAiProvider.at(first.url()).time(TIME).name("1").build(),
                                AnthropicProvider.at(second.url()).time(TIME).name("2").build(),
                                OpenAiProvider.at(third.url()).time(TIME).name("3").build())) {
            // The second says something before its end, which must not count either.
            Completion answer = client.complete(QUESTION.with(GenerationOptions.DEFAULT));
            assertThat(answer.text()).isEqualTo("third");
            assertThat(answer.tried().get(0).failure().message()).contains(reason);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"STOP", "eos_token", "COMPLETE", "end_turn"})
    void anEndInOtherWordsIsOne(String reason) throws IOException {
        try (FakeService service = new FakeService(x -> x.stream().say("hi").endFor(reason));
                InferenceClient client =
                        client(OpenAiProvider.at(service.url()).time(TIME).build())) {
            assertThat(client.complete(QUESTION).finishReason()).isEqualTo(FinishReason.STOP);
        }
    }

    @Test
    void textMayComeInParts() throws IOException {
        String parts =
                "[{\"type\":\"thinking\",\"thinking\":[{\"type\":\"text\",\"text\":\"hm\"}]},"
                        + "{\"type\":\"text\",\"text\":\"hi\"}]";
        Script script = x -> x.stream().send(delta("{\"content\":" + parts + "}")).endFor("stop");
        try (FakeService service = new FakeService(script);
                InferenceClient client =
                        client(OpenAiProvider.at(service.url()).time(TIME).build())) {
            assertThat(client.complete(QUESTION).text()).isEqualTo("hi");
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
    void parallelCallsOfOneIndexAreSeveral() throws IOException {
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
                    x.endFor("stop");
                };
        try (FakeService service = new FakeService(script);
                InferenceClient client =
                        client(OpenAiProvider.at(service.url()).time(TIME).build())) {
            Completion answer = client.complete(QUESTION);
            assertThat(answer.finishReason()).isEqualTo(FinishReason.TOOL_CALLS);
            assertThat(answer.toolCalls())
                    .extracting(call -> call.name() + call.arguments())
                    .containsExactly("f{\"x\":1}", "f{\"x\":2}", "g{}", "g{}");
            assertThat(answer.toolCalls()).extracting(ToolCall::id).startsWith("a", "b");
            assertThat(answer.toolCalls())
                    .extracting(ToolCall::id)
                    .doesNotContain("")
                    .doesNotHaveDuplicates();
        }
    }

    @Test
    void aSignatureComesBackToWhoGaveItAndToNobodyElse() throws IOException {
        String signature = "\"extra_content\":{\"google\":{\"thought_signature\":\"S1\"}}";
        Script calls =
                x ->
                        x.stream()
                                .send(
                                        delta(
                                                "{\"reasoning_content\":\"hm\",\"tool_calls\":["
                                                        + call("a", "f", "{}", "," + signature)
                                                        + "]}"))
                                .endFor("tool_calls");
        // Limits its requests, so that the last one goes to the other.
        Provider[] providers = new Provider[2];
        try (FakeService first = new FakeService(calls, FakeService.saying("first"));
                FakeService second = new FakeService(FakeService.saying("second"))) {
            providers[0] = tools(first, "gemini", 2);
            providers[1] = tools(second, "other", 0);
            try (InferenceClient client = client(providers)) {
                InferenceRequest next = behind(client.complete(QUESTION.with(TOOLS)), "m");
                assertThat(client.complete(next).text()).isEqualTo("first");
                assertThat(client.complete(next).text()).isEqualTo("second");
            }
            assertThat(first.asked.get(1).body())
                    .contains(signature, "\"reasoning_content\":\"hm\"");
            assertThat(second.asked.get(0).body())
                    .contains("\"tool_calls\"")
                    .doesNotContain("S1", "extra_content", "reasoning_content");
        }
    }

    /** What these two refuse to go on without, where another provider made the call. */
    @Test
    void callsOfOthersAreMadeFit() throws IOException {
        Completion called =
                new Completion(
                        "",
                        FinishReason.TOOL_CALLS,
                        new Completion.Usage(1, 1),
                        new Completion.Timings(java.time.Duration.ZERO, java.time.Duration.ZERO),
                        new coop.sahkar.client.Answering("", "", 0, List.of()),
                        List.of(new ToolCall("functions.f:0", "f", "")),
                        List.of(),
                        List.of());
        try (FakeService service = new FakeService(FakeService.saying("hi"));
                FakeService claude = new FakeService(claude("end_turn"));
                InferenceClient client = client(tools(service, "any", 0));
                InferenceClient anthropic =
                        client(AnthropicProvider.at(claude.url()).time(TIME).build())) {
            client.complete(behind(called, "gemini-3-flash"));
            client.complete(behind(called, "deepseek-chat"));
            anthropic.complete(behind(called, "claude"));
            assertThat(service.asked.get(0).body())
                    .contains("\"thought_signature\":\"skip_thought_signature_validator\"")
                    .contains("\"arguments\":\"{}\"");
            assertThat(service.asked.get(1).body())
                    .contains("\"reasoning_content\":\"\"")
                    .doesNotContain("extra_content");
            assertThat(claude.asked.get(0).body())
                    .contains("\"id\":\"functions_f_0\"", "\"tool_use_id\":\"functions_f_0\"")
                    .contains("\"input\":{}");
        }
    }

    private static InferenceRequest behind(Completion called, String model) {
        List<ChatMessage> said = new ArrayList<>();
        said.add(ChatMessage.user("Who?"));
        said.add(ChatMessage.assistant("", called.toolCalls()));
        called.toolCalls().forEach(call -> said.add(ChatMessage.tool(call.id(), "me")));
        return InferenceRequest.chat(model, said).with(TOOLS);
    }

    private static Provider tools(FakeService service, String name, int requestsPerDay) {
        return OpenAiProvider.at(service.url())
                .time(TIME)
                .name(name)
                .features(Feature.CHAT, Feature.TOOLS)
                .allowance(coop.sahkar.client.provider.Allowance.requests(0, requestsPerDay))
                .build();
    }

    @Test
    void anthropicGetsOneTurnForAllResults() throws IOException {
        List<ChatMessage> said =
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
            client.complete(InferenceRequest.chat("m", said));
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
        return Json.parse(service.asked.get(request).body()).orElseThrow();
    }

    private static InferenceClient client(Provider... providers) {
        return InferenceClient.builder()
                .time(TIME)
                .providers(providers)
                .policy(Policy.FALLBACK.retries(0))
                .build();
    }
}
