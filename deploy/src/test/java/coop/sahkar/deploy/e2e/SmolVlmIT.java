package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import com.anthropic.client.AnthropicClient;
import com.anthropic.client.okhttp.AnthropicOkHttpClient;
import com.anthropic.core.JsonValue;
import com.anthropic.models.messages.Base64ImageSource;
import com.anthropic.models.messages.ContentBlockParam;
import com.anthropic.models.messages.ImageBlockParam;
import com.anthropic.models.messages.MessageCreateParams;
import com.anthropic.models.messages.TextBlockParam;
import com.microsoft.playwright.options.ColorScheme;
import com.openai.client.OpenAIClient;
import com.openai.client.okhttp.OpenAIOkHttpClient;
import com.openai.core.http.HttpResponseFor;
import com.openai.models.chat.completions.ChatCompletion;
import com.openai.models.chat.completions.ChatCompletionContentPart;
import com.openai.models.chat.completions.ChatCompletionContentPartImage;
import com.openai.models.chat.completions.ChatCompletionContentPartText;
import com.openai.models.chat.completions.ChatCompletionCreateParams;
import coop.sahkar.deploy.e2e.LlamaVision.Reference;
import coop.sahkar.deploy.server.network.NamespaceNetwork;
import coop.sahkar.testing.SystemStage;
import java.awt.Color;
import java.awt.image.BufferedImage;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import javax.imageio.ImageIO;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * SmolVLM-256M with real weights, on three workers in separate network namespaces. Each client gets
 * the greedy text of llama.cpp in one process.
 */
@SystemStage
@ChangesHostNetwork
@UsesBrowser
class SmolVlmIT {
    private static final int STAGES = 3;
    private static final int MAX_TOKENS = 32;
    private static final String MODEL = "smolvlm";
    private static final String QUESTION = "What are the shapes and their colors?";
    private static final String PROMPT =
            "<|im_start|>User: " + LlamaVision.IMAGE + QUESTION + "<end_of_utterance>\nAssistant:";

    /** Makes the page's generation greedy. */
    private static final String GREEDY =
            """
            const send = fetch;
            const greedy = (body) => JSON.stringify({ ...JSON.parse(body), temperature: 0 });
            window.fetch = (url, how) =>
                send(url, `${url}`.endsWith("/chat/completions") ? { ...how, body: greedy(how.body) } : how);
            """;

    @TempDir private Path scratch = Path.of("");

    @Test
    void everyClientGetsTheTextOfOneProcess() throws Exception {
        NamespaceSupport.orSkip("links between separate machines");
        LlamaVision llama = LlamaVision.orSkip();
        Path file =
                ConfiguredPath.orSkip(
                        "sahkar.test.smolVlm", "SmolVLM's GGUF file", "images with real weights");
        Path image = picture();
        FutureTask<Reference> oneProcess =
                new FutureTask<>(() -> llama.complete(file, MAX_TOKENS, PROMPT, image));
        Thread reference = Thread.startVirtualThread(oneProcess);
        try (NamespaceNetwork internet = NamespaceNetwork.create();
                TestPool pool = TestPool.start(scratch, internet.localAddress())) {
            for (int i = 1; i <= STAGES; i++) {
                internet.addHost("worker-" + i);
                pool.startWorkerOn(
                        internet, "worker-" + i, 0, "--llama", llama.folder().toString());
            }
            pool.awaitPresent(STAGES);
            LlamaVision.publish(pool, file, MODEL, STAGES);

            ChatCompletion first = askOpenAi(pool, image);
            String expected = oneProcess.get().text().strip();
            System.out.println("SmolVLM: " + expected);
            assertThat(expected).containsIgnoringCase("red").containsIgnoringCase("circle");
            assertThat(first.usage().orElseThrow().promptTokens())
                    .isEqualTo(oneProcess.get().promptTokens());
            assertThat(first.choices().getFirst().message().content().orElseThrow().strip())
                    .isEqualTo(expected);
            assertThat(askAnthropic(pool, image).strip()).isEqualTo(expected);
            assertThat(askInBrowser(pool, image).strip()).isEqualTo(expected);
        } finally {
            reference.join();
        }
    }

