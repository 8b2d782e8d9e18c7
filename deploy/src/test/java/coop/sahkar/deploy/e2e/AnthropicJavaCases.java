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

/** Anthropic's own library for Java. */
final class AnthropicJavaCases implements AutoCloseable {
    private static final String CLIENT = "anthropic-java 3.12.0";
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
                of(MESSAGES, this::talks, "messages, usage", "system: blocks"),
                of(MESSAGES, this::streams, "stream"),
                of(MESSAGES, this::stops, "stop_sequences"),
                of(MESSAGES, this::calls, "tools", "tool_choice: a tool", "tool_result"),
                of(MESSAGES, this::streamsCalls, "tools, streamed"),
                of(MESSAGES, this::hearsErrors, "errors"),
                of(MESSAGES, this::hangsUp, "hanging up"),
                of(MESSAGES + "/count_tokens", this::counts, "messages"));
    }

    private static ClientCase of(String endpoint, ClientCase.Check check, String... shows) {
        return new ClientCase(CLIENT, endpoint, List.of(shows), check);
    }

    @Override
    public void close() {
        anthropic.close();
    }

    private MessageCreateParams.Builder ask() {
        return MessageCreateParams.builder()
                .model(model)
                .maxTokens(24)
                .putAdditionalBodyProperty("temperature", JsonValue.from(0))
                .addUserMessage(QUESTION);
    }

    private Message answer(MessageCreateParams.Builder asked) {
        return anthropic.messages().create(asked.build()).validate();
    }

    private static String text(Message answer) {
        return answer.content().getFirst().asText().text();
    }

    private Message streamed(MessageCreateParams.Builder asked) {
        MessageAccumulator whole = MessageAccumulator.create();
        try (StreamResponse<RawMessageStreamEvent> stream =
                anthropic.messages().createStreaming(asked.build())) {
            stream.stream().forEach(whole::accumulate);
        }
        return whole.message();
    }

    private void talks() {
        TextBlockParam system =
                TextBlockParam.builder()
                        .text("Be brief.")
                        .cacheControl(CacheControlEphemeral.builder().build())
                        .build();
        Message answer = answer(ask().systemOfTextBlockParams(List.of(system)));
        assertThat(text(answer)).isNotBlank();
        assertThat(answer.usage().outputTokens()).isPositive();
        assertThat(answer.usage().inputTokens() + answer.usage().cacheReadInputTokens().orElse(0L))
                .isPositive();
    }

    private void streams() {
        Message whole = answer(ask());
        Message streamed = streamed(ask());
        assertThat(text(streamed)).isEqualTo(text(whole));
        assertThat(streamed.stopReason()).isEqualTo(whole.stopReason());
        assertThat(streamed.usage().outputTokens()).isEqualTo(whole.usage().outputTokens());
    }

    private void stops() {
        String text = text(answer(ask()));
        String stop = text.substring(text.length() / 2, text.length() / 2 + 3);
        Message stopped = answer(ask().addStopSequence(stop));
        assertThat(text(stopped)).isEqualTo(text.substring(0, text.indexOf(stop)));
        assertThat(stopped.stopReason()).contains(StopReason.STOP_SEQUENCE);
        assertThat(stopped.stopSequence()).contains(stop);
    }

    private MessageCreateParams.Builder askToRead() {
        return ask().maxTokens(160).addTool(READ).toolToolChoice("Read");
    }

    private static ToolUseBlock onlyCall(Message answer) {
        assertThat(answer.stopReason()).contains(StopReason.TOOL_USE);
        ToolUseBlock call = answer.content().getLast().asToolUse();
        assertThat(call.name()).isEqualTo("Read");
        assertThat(call._input().toString()).contains("limit");
        return call;
    }

    private void calls() {
        Message answer = answer(askToRead());
        ContentBlockParam result =
                ContentBlockParam.ofToolResult(
                        ToolResultBlockParam.builder()
                                .toolUseId(onlyCall(answer).id())
                                .content("A computer that is lent.")
                                .build());
        Message last =
                answer(
                        ask().addTool(READ)
                                .addMessage(answer)
                                .addUserMessageOfContentBlockParams(List.of(result)));
        assertThat(last.content()).isNotEmpty();
    }

    private void streamsCalls() {
        assertThat(onlyCall(streamed(askToRead())).id()).isNotBlank();
    }

    private void hearsErrors() {
        assertThatThrownBy(() -> answer(ask().model("claude-9")))
                .isInstanceOf(NotFoundException.class);
        assertThatThrownBy(() -> answer(ask().addUserMessage("word ".repeat(2_000))))
                .isInstanceOf(BadRequestException.class)
                .hasMessageFindingMatch("prompt is too long: \\d+ tokens > 512 maximum");
    }

    private void hangsUp() throws Exception {
        MessageCreateParams longAnswer =
                ask().messages(List.of()).addUserMessage(Questions.STORY).maxTokens(400).build();
        HungUp.isNoticed(
                pool,
                () -> {
                    try (StreamResponse<RawMessageStreamEvent> stream =
                            anthropic.messages().createStreaming(longAnswer)) {
                        assertThat(stream.stream().limit(3)).hasSize(3);
                    }
                });
    }

    private void counts() {
        long tokens =
                anthropic
                        .messages()
                        .countTokens(
                                MessageCountTokensParams.builder()
                                        .model(model)
                                        .addUserMessage(QUESTION)
                                        .build())
                        .inputTokens();
        var usage = answer(ask()).usage();
        assertThat(tokens).isEqualTo(usage.inputTokens() + usage.cacheReadInputTokens().orElse(0L));
    }
}
