package coop.sahkar.deploy.lab.speed;

import coop.sahkar.deploy.cli.support.Json;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.common.Medians;
import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Compares the embedding throughput of a pool and llama-server, which take turns. */
public final class EmbeddingBench {
    private static final List<Workload> WORKLOADS =
            List.of(new Workload(128, 12), new Workload(16, 200));

    /** Rounds that are not measured, in which the pool's JIT compilers do most of their work. */
    private static final int WARM_UP_ROUNDS = 10;

    /** One request, with texts of this many words each. */
    private record Workload(int texts, int words) {}

    /** A server with OpenAI's API; the key may be empty. */
    public record Server(String url, String key, String model) {
        /** Sends JSON, and returns the body of a successful response. */
        String post(HttpClient client, String path, String body)
                throws IOException, InterruptedException {
            HttpRequest.Builder request =
                    HttpRequest.newBuilder(URI.create(url + path))
                            .header("content-type", "application/json")
                            .POST(HttpRequest.BodyPublishers.ofString(body));
            if (!key.isEmpty()) {
                request.header("authorization", "Bearer " + key);
            }
            HttpResponse<String> response =
                    client.send(request.build(), HttpResponse.BodyHandlers.ofString());
            if (response.statusCode() != HttpURLConnection.HTTP_OK) {
                throw new BenchException(url + path + " failed: " + response.body());
            }
            return response.body();
        }
    }

    /**
     * The medians of one workload. The component names are JSON keys.
     *
     * @param pool texts per second
     * @param llamaServer texts per second
     * @param ratio the median of the rounds' ratios
     */
    public record Result(double pool, double llamaServer, double ratio) {}

    private final HttpClient client;
    private final Random random = new Random(1);

    private EmbeddingBench(HttpClient client) {
        this.client = client;
    }

    /** Runs the benchmark, and returns the results by workload. */
    public static Map<String, Result> run(
            Server pool, Server llamaServer, int rounds, Consumer<String> progress)
            throws IOException, InterruptedException {
        Map<String, Result> results = new LinkedHashMap<>();
        try (HttpClient client =
                HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build()) {
            EmbeddingBench bench = new EmbeddingBench(client);
            progress.accept("warming up");
            for (int round = 0; round < WARM_UP_ROUNDS; round++) {
                var _ = bench.textsPerSecond(pool, bench.texts(WORKLOADS.getFirst()));
            }
            var _ = bench.textsPerSecond(llamaServer, bench.texts(WORKLOADS.getFirst()));
            for (Workload workload : WORKLOADS) {
                String name = "%d texts of %d words".formatted(workload.texts, workload.words);
                progress.accept("embedding " + name);
                results.put(name, bench.measure(pool, llamaServer, workload, rounds));
            }
        }
        return results;
    }

    private Result measure(Server pool, Server llamaServer, Workload workload, int rounds)
            throws IOException, InterruptedException {
        List<Double> ours = new ArrayList<>();
        List<Double> theirs = new ArrayList<>();
        List<Double> ratios = new ArrayList<>();
        for (int round = 0; round < rounds; round++) {
            List<String> texts = texts(workload);
            ours.add(textsPerSecond(pool, texts));
            theirs.add(textsPerSecond(llamaServer, texts));
            ratios.add(ours.getLast() / theirs.getLast());
        }
        return new Result(Medians.of(ours), Medians.of(theirs), Medians.of(ratios));
    }

    private List<String> texts(Workload workload) {
        return Stream.generate(() ->
                        random.ints(workload.words, 0, HttpServerBench.PLACES.size())
                                .mapToObj(HttpServerBench.PLACES::get)
                                .collect(Collectors.joining(" ")))
                .limit(workload.texts)
                .toList();
    }

    /** Asks for base64, as OpenAI's SDKs do. */
    private double textsPerSecond(Server server, List<String> texts)
            throws IOException, InterruptedException {
        String body =
                Json.write(
                        Json.object(
                                "model",
                                server.model,
                                "input",
                                texts,
                                "encoding_format",
                                "base64"));
        long startNanos = System.nanoTime();
        var _ = server.post(client, "/v1/embeddings", body);
        return texts.size() * 1e9 / (System.nanoTime() - startNanos);
    }
}
