package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.anthropic.client.AnthropicClient;
import com.anthropic.client.okhttp.AnthropicOkHttpClient;
import com.anthropic.core.JsonValue;
import com.anthropic.core.http.StreamResponse;
import com.anthropic.errors.BadRequestException;
import com.anthropic.errors.NotFoundException;
import com.anthropic.helpers.MessageAccumulator;
import com.anthropic.models.messages.CacheControlEphemeral;
import com.anthropic.models.messages.ContentBlockParam;
import com.anthropic.models.messages.Message;
import com.anthropic.models.messages.MessageCountTokensParams;
import com.anthropic.models.messages.MessageCreateParams;
import com.anthropic.models.messages.RawMessageStreamEvent;
import com.anthropic.models.messages.StopReason;
import com.anthropic.models.messages.TextBlockParam;
import com.anthropic.models.messages.Tool;
import com.anthropic.models.messages.ToolResultBlockParam;
import com.anthropic.models.messages.ToolUseBlock;
import java.util.List;
import java.util.Map;

/** Compatibility cases for Anthropic's official Java SDK. */
final class AnthropicJavaCases implements AutoCloseable {
    static final String CLIENT = "anthropic-java 3.27.0";
    private static final String MESSAGES = "/v1/messages";
    private static final String QUESTION = "What is a worker?";
    private static final Tool READ =
            Tool.builder()
                    .name("Read")
                    .description("Reads a file.")
                    .inputSchema(
                            Tool.InputSchema.builder()
                                    .properties(
                                            Tool.InputSchema.Properties.builder()
                                                    .putAdditionalProperty(
                                                            "limit",
                                                            JsonValue.from(
                                                                    Map.of("type", "integer")))
                                                    .build())
                                    .addRequired("limit")
                                    .build())
                    .build();

    private final Pool pool;
    private final String model;
    private final AnthropicClient anthropic;

    AnthropicJavaCases(Pool pool) {
        this.pool = pool;
        this.model = pool.model().substring(0, pool.model().indexOf('@'));
        this.anthropic =
                AnthropicOkHttpClient.builder()
                        .baseUrl("http://" + pool.address())
                        .apiKey("any")
                        .maxRetries(0)
                        .build();
    }

    List<ClientCase> all() {
        return List.of(
                of(MESSAGES, this::createsMessage, "messages, usage", "system: blocks"),
                of(MESSAGES, this::streams, "stream"),
                of(MESSAGES, this::honorsStopSequences, "stop_sequences"),
                of(MESSAGES, this::callsTools, "tools", "tool_choice: a tool", "tool_result"),
                of(MESSAGES, this::streamsToolCalls, "tools, streamed"),
                of(MESSAGES, this::receivesErrors, "errors"),
                of(MESSAGES, this::disconnects, "hanging up"),
                of(MESSAGES + "/count_tokens", this::countsTokens, "messages"));
    }

    private static ClientCase of(String endpoint, ClientCase.Check check, String... features) {
        return new ClientCase(CLIENT, endpoint, List.of(features), check);
    }

    @Override
    public void close() {
        anthropic.close();
    }

    private MessageCreateParams.Builder request() {
        return MessageCreateParams.builder()
                .model(model)
                .maxTokens(24)
                .putAdditionalBodyProperty("temperature", JsonValue.from(0))
                .addUserMessage(QUESTION);
    }

    private Message send(MessageCreateParams.Builder params) {
        return anthropic.messages().create(params.build()).validate();
    }

    private static String text(Message response) {
        return response.content().getFirst().asText().text();
    }

    private Message streamed(MessageCreateParams.Builder params) {
        MessageAccumulator whole = MessageAccumulator.create();
        try (StreamResponse<RawMessageStreamEvent> stream =
                anthropic.messages().createStreaming(params.build())) {
            stream.stream().forEach(whole::accumulate);
        }
        return whole.message();
    }

    private void createsMessage() {
        TextBlockParam system =
                TextBlockParam.builder()
                        .text("Be brief.")
                        .cacheControl(CacheControlEphemeral.builder().build())
                        .build();
        Message response = send(request().systemOfTextBlockParams(List.of(system)));
        assertThat(text(response)).isNotBlank();
        assertThat(response.usage().outputTokens()).isPositive();
        assertThat(
                        response.usage().inputTokens()
                                + response.usage().cacheReadInputTokens().orElse(0L))
                .isPositive();
    }

    private void streams() {
        Message whole = send(request());
        Message streamed = streamed(request());
        assertThat(text(streamed)).isEqualTo(text(whole));
        assertThat(streamed.stopReason()).isEqualTo(whole.stopReason());
        assertThat(streamed.usage().outputTokens()).isEqualTo(whole.usage().outputTokens());
    }

    private void honorsStopSequences() {
        String text = text(send(request()));
        String stop = text.substring(text.length() / 2, text.length() / 2 + 3);
        Message stopped = send(request().addStopSequence(stop));
        assertThat(text(stopped)).isEqualTo(text.substring(0, text.indexOf(stop)));
        assertThat(stopped.stopReason()).contains(StopReason.STOP_SEQUENCE);
        assertThat(stopped.stopSequence()).contains(stop);
    }

    private MessageCreateParams.Builder toolRequest() {
        return request().maxTokens(160).addTool(READ).toolToolChoice("Read");
    }

    private static ToolUseBlock onlyCall(Message response) {
        assertThat(response.stopReason()).contains(StopReason.TOOL_USE);
        ToolUseBlock call = response.content().getLast().asToolUse();
        assertThat(call.name()).isEqualTo("Read");
        assertThat(call._input().toString()).contains("limit");
        return call;
    }

    private void callsTools() {
        Message response = send(toolRequest());
        ContentBlockParam result =
                ContentBlockParam.ofToolResult(
                        ToolResultBlockParam.builder()
                                .toolUseId(onlyCall(response).id())
                                .content("A computer that is lent.")
                                .build());
        Message last =
                send(
                        request()
                                .addTool(READ)
                                .addMessage(response)
                                .addUserMessageOfContentBlockParams(List.of(result)));
        assertThat(last.content()).isNotEmpty();
    }

    private void streamsToolCalls() {
        assertThat(onlyCall(streamed(toolRequest())).id()).isNotBlank();
    }

    private void receivesErrors() {
        assertThatThrownBy(() -> send(request().model("claude-9")))
                .isInstanceOf(NotFoundException.class);
        assertThatThrownBy(() -> send(request().addUserMessage("word ".repeat(2_000))))
                .isInstanceOf(BadRequestException.class)
                .hasMessageFindingMatch("prompt is too long: \\d+ tokens > 512 maximum");
    }

    private void disconnects() throws Exception {
        MessageCreateParams longRequest =
                request()
                        .messages(List.of())
                        .addUserMessage(Questions.STORY)
                        .maxTokens(400)
                        .build();
        ClientDisconnects.assertDetected(
                pool,
                () -> {
                    try (StreamResponse<RawMessageStreamEvent> stream =
                            anthropic.messages().createStreaming(longRequest)) {
                        assertThat(stream.stream().limit(3)).hasSize(3);
                    }
                });
    }

    private void countsTokens() {
        long tokens =
                anthropic
                        .messages()
                        .countTokens(
                                MessageCountTokensParams.builder()
                                        .model(model)
                                        .addUserMessage(QUESTION)
                                        .build())
                        .inputTokens();
        var usage = send(request()).usage();
        assertThat(tokens).isEqualTo(usage.inputTokens() + usage.cacheReadInputTokens().orElse(0L));
    }
}
