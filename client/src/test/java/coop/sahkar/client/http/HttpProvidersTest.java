package coop.sahkar.client.http;

import static coop.sahkar.testing.TestDefaults.TIME;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.client.AnswerFormat;
import coop.sahkar.client.AnswerPublisher;
import coop.sahkar.client.ChatMessage;
import coop.sahkar.client.ClientListener;
import coop.sahkar.client.Completion;
import coop.sahkar.client.Completion.FinishReason;
import coop.sahkar.client.ExtendedOptions;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.Images;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.TextPiece;
import coop.sahkar.client.Tool;
import coop.sahkar.client.ToolCall;
import coop.sahkar.client.http.FakeService.Script;
import coop.sahkar.client.provider.Allowance;
import coop.sahkar.client.provider.Feature;
import coop.sahkar.client.provider.Provider;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Flow;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests the requests that the HTTP providers send and how they parse responses. */
class HttpProvidersTest {
    private static final InferenceRequest REQUEST = InferenceRequest.ask("m", "Who?");

    @Test
    void sendsEverySupportedOptionToOpenAi() throws IOException {
        InferenceRequest request = withEverything();
        try (FakeService service = new FakeService(FakeService.streaming("x"));
                InferenceClient client =
                        client(
                                OpenAiProvider.at(service.url())
                                        .time(TIME)
                                        .key("secret")
                                        .header("x-extra", "1")
                                        .lengthName("max_completion_tokens")
                                        .takes("top_k")
                                        .features(
                                                Feature.CHAT,
                                                Feature.TOOLS,
                                                Feature.VISION,
                                                Feature.JSON_SCHEMA)
                                        .build())) {
            client.complete(request);
            FakeService.Request sent = service.requests.get(0);
            assertThat(sent.path()).isEqualTo("/v1/chat/completions");
            assertThat(sent.head())
                    .containsIgnoringCase("authorization: Bearer secret")
                    .containsIgnoringCase("x-extra: 1")
                    .doesNotContainIgnoringCase("upgrade");
            assertThat(sent.body())
                    .contains(
                            "\"model\":\"m\"",
                            "{\"role\":\"system\",\"content\":\"Be brief.\"}",
                            "\"image_url\"",
                            "\"tool_call_id\":\"1\"",
                            "\"stream\":true",
                            "\"include_usage\":true",
                            "\"max_completion_tokens\":9",
                            "\"temperature\":0.5",
                            "\"top_p\":0.25",
                            "\"top_k\":3",
                            "\"seed\":42",
                            "\"stop\":[\"END\"]",
                            "\"strict\":false",
                            "\"schema\":{\"type\":\"object\"}");
        }
    }