    private static ChatCompletion askOpenAi(TestPool pool, Path image) throws IOException {
        var url =
                ChatCompletionContentPartImage.ImageUrl.builder()
                        .url("data:image/png;base64," + LlamaVision.base64(image));
        List<ChatCompletionContentPart> content =
                List.of(
                        ChatCompletionContentPart.ofImageUrl(
                                ChatCompletionContentPartImage.builder()
                                        .imageUrl(url.build())
                                        .build()),
                        ChatCompletionContentPart.ofText(
                                ChatCompletionContentPartText.builder().text(QUESTION).build()));
        ChatCompletionCreateParams request =
                ChatCompletionCreateParams.builder()
                        .model(MODEL)
                        .addUserMessageOfArrayOfContentParts(content)
                        .temperature(0)
                        .maxCompletionTokens(MAX_TOKENS)
                        .build();
        OpenAIClient client =
                OpenAIOkHttpClient.builder()
                        .baseUrl("http://" + pool.address() + "/v1")
                        .apiKey("any")
                        .maxRetries(0)
                        .build();
        try (HttpResponseFor<ChatCompletion> response =
                client.chat().completions().withRawResponse().create(request)) {
            String[] route = response.headers().values("x-sahkar-route").getFirst().split(", ");
            assertThat(
                            Stream.of(route)
                                    .map(stage -> stage.substring(0, stage.indexOf(';')))
                                    .distinct())
                    .hasSize(STAGES);
            return response.parse();
        } finally {
            client.close();
        }
    }

    private static String askAnthropic(TestPool pool, Path image) throws IOException {
        Base64ImageSource source =
                Base64ImageSource.builder()
                        .mediaType(Base64ImageSource.MediaType.IMAGE_PNG)
                        .data(LlamaVision.base64(image))
                        .build();
        List<ContentBlockParam> content =
                List.of(
                        ContentBlockParam.ofImage(ImageBlockParam.builder().source(source).build()),
                        ContentBlockParam.ofText(TextBlockParam.builder().text(QUESTION).build()));
        MessageCreateParams request =
                MessageCreateParams.builder()
                        .model(MODEL)
                        .addUserMessageOfContentBlockParams(content)
                        .maxTokens(MAX_TOKENS)
                        .putAdditionalBodyProperty("temperature", JsonValue.from(0))
                        .build();
        AnthropicClient client =
                AnthropicOkHttpClient.builder()
                        .baseUrl("http://" + pool.address())
                        .apiKey("any")
                        .maxRetries(0)
                        .build();
        try {
            return client.messages().create(request).content().getFirst().asText().text();
        } finally {
            client.close();
        }
    }

    private static String askInBrowser(TestPool pool, Path image) throws Exception {
        try (Chromium chromium = Chromium.start();
                Visitor asha = chromium.visitor(pool, 1000, 640, ColorScheme.LIGHT)) {
            asha.page().addInitScript(GREEDY);
            asha.open("/");
            asha.page().locator(".composer input[type=file]").first().setInputFiles(image);
            asha.page().locator(".attachments img").waitFor();
            asha.ask(QUESTION);
            String text = asha.awaitReply().locator(".markdown").textContent();
            asha.screenshot("real-image");
            asha.assertNoProblems();
            return text;
        }
    }

    /** A red circle and a blue square. A wide image has 5 tiles, and a square one 17. */
    private Path picture() throws IOException {
        BufferedImage image = new BufferedImage(512, 128, BufferedImage.TYPE_INT_RGB);
        for (int y = 0; y < image.getHeight(); y++) {
            for (int x = 0; x < image.getWidth(); x++) {
                boolean circle = Math.hypot(x - 192, y - 64) < 50;
                boolean square = Math.max(Math.abs(x - 320), Math.abs(y - 64)) < 45;
                image.setRGB(
                        x, y, (circle ? Color.RED : square ? Color.BLUE : Color.WHITE).getRGB());
            }
        }
        Path file = scratch.resolve("shapes.png");
        ImageIO.write(image, "png", file.toFile());
        return file;
    }
}
