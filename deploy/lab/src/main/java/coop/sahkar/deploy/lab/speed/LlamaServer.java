package coop.sahkar.deploy.lab.speed;

import coop.sahkar.deploy.lab.common.BenchException;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** A local llama-server process that runs the whole model. */
public final class LlamaServer implements AutoCloseable {
    private static final int HTTP_OK = 200;

    private final LocalServer server;

    private LlamaServer(LocalServer server) {
        this.server = server;
    }

    /**
     * The launch options.
     *
     * @param program the llama-server executable
     * @param threads the number of compute threads
     * @param slots the number of concurrent requests
     * @param kvCells the size of the KV cache of all slots together
     * @param extraArguments additional arguments
     */
    public record Setup(
            Path program, int threads, int slots, int kvCells, List<String> extraArguments) {
        public Setup {
            extraArguments = List.copyOf(extraArguments);
        }

        private List<String> arguments(Path model) {
            List<String> all =
                    new ArrayList<>(
                            List.of(
                                    "--model",
                                    model.toString(),
                                    "--threads",
                                    String.valueOf(threads),
                                    "--parallel",
                                    String.valueOf(slots),
                                    "--ctx-size",
                                    String.valueOf(kvCells)));
            all.addAll(extraArguments);
            return all;
        }
    }

    /**
     * Starts the server and waits until it has loaded the model.
     *
     * @throws BenchException if it does not become ready
     */
    public static LlamaServer start(Setup setup, Path model) throws InterruptedException {
        try {
            LlamaServer started =
                    new LlamaServer(LocalServer.start(setup.program, setup.arguments(model)));
            if (started.awaitReady()) {
                return started;
            }
            started.close();
            throw new BenchException(setup.program + " does not serve " + model + ".");
        } catch (IOException e) {
            throw new BenchException(
                    setup.program + " cannot be started: " + e.getMessage() + ".", e);
        }
    }

    private boolean awaitReady() throws InterruptedException {
        HttpRequest health = HttpRequest.newBuilder(URI.create(url() + "/health")).build();
        try (HttpClient client = HttpClient.newHttpClient()) {
            return server.await(() -> isHealthy(client, health));
        }
    }

    private static boolean isHealthy(HttpClient client, HttpRequest health) {
        try {
            return client.send(health, HttpResponse.BodyHandlers.discarding()).statusCode()
                    == HTTP_OK;
        } catch (IOException _) {
            return false; // not listening yet
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    long pid() {
        return server.pid();
    }

    /** The base URL. */
    public String url() {
        return "http://" + server.address();
    }

    @Override
    public void close() {
        server.close();
    }
}