    @Test
    void imagesInToolResultsGoWhereEachApiAllowsThem() throws IOException {
        String url = Images.dataUrl("GIF89a".getBytes(StandardCharsets.US_ASCII));
        InferenceRequest request =
                InferenceRequest.chat(
                        "m",
                        List.of(
                                ChatMessage.assistant(
                                        "",
                                        List.of(
                                                new ToolCall("1", "f", "{}"),
                                                new ToolCall("2", "f", "{}"))),
                                ChatMessage.tool("1", "first", List.of(url)),
                                ChatMessage.tool("2", "second")));
        try (FakeService service = new FakeService(FakeService.failingWith(400, "{}"));
                InferenceClient openAi =
                        client(
                                OpenAiProvider.at(service.url())
                                        .time(TIME)
                                        .features(Feature.CHAT, Feature.TOOLS, Feature.VISION)
                                        .build());
                InferenceClient anthropic =
                        client(AnthropicProvider.at(service.url()).time(TIME).build())) {
            for (InferenceClient client : List.of(openAi, anthropic)) {
                assertThatThrownBy(() -> client.complete(request))
                        .isInstanceOf(InferenceException.InvalidRequest.class);
            }
            assertThat(service.requests.get(0).body())
                    .containsSubsequence(
                            "\"content\":\"first\"",
                            "second",
                            "\"role\":\"user\"",
                            "data:image/gif;base64,R0lGODlh");
            assertThat(service.requests.get(1).body())
                    .containsSubsequence("R0lGODlh", "first", "second");
        }
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    reasoning_budget_tokens | "reasoning_budget_tokens":64
                    thinking_token_budget | "thinking_token_budget":64
                    reasoning.max_tokens | "reasoning":{"max_tokens":64}
                    """)
    void aReasoningBudgetGoesInTheProvidersField(String field, String sent) throws IOException {
        InferenceRequest request =
                InferenceRequest.ask("m", "Why?")
                        .with(
                                GenerationOptions.builder()
                                        .extended(ExtendedOptions.NONE.reasoningBudget(64))
                                        .build());
        try (FakeService service = new FakeService(FakeService.failingWith(400, "{}"));
                InferenceClient undeclared =
                        client(OpenAiProvider.at(service.url()).time(TIME).build());
                InferenceClient client =
                        client(
                                OpenAiProvider.at(service.url())
                                        .time(TIME)
                                        .reasoningBudgetName(field)
                                        .build())) {
            assertThatThrownBy(() -> undeclared.complete(request))
                    .hasMessageContaining("does not accept reasoning_budget_tokens");
            assertThatThrownBy(() -> client.complete(request))
                    .isInstanceOf(InferenceException.InvalidRequest.class);
            assertThat(service.requests).hasSize(1);
            assertThat(service.requests.get(0).body()).contains(sent).containsOnlyOnce(":64");
        }
    }

    private static InferenceRequest withEverything() {
        GenerationOptions options =
                GenerationOptions.builder()
                        .maxTokens(9)
                        .stop("END")
                        .temperature(0.5)
                        .topP(0.25)
                        .topK(3)
                        .seed(42)
                        .build();
        return InferenceRequest.chat(
                        "m",
                        List.of(
                                ChatMessage.system("Be brief."),
                                ChatMessage.user("What?", List.of("https://x/i.png")),
                                ChatMessage.assistant("", List.of(new ToolCall("1", "f", "{}"))),
                                ChatMessage.tool("1", "42")))
                .with(options)
                .with(List.of(new Tool("f", "does", "{\"type\":\"object\"}")))
                .with(new AnswerFormat.JsonSchema("s", "{\"type\":\"object\"}"));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    true  | "a" | {"type":["integer","null"],"minimum":0}
                    true  | "a" | {"anyOf":[{"$ref":"#"},{"type":"null"}]}
                    false |     | {"type":"string"}
                    false | "a" | {}
                    false | "a" | {"type":"array","items":{"type":"object"}}
                    false | "a" | {"type":["object","null"],"additionalProperties":{"type":"string"}}
                    false | "a" | {"type":"array","items":{"type":"string"},"uniqueItems":true}
                    """)
    void aSchemaIsStrictOnlyWhereAllowed(
            boolean strict, @Nullable String required, String property) {
        String schema =
                "{\"type\":\"object\",\"properties\":{\"a\":%s},\"required\":[%s],\"additionalProperties\":false}"
                        .formatted(property, required == null ? "" : required);
        assertThat(Schemas.allowsStrict(Schemas.parse(schema, "schema"))).isEqualTo(strict);
    }

    @Test
    void unsupportedOptionsAreRejectedByName() throws IOException {
        InferenceRequest request =
                REQUEST.with(GenerationOptions.builder().topK(5).minP(0.1).build());
        try (FakeService service = new FakeService(FakeService.streaming("x"));
                InferenceClient client =
                        client(OpenAiProvider.at(service.url()).time(TIME).build())) {
            assertThatThrownBy(() -> client.complete(request))
                    .isInstanceOf(InferenceException.InvalidRequest.class)
                    .hasMessageContaining("does not accept min_p, top_k");
            assertThat(service.requests).isEmpty();
        }
    }

    @Test
    void assemblesStreamedToolCalls() throws IOException {
        Script script =
                x ->
                        x.stream()
                                .send(
                                        delta(
                                                "{\"tool_calls\":[{\"index\":0,\"id\":\"a\",\"function\":{\"name\":\"f\",\"arguments\":\"{\\\"x\\\"\"}}]}"))
                                .send(
                                        delta(
                                                "{\"tool_calls\":[{\"index\":0,\"function\":{\"arguments\":\":1}\"}}]}"))
                                .send(
                                        "data: {\"choices\":[{\"delta\":{},\"finish_reason\":\"tool_calls\"}]}\n\n");
        try (FakeService service = new FakeService(script);
                InferenceClient client =
                        client(OpenAiProvider.at(service.url()).time(TIME).build())) {
            Completion completion = client.complete(REQUEST);
            assertThat(completion.finishReason()).isEqualTo(FinishReason.TOOL_CALLS);
            assertThat(completion.toolCalls()).containsExactly(new ToolCall("a", "f", "{\"x\":1}"));
            assertThat(completion.usage().estimated()).isTrue();
        }
    }

