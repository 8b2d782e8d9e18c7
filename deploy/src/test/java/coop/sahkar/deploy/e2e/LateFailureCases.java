package coop.sahkar.deploy.e2e;

import static coop.sahkar.deploy.e2e.LateFailureGateway.MESSAGE;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.anthropic.client.AnthropicClient;
import com.anthropic.client.okhttp.AnthropicOkHttpClient;
import com.anthropic.errors.AnthropicException;
import com.anthropic.errors.AnthropicServiceException;
import com.anthropic.models.messages.MessageCreateParams;
import com.openai.client.OpenAIClient;
import com.openai.client.okhttp.OpenAIOkHttpClient;
import com.openai.errors.OpenAIException;
import com.openai.errors.OpenAIServiceException;
import com.openai.models.chat.completions.ChatCompletionCreateParams;
import com.openai.models.completions.CompletionCreateParams;
import com.openai.models.responses.ResponseCreateParams;
import dev.langchain4j.model.openai.OpenAiChatModel;
import dev.langchain4j.model.openai.OpenAiStreamingChatModel;
import java.io.IOException;
import java.util.List;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** The Java SDKs must throw if a request fails after its response has started with status 200. */
final class LateFailureCases implements AutoCloseable {
    private static final String CHAT = "/v1/chat/completions";
    private static final List<String> BUFFERED = List.of("late errors");
    private static final List<String> STREAMED = List.of("late errors, streamed");

    private final String url;
    private final String model;
    private final OpenAIClient openAi;
    private final AnthropicClient anthropic;

    LateFailureCases(LateFailureGateway gateway, String model) {
        this.url = gateway.url() + "/v1";
        this.model = model;
        openAi = OpenAIOkHttpClient.builder().baseUrl(url).apiKey("any").maxRetries(0).build();
        anthropic =
                AnthropicOkHttpClient.builder()
                        .baseUrl(gateway.url())
                        .apiKey("any")
                        .maxRetries(0)
                        .build();
    }

    @SuppressWarnings("MustBeClosedChecker") // a failed stream closes itself
    List<ClientCase> all() {
        var chat = ChatCompletionCreateParams.builder().model(model).addUserMessage("Hi").build();
        var completion = CompletionCreateParams.builder().model(model).prompt("Hi").build();
        var response = ResponseCreateParams.builder().model(model).input("Hi").build();
        return Stream.of(
                        openAi(
                                CHAT,
                                () -> openAi.chat().completions().create(chat),
                                () -> openAi.chat().completions().createStreaming(chat).stream()),
                        openAi(
                                "/v1/completions",
                                () -> openAi.completions().create(completion),
                                () -> openAi.completions().createStreaming(completion).stream()),
                        openAi(
                                "/v1/responses",
                                () -> openAi.responses().create(response),
                                () -> openAi.responses().createStreaming(response).stream()),
                        anthropic(),
                        cases(LangChainCases.CLIENT, CHAT, this::langChain, this::langChainStream))
                .flatMap(List::stream)
                .toList();
    }

    private static List<ClientCase> cases(
            String client, String endpoint, ClientCase.Check buffered, ClientCase.Check streamed) {
        return List.of(
                new ClientCase(client, endpoint, BUFFERED, buffered),
                new ClientCase(client, endpoint, STREAMED, streamed));
    }

    /** A service exception has an error status, which means that the failure was not late. */
    private static List<ClientCase> openAi(
            String endpoint, Runnable create, Supplier<Stream<?>> stream) {
        return cases(
                OpenAiJavaCases.CLIENT,
                endpoint,
                () ->
                        assertThatThrownBy(create::run)
                                .isInstanceOf(OpenAIException.class)
                                .isNotInstanceOf(OpenAIServiceException.class),
                () -> assertFails(stream.get()));
    }

    @SuppressWarnings("MustBeClosedChecker") // a failed stream closes itself
    private List<ClientCase> anthropic() {
        var message =
                MessageCreateParams.builder()
                        .model(model)
                        .maxTokens(8)
                        .addUserMessage("Hi")
                        .build();
        return cases(
                AnthropicJavaCases.CLIENT,
                "/v1/messages",
                () ->
                        assertThatThrownBy(() -> anthropic.messages().create(message))
                                .isInstanceOf(AnthropicException.class)
                                .isNotInstanceOf(AnthropicServiceException.class),
                () -> assertFails(anthropic.messages().createStreaming(message).stream()));
    }

    private static void assertFails(Stream<?> events) {
        assertThatThrownBy(events::toList).hasMessageContaining(MESSAGE);
    }

    private void langChain() {
        var chat = OpenAiChatModel.builder().baseUrl(url).modelName(model).maxRetries(0).build();
        assertThatThrownBy(() -> chat.chat("Hi")).hasRootCauseInstanceOf(IOException.class);
    }

    private void langChainStream() {
        var collector = new LangChainCases.StreamCollector(Integer.MAX_VALUE);
        OpenAiStreamingChatModel.builder()
                .baseUrl(url)
                .modelName(model)
                .build()
                .chat("Hi", collector);
        assertThatThrownBy(collector::awaitResponse).hasMessageContaining(MESSAGE);
    }

    @Override
    public void close() {
        openAi.close();
        anthropic.close();
    }
}
