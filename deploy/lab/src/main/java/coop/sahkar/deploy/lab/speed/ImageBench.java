package coop.sahkar.deploy.lab.speed;

import coop.sahkar.deploy.cli.support.Json;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.common.Medians;
import coop.sahkar.deploy.lab.speed.EmbeddingBench.Server;
import java.awt.image.BufferedImage;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.http.HttpClient;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.imageio.ImageIO;

/**
 * Compares the time to the first token of a chat with an image, in a pool and in llama-server. The
 * two take turns, with a new image in each round, so that no cache holds it.
 */
public final class ImageBench {
    // SmolVLM makes five tiles of this shape, and 17 of a square.
    private static final int WIDTH = 1024;
    private static final int HEIGHT = 256;

    private static final int SQUARE_PIXELS = 32;
    private static final Pattern PROMPT_TOKENS = Pattern.compile("\"prompt_tokens\": ?(\\d+)");

    /**
     * The medians over the rounds. The component names are JSON keys.
     *
     * @param promptTokens with the image's; the same for both
     * @param ratio the median of the rounds' ratios
     */
    public record Result(
            int promptTokens, double poolSeconds, double llamaServerSeconds, double ratio) {}

    private record Sample(int promptTokens, double seconds) {}

    private ImageBench() {}

    /**
     * Runs the benchmark.
     *
     * @throws BenchException if a request fails, or the two compute prompts of different lengths
     */
    public static Result run(Server pool, Server llamaServer, int rounds, Consumer<String> progress)
            throws IOException, InterruptedException {
        List<Double> ours = new ArrayList<>();
        List<Double> theirs = new ArrayList<>();
        List<Double> ratios = new ArrayList<>();
        int promptTokens = 0;
        try (HttpClient client =
                HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build()) {
            for (int round = 0; round < rounds; round++) {
                progress.accept("round %d of %d".formatted(round + 1, rounds));
                String image = dataUrl(new Random(round));
                Sample own = firstToken(client, pool, image);
                Sample other = firstToken(client, llamaServer, image);
                promptTokens = own.promptTokens;
                if (promptTokens != other.promptTokens) {
                    throw new BenchException(
                            "The prompt has %d tokens in the pool and %d in llama-server, so the times are not comparable. Use the llama-server of the release in --llama."
                                    .formatted(promptTokens, other.promptTokens));
                }
                ours.add(own.seconds);
                theirs.add(other.seconds);
                ratios.add(own.seconds / other.seconds);
            }
        }
        return new Result(promptTokens, Medians.of(ours), Medians.of(theirs), Medians.of(ratios));
    }

    /** A PNG of squares in random colours. */
    private static String dataUrl(Random random) throws IOException {
        int columns = WIDTH / SQUARE_PIXELS;
        int[] colours = random.ints((long) columns * (HEIGHT / SQUARE_PIXELS)).toArray();
        BufferedImage image = new BufferedImage(WIDTH, HEIGHT, BufferedImage.TYPE_INT_RGB);
        for (int y = 0; y < HEIGHT; y++) {
            for (int x = 0; x < WIDTH; x++) {
                image.setRGB(x, y, colours[y / SQUARE_PIXELS * columns + x / SQUARE_PIXELS]);
            }
        }
        ByteArrayOutputStream png = new ByteArrayOutputStream();
        ImageIO.write(image, "png", png);
        return "data:image/png;base64," + Base64.getEncoder().encodeToString(png.toByteArray());
    }

    private static Sample firstToken(HttpClient client, Server server, String image)
            throws IOException, InterruptedException {
        List<Map<String, ?>> content =
                List.of(
                        Map.of("type", "image_url", "image_url", Map.of("url", image)),
                        Map.of("type", "text", "text", "What is in this image?"));
        List<Map<String, ?>> messages = List.of(Map.of("role", "user", "content", content));
        String body =
                Json.write(Map.of("model", server.model(), "messages", messages, "max_tokens", 1));
        long startNanos = System.nanoTime();
        String response = server.post(client, "/v1/chat/completions", body);
        double seconds = (System.nanoTime() - startNanos) / 1e9;
        Matcher tokens = PROMPT_TOKENS.matcher(response);
        if (!tokens.find()) {
            throw new BenchException(server.url() + " reported no usage: " + response);
        }
        return new Sample(Integer.parseInt(tokens.group(1)), seconds);
    }
}
