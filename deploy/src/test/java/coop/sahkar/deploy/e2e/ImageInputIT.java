package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import com.microsoft.playwright.Page;
import com.microsoft.playwright.options.ColorScheme;
import coop.sahkar.client.ChatMessage;
import coop.sahkar.client.Images;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.testing.SystemStage;
import java.awt.image.BufferedImage;
import java.io.IOException;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import javax.imageio.ImageIO;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;

/** Images from each kind of client, and oversized ones, at a coordinator with its default heap. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SystemStage
@UsesBrowser
class ImageInputIT {
    private static final RandomVisionModel MODEL = RandomVisionModel.IDEFICS3;
    private static final int LARGE_REQUESTS = 8;
    private static final int LARGEST_FILE_BYTES = 23 << 20;

    /** Fires a paste or drop event with one image. */
    private static final String TRANSFER_SCRIPT =
            """
            async (type) => {
              const canvas = new OffscreenCanvas(300, 200);
              const context = canvas.getContext("2d");
              context.fillStyle = type === "paste" ? "teal" : "orange";
              context.fillRect(50, 50, 200, 100);
              const data = new DataTransfer();
              data.items.add(new File([await canvas.convertToBlob()], "a.png", { type: "image/png" }));
              const options = { bubbles: true, cancelable: true, clipboardData: data, dataTransfer: data };
              const event = type === "paste" ? new ClipboardEvent(type, options) : new DragEvent(type, options);
              document.querySelector(".composer textarea").dispatchEvent(event);
            }
            """;

    private static final String TOUCH_SCREEN_SCRIPT =
            """
            const original = matchMedia;
            matchMedia = (query) => original(query === "(pointer: coarse)" ? "all" : query);
            """;

    @TempDir private static Path scratch = Path.of("");

    private TestPool pool;
    private Path photo;

    @BeforeAll
    void start() throws Exception {
        LlamaVision llama = LlamaVision.orSkip();
        pool = TestPool.start(scratch);
        pool.startWorker("worker-1", "--llama", llama.folder().toString());
        photo = write("photo.jpeg", 4000, 3000, BufferedImage.TYPE_3BYTE_BGR);
        pool.awaitPresent(1);
        LlamaVision.publish(pool, MODEL.write(scratch.resolve("models")), MODEL.modelId(), 1);
    }

    @AfterAll
    void closePool() {
        if (pool != null) {
            pool.close();
        }
    }

    /** Writes an image that is black, apart from a colored square. */
    private static Path write(String name, int width, int height, int type) throws IOException {
        BufferedImage image = new BufferedImage(width, height, type);
        int[] row = new int[height / 2];
        Arrays.fill(row, 0xFF3F9A7C);
        for (int y = 0; y < row.length; y++) {
            image.setRGB(width / 4, height / 4 + y, row.length, 1, row, 0, row.length);
        }
        Path file = scratch.resolve(name);
        ImageIO.write(image, name.substring(name.indexOf('.') + 1), file.toFile());
        return file;
    }

    private static String body(String url, int copies) {
        String part = "{\"type\":\"image_url\",\"image_url\":{\"url\":\"" + url + "\"}}";
        return "{\"model\":\"%s\",\"max_tokens\":1,\"messages\":[{\"role\":\"user\",\"content\":[%s]}]}"
                .formatted(MODEL.modelId(), String.join(",", Collections.nCopies(copies, part)));
    }

    private HttpResponse<String> post(String body) throws IOException, InterruptedException {
        return new Http(pool.address()).post("/v1/chat/completions", body);
    }

    @Test
    void oversizedImagesAreRefusedFromTheirHeaders() throws Exception {
        Path huge = write("huge.png", 10_000, 10_000, BufferedImage.TYPE_BYTE_BINARY);
        assertThat(Files.size(huge)).isLessThan(64 << 10);
        HttpResponse<String> pixels = post(body(Images.dataUrl(huge), 1));
        assertThat(pixels.statusCode()).isEqualTo(400);
        assertThat(pixels.body()).contains("10000 × 10000 pixels", "scale it down");

        Path allowed = write("allowed.png", 4000, 4000, BufferedImage.TYPE_BYTE_BINARY);
        HttpResponse<String> count = post(body(Images.dataUrl(allowed), 1000));
        assertThat(count.statusCode()).isEqualTo(400);
        assertThat(count.body()).contains("1000 images; send at most 100");
    }

    /** Together, the bodies alone would take the whole heap. */
    @Test
    void theLargestPhotosAreServedOrToldToRetry() throws Exception {
        byte[] file =
                Files.readAllBytes(write("large.jpeg", 8160, 6120, BufferedImage.TYPE_3BYTE_BGR));
        String body = body(Images.dataUrl(Arrays.copyOf(file, LARGEST_FILE_BYTES)), 1);
        Callable<Integer> request = () -> post(body).statusCode();
        List<Integer> statuses = new ArrayList<>();
        try (ExecutorService clients = Executors.newVirtualThreadPerTaskExecutor()) {
            for (Future<Integer> status :
                    clients.invokeAll(Collections.nCopies(LARGE_REQUESTS, request))) {
                statuses.add(status.get());
            }
        }
        assertThat(statuses).isSubsetOf(200, 429).contains(200);
        assertThat(request.call()).as("the memory was released").isEqualTo(200);
        assertThat(pool.coordinator().output()).doesNotContain("OutOfMemoryError");
    }

    @Test
    void theJavaClientAndTheCommandSendImages() throws Exception {
        int withImage;
        try (InferenceClient client = pool.client()) {
            ChatMessage message = ChatMessage.user("What?", List.of(Images.dataUrl(photo)));
            withImage =
                    client.countTokens(InferenceRequest.chat(MODEL.modelId(), List.of(message)));
            assertThat(withImage)
                    .isGreaterThan(
                            client.countTokens(InferenceRequest.ask(MODEL.modelId(), "What?")));
        }
        InProcessCli.Run chat =
                InProcessCli.run(
                        Map.of("HOME", scratch.toString()),
                        "chat",
                        "--coordinator=" + pool.address(),
                        "--image=" + photo,
                        "--max-tokens=1",
                        "--stats",
                        "What?");
        assertThat(chat.exitCode()).as(chat.err()).isZero();
        assertThat(chat.err()).containsPattern("\\b" + withImage + "\\b");
        Path text = Files.writeString(scratch.resolve("text.png"), "no image");
        assertThat(pool.fails("chat", "--image=" + text, "What?"))
                .contains("text.png", "convert it");
    }

    @Test
    void theChatPageTakesPastedDroppedAndChosenImages() throws Exception {
        try (Chromium chromium = Chromium.start();
                Visitor desktop = chromium.visitor(pool, 1100, 760, ColorScheme.LIGHT)) {
            Page page = open(desktop);
            assertThat(page.getByLabel("Take a photo").count()).isZero();
            page.evaluate(TRANSFER_SCRIPT, "paste");
            page.evaluate(TRANSFER_SCRIPT, "drop");
            page.getByLabel("Remove image 2").waitFor();
            page.waitForFileChooser(() -> page.getByLabel("Attach an image").click())
                    .setFiles(
                            new Path[] {photo, Files.writeString(scratch.resolve("a.heic"), "x")});
            assertThat(page.locator(".composer .error").textContent()).contains("cannot read");
            desktop.screenshot("images-attached");
            desktop.assertNoProblems();
            page.getByLabel("Remove image 1").click();

            String sent =
                    page.waitForRequest("**/chat/completions", () -> desktop.ask("What is this?"))
                            .postData();
            assertThat(sent).containsOnlyOnce("data:image/png").containsOnlyOnce("data:image/jpeg");
            assertThat(desktop.awaitReply().locator(".error").count()).isZero();
            page.reload();
            assertThat(
                            page.locator("li.user img")
                                    .last()
                                    .evaluate(
                                            "image => image.decode().then(() => image.naturalWidth)"))
                    .as("scaled down, and saved in the browser")
                    .isEqualTo(1672);
            desktop.screenshot("images-sent");
            desktop.assertNoProblems();

            takePhoto(chromium);
        }
    }

    private void takePhoto(Chromium chromium) throws IOException {
        try (Visitor phone = chromium.visitor(pool, 360, 700, ColorScheme.DARK)) {
            phone.page().addInitScript(TOUCH_SCREEN_SCRIPT);
            Page page = open(phone);
            var camera = page.waitForFileChooser(() -> page.getByLabel("Take a photo").click());
            assertThat(camera.element().getAttribute("capture")).isEqualTo("environment");
            camera.setFiles(photo);
            page.getByLabel("Remove image 1").waitFor();
            phone.screenshot("images-phone");
            phone.assertNoProblems();
            page.locator(".composer button.primary").click();
            assertThat(phone.awaitReply().locator(".error").count()).isZero();
        }
    }

    private static Page open(Visitor visitor) {
        visitor.open("/");
        visitor.page().getByLabel("Attach an image").waitFor();
        return visitor.page();
    }
}