    @Test
    void aToolCallThatIsCutOffBeforeItsArgumentsCannotBeParsed() throws IOException {
        record Filter(Optional<String> name) {}
        String call = "{\"tool_calls\":[{\"index\":0,\"id\":\"a\",\"function\":{\"name\":\"f\"}}]}";
        String end = "data: {\"choices\":[{\"delta\":{},\"finish_reason\":\"length\"}]}\n\n";
        try (FakeService service = new FakeService(x -> x.stream().send(delta(call)).send(end));
                InferenceClient client =
                        client(OpenAiProvider.at(service.url()).time(TIME).build())) {
            ToolCall truncated = client.complete(REQUEST).toolCalls().get(0);
            assertThatThrownBy(() -> truncated.arguments(Filter.class))
                    .hasMessageContaining("cut off");
        }
    }

    private static String delta(String delta) {
        return "data: {\"choices\":[{\"delta\":%s}]}\n\n".formatted(delta);
    }

    @Test
    void acceptsANonStreamingResponse() throws IOException {
        String body =
                "{\"id\":\"c\",\"model\":\"m2\",\"choices\":[{\"message\":{\"content\":\"all\"},\"finish_reason\":\"length\"}],\"usage\":{\"prompt_tokens\":3,\"completion_tokens\":4}}";
        try (FakeService service =
                        new FakeService(x -> x.sendHeaders(200, "application/json").send(body));
                InferenceClient client =
                        client(OpenAiProvider.at(service.url()).time(TIME).build())) {
            Completion completion = client.complete(REQUEST);
            assertThat(completion.text()).isEqualTo("all");
            assertThat(completion.finishReason()).isEqualTo(FinishReason.LENGTH);
            assertThat(completion.usage()).isEqualTo(new Completion.Usage(3, 4));
            assertThat(completion.answering().modelId()).isEqualTo("m2");
        }
    }

    @Test
    void usesTheAnthropicMessagesFormat() throws IOException {
        Script script =
                x ->
                        x.stream()
                                .send(
                                        """
                                        event: message_start
                                        data: {"type":"message_start","message":{"id":"m1","model":"claude","usage":{"input_tokens":11}}}

                                        event: ping
                                        data: {"type":"ping"}

                                        event: content_block_delta
                                        data: {"type":"content_block_delta","delta":{"type":"text_delta","text":"Hel"}}

                                        event: content_block_delta
                                        data: {"type":"content_block_delta","delta":{"type":"text_delta","text":"lo"}}

                                        event: content_block_start
                                        data: {"type":"content_block_start","content_block":{"type":"tool_use","id":"t","name":"f","input":{}}}

                                        event: content_block_delta
                                        data: {"type":"content_block_delta","delta":{"type":"input_json_delta","partial_json":"{}"}}

                                        event: message_delta
                                        data: {"type":"message_delta","delta":{"stop_reason":"tool_use"},"usage":{"output_tokens":5}}

                                        event: message_stop
                                        data: {"type":"message_stop"}

                                        """);
        InferenceRequest request =
                InferenceRequest.chat(
                                "claude",
                                List.of(ChatMessage.system("Brief."), ChatMessage.user("Hi")))
                        .with(List.of(new Tool("f", "does", "{\"type\":\"object\"}")));
        try (FakeService service = new FakeService(script);
                InferenceClient client =
                        client(
                                AnthropicProvider.at(service.url())
                                        .time(TIME)
                                        .key("secret")
                                        .build())) {
            Completion completion = client.complete(request);
            assertThat(completion.text()).isEqualTo("Hello");
            assertThat(completion.usage()).isEqualTo(new Completion.Usage(11, 5));
            assertThat(completion.toolCalls()).containsExactly(new ToolCall("t", "f", "{}"));
            FakeService.Request sent = service.requests.get(0);
            assertThat(sent.path()).isEqualTo("/v1/messages");
            assertThat(sent.head())
                    .containsIgnoringCase("x-api-key: secret")
                    .containsIgnoringCase("anthropic-version: 2023-06-01");
            assertThat(sent.body())
                    .contains(
                            "\"system\":\"Brief.\"",
                            "\"max_tokens\":32000",
                            "\"input_schema\":{\"type\":\"object\"}")
                    .doesNotContain("\"role\":\"system\"");
        }
    }

    @Test
    void anthropicOverloadEventMapsToOverloaded() throws IOException {
        Script script =
                x ->
                        x.stream()
                                .send(
                                        "event: error\ndata: {\"type\":\"error\",\"error\":{\"type\":\"overloaded_error\",\"message\":\"Overloaded\"}}\n\n");
        try (FakeService service = new FakeService(script);
                InferenceClient client =
                        client(AnthropicProvider.at(service.url()).time(TIME).build())) {
            assertThatThrownBy(() ->
                            client.under(coop.sahkar.client.routing.Policy.ONCE).complete(REQUEST))
                    .isInstanceOf(InferenceException.Overloaded.class);
        }
    }

