package coop.sahkar.coordinator.gateway;

import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Flow;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/** An HTTP/1.1 test client for a gateway. */
public final class Caller implements AutoCloseable {
    public static final ObjectMapper JSON = new ObjectMapper();

    /** Status, headers and body. */
    public record Reply(int status, HttpResponse<String> raw) {
        public JsonNode json() {
            return JSON.readTree(raw.body());
        }

        public String body() {
            return raw.body();
        }

        public String header(String name) {
            return raw.headers().firstValue(name).orElse("");
        }

        /** The payload of each {@code data:} frame. */
        public List<String> frames() {
            List<String> frames = new ArrayList<>();
            for (String frame : raw.body().split("\n\n", -1)) {
                if (frame.startsWith("data: ")) {
                    frames.add(frame.substring("data: ".length()));
                }
            }
            return frames;
        }
    }

    /** The lines of a response that have arrived so far. Closing it disconnects. */
    public record Streaming(List<String> lines, CompletableFuture<HttpResponse<Void>> response)
            implements AutoCloseable {
        public long count(String text) {
            return lines.stream().filter(line -> line.contains(text)).count();
        }

        /** Waits for the end of the response. */
        public List<String> allLines() {
            result(response);
            return lines;
        }

        @Override
        public void close() {
            response.cancel(true);
        }
    }

    private record LineCollector(List<String> lines) implements Flow.Subscriber<String> {
        @Override
        public void onSubscribe(Flow.Subscription subscription) {
            subscription.request(Long.MAX_VALUE);
        }

        @Override
        public void onNext(String line) {
            lines.add(line);
        }

        @Override
        public void onError(Throwable failure) {}

        @Override
        public void onComplete() {}
    }

    private final HttpClient http =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final String url;

    Caller(String url) {
        this.url = url;
    }

    public Reply get(String path) {
        return send(request(path).GET().build());
    }

    public Reply post(String path, String body) {
        return send(postRequest(path, body));
    }

    public Reply chat(String body) {
        return post("/v1/chat/completions", body);
    }

    CompletableFuture<Reply> chatAsync(String body) {
        return http.sendAsync(
                        postRequest("/v1/chat/completions", body),
                        HttpResponse.BodyHandlers.ofString())
                .thenApply(response -> new Reply(response.statusCode(), response));
    }

    public Streaming stream(HttpRequest request) {
        List<String> lines = new CopyOnWriteArrayList<>();
        return new Streaming(
                lines,
                http.sendAsync(
                        request,
                        HttpResponse.BodyHandlers.fromLineSubscriber(new LineCollector(lines))));
    }

    /** Waits for a response, with the global timeout. */
    public static <T> T result(CompletableFuture<T> future) {
        try {
            return future.get(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS);
        } catch (ExecutionException | TimeoutException failed) {
            throw new AssertionError(failed);
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            throw new AssertionError(interrupted);
        }
    }

    HttpRequest postRequest(String path, String body) {
        return request(path)
                .header("content-type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(body))
                .build();
    }

    public HttpRequest.Builder request(String path) {
        return HttpRequest.newBuilder(URI.create(url + path)).timeout(TestDefaults.HANG);
    }

    HttpClient http() {
        return http;
    }

    public Reply send(HttpRequest request) {
        try {
            HttpResponse<String> response =
                    http.send(request, HttpResponse.BodyHandlers.ofString());
            return new Reply(response.statusCode(), response);
        } catch (IOException failed) {
            throw new UncheckedIOException(failed);
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException(interrupted);
        }
    }

    @Override
    public void close() {
        http.shutdownNow();
    }

    /** Sends a JSON object, or no body if it is empty, with an API key. */
    public Reply send(String method, String path, String key, Map<String, Object> body) {
        return send(
                request(path)
                        .header("authorization", "Bearer " + key)
                        .header("content-type", "application/json")
                        .method(
                                method,
                                HttpRequest.BodyPublishers.ofString(
                                        body.isEmpty() ? "" : JSON.writeValueAsString(body)))
                        .build());
    }
}
