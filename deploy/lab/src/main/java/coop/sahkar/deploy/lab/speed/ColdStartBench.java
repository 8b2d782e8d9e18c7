package coop.sahkar.deploy.lab.speed;

import coop.sahkar.deploy.cli.support.Json;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.common.Medians;
import coop.sahkar.deploy.server.demo.DemoPool;
import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/**
 * Times the first token of a model that is on disk but not in memory, in a pool and in
 * llama-server.
 */
public final class ColdStartBench {
    private static final long UNLOAD_TIMEOUT_SECONDS = 120;
    private static final long POLL_MILLIS = 100;

    /** The medians, in seconds. The component names are JSON keys. */
    public record Result(double pool, double llamaServer) {}

    private ColdStartBench() {}

    /** Lets the two take turns. llama-server's time includes the start of its process. */
    public static Result run(
            DemoPool pool,
            LlamaServer.Setup peer,
            Path model,
            int rounds,
            Consumer<String> progress)
            throws IOException, InterruptedException {
        List<Double> ours = new ArrayList<>();
        List<Double> theirs = new ArrayList<>();
        for (int round = 1; round <= rounds; round++) {
            progress.accept("round %d of %d".formatted(round, rounds));
            unload(pool);
            long startNanos = System.nanoTime();
            try (LlamaServer server = LlamaServer.start(peer, model)) {
                generateOneToken(server.url(), pool.modelId());
                theirs.add((System.nanoTime() - startNanos) / 1e9);
            }
            startNanos = System.nanoTime();
            generateOneToken(pool.url(), pool.modelId());
            ours.add((System.nanoTime() - startNanos) / 1e9);
        }
        return new Result(Medians.of(ours), Medians.of(theirs));
    }

    private static void unload(DemoPool pool) throws IOException, InterruptedException {
        post(pool.url() + "/api/generate", Json.object("model", pool.modelId(), "keep_alive", 0));
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(UNLOAD_TIMEOUT_SECONDS);
        while (pool.workers().stream().anyMatch(worker -> worker.getShardsCount() > 0)) {
            if (System.nanoTime() - deadline > 0) {
                throw new BenchException("The pool has not unloaded the model.");
            }
            Thread.sleep(POLL_MILLIS);
        }
    }

    private static void generateOneToken(String url, String model)
            throws IOException, InterruptedException {
        post(
                url + "/v1/completions",
                Json.object("model", model, "prompt", "Hello", "max_tokens", 1));
    }

    private static void post(String url, Object body) throws IOException, InterruptedException {
        HttpRequest request =
                HttpRequest.newBuilder(URI.create(url))
                        .header("content-type", "application/json")
                        .POST(HttpRequest.BodyPublishers.ofString(Json.write(body)))
                        .build();
        try (HttpClient client =
                HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build()) {
            HttpResponse<String> response =
                    client.send(request, HttpResponse.BodyHandlers.ofString());
            if (response.statusCode() != HttpURLConnection.HTTP_OK) {
                throw new BenchException(url + " failed: " + response.body());
            }
        }
    }
}