    @Test
    void modelsAreListed() throws IOException {
        try (FakeService service =
                        new FakeService(
                                x ->
                                        x.sendHeaders(200, "application/json")
                                                .send("{\"data\":[{\"id\":\"a\"},{\"id\":\"b\"}]}"),
                                FakeService.failingWith(401, "{\"error\":{\"message\":\"no\"}}"));
                Provider provider = OpenAiProvider.at(service.url()).time(TIME).build()) {
            assertThat(provider.modelNames()).containsExactly("a", "b");
            assertThatThrownBy(provider::modelNames)
                    .isInstanceOf(InferenceException.Unauthorized.class);
        }
    }

    @Test
    void staysWithinAProvidersRateLimit() throws IOException {
        try (FakeService first = new FakeService(FakeService.streaming("first"));
                FakeService second = new FakeService(FakeService.streaming("second"));
                InferenceClient client =
                        client(
                                OpenAiProvider.at(first.url())
                                        .time(TIME)
                                        .name("first")
                                        .allowance(Allowance.requests(2, 0))
                                        .build(),
                                OpenAiProvider.at(second.url())
                                        .time(TIME)
                                        .name("second")
                                        .build())) {
            List<String> texts = new ArrayList<>();
            for (int i = 0; i < 4; i++) {
                texts.add(client.complete(REQUEST).text());
            }
            assertThat(texts).containsExactly("first", "first", "second", "second");
            assertThat(first.requests).hasSize(2);
        }
    }

    @Test
    void listenerSeesEveryAttemptButNoText() throws IOException {
        List<String> events = new ArrayList<>();
        ClientListener listener =
                new ClientListener() {
                    @Override
                    public void asked(String provider, String model) {
                        events.add("asked " + provider);
                    }

                    @Override
                    public void ended(Attempt attempt) {
                        events.add(
                                attempt.provider()
                                        + attempt.failure().map(k -> " " + k).orElse(" done"));
                    }
                };
        try (FakeService first = new FakeService(FakeService.failingWith(401, "{}"));
                FakeService second = new FakeService(FakeService.streaming("x"));
                InferenceClient client =
                        InferenceClient.builder()
                                .time(TIME)
                                .providers(
                                        OpenAiProvider.at(first.url()).time(TIME).name("a").build(),
                                        OpenAiProvider.at(second.url())
                                                .time(TIME)
                                                .name("b")
                                                .build())
                                .listener(listener)
                                .build()) {
            client.complete(REQUEST);
            assertThat(events).containsExactly("asked a", "a AUTH", "asked b", "b done");
        }
    }

    @Test
    void aPublisherGivesNoMoreThanIsRequested() throws Exception {
        try (FakeService service = new FakeService(FakeService.streaming("a", "b", "c"));
                InferenceClient client =
                        client(OpenAiProvider.at(service.url()).time(TIME).build())) {
            AnswerPublisher publisher = client.publish(REQUEST);
            SlowSubscriber subscriber = new SlowSubscriber();
            publisher.subscribe(subscriber);
            assertThat(subscriber.pieces.take()).isEqualTo("a");
            subscriber.subscription().request(2);
            assertThat(subscriber.pieces.take()).isEqualTo("b");
            assertThat(subscriber.pieces.take()).isEqualTo("c");
            subscriber.done.get(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS);
            assertThat(publisher.completion().toCompletableFuture().get().text()).isEqualTo("abc");
        }
    }

    /** Requests one piece at first. */
    private static final class SlowSubscriber implements Flow.Subscriber<TextPiece> {
        final java.util.concurrent.BlockingQueue<String> pieces =
                new java.util.concurrent.LinkedBlockingQueue<>();
        final CompletableFuture<String> done = new CompletableFuture<>();
        private Flow.@Nullable Subscription subscription;

        Flow.Subscription subscription() {
            return java.util.Objects.requireNonNull(subscription);
        }

        @Override
        public void onSubscribe(Flow.Subscription given) {
            subscription = given;
            given.request(1);
        }

        @Override
        public void onNext(TextPiece piece) {
            pieces.add(piece.text());
        }

        @Override
        public void onError(Throwable failure) {
            done.completeExceptionally(failure);
        }

        @Override
        public void onComplete() {
            done.complete("");
        }
    }

    private static InferenceClient client(Provider... providers) {
        return InferenceClient.builder().time(TIME).providers(providers).build();
    }
}
