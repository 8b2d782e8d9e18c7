package coop.sahkar.deploy.lab.speed;

import coop.sahkar.deploy.lab.common.BenchException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * Streams and times chat completions, by default greedy ones, from an OpenAI-compatible server.
 * Unlike the client library, it sends any request field, such as {@code ignore_eos}. Thread-safe.
 */
final class ChatStreamClient implements AutoCloseable {
    private static final JsonMapper JSON = JsonMapper.builder().build();
    private static final Duration HEADERS_TIMEOUT = Duration.ofMinutes(10);
    private static final String DATA = "data: ";
    private static final int HTTP_OK = 200;

    /** In HTTP/1.1, closing a response closes its connection, as an interrupted agent does. */
    private final HttpClient http =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

    private final URI uri;

    /** A chat message. The component names are JSON keys. */
    record Message(String role, String content) {}

    /**
     * The outcome of one request.
     *
     * @param error the server's error response or error event; empty if the request was served
     * @param firstTokenSeconds the time until the first text, or until the end if there was none
     * @param tokensPerSecond the speed after the first token; 0 if all text came in one event
     * @param computedTokens the prompt tokens that did not come from a cache
     */
    record Reply(
            String error,
            String text,
            double firstTokenSeconds,
            double tokensPerSecond,
            int computedTokens) {
        boolean isServed() {
            return error.isEmpty();
        }
    }

    ChatStreamClient(String baseUrl) {
        this.uri = URI.create(baseUrl + "/v1/chat/completions");
    }

    /**
     * Sends a request and reads its stream.
     *
     * @param options further request fields
     * @param maxChunks the client disconnects after this many events with text
     * @throws BenchException if the connection fails
     */
    Reply send(String key, List<Message> messages, Map<String, Object> options, int maxChunks)
            throws InterruptedException {
        Map<String, Object> body = new LinkedHashMap<>(options);
        body.put("messages", messages);
        body.putIfAbsent("temperature", 0);
        body.put("stream", true);
        body.put("stream_options", Map.of("include_usage", true));
        HttpRequest request =
                HttpRequest.newBuilder(uri)
                        .timeout(HEADERS_TIMEOUT)
                        .header("content-type", "application/json")
                        .header("authorization", "Bearer " + key)
                        .POST(HttpRequest.BodyPublishers.ofString(JSON.writeValueAsString(body)))
                        .build();
        ReplyBuilder reply = new ReplyBuilder();
        try {
            HttpResponse<Stream<String>> response =
                    http.send(request, HttpResponse.BodyHandlers.ofLines());
            try (Stream<String> lines = response.body()) {
                if (response.statusCode() != HTTP_OK) {
                    reply.error = response.statusCode() + " " + String.join("", lines.toList());
                    return reply.build();
                }
                Iterator<String> events = lines.iterator();
                while (reply.chunks < maxChunks && events.hasNext()) {
                    reply.add(events.next());
                }
                return reply.build();
            }
        } catch (IOException | UncheckedIOException e) {
            throw new BenchException("A request to %s failed: %s.".formatted(uri, e), e);
        }
    }

    /** Collects the events of one stream; its clock starts when it is created. */
    private static final class ReplyBuilder {
        private final long startNanos = System.nanoTime();
        private final StringBuilder text = new StringBuilder();
        private String error = "";
        private int chunks;
        private long firstChunkNanos;
        private long lastChunkNanos;
        private int completionTokens;
        private int computedTokens;

        void add(String line) {
            if (!line.startsWith(DATA + "{")) {
                return;
            }
            JsonNode event = JSON.readTree(line.substring(DATA.length()));
            if (event.hasNonNull("error")) {
                error = event.get("error").toString();
            }
            if (event.hasNonNull("usage")) {
                completionTokens = event.at("/usage/completion_tokens").asInt(0);
                computedTokens =
                        event.at("/usage/prompt_tokens").asInt(0)
                                - event.at("/usage/prompt_tokens_details/cached_tokens").asInt(0);
            }
            JsonNode content = event.at("/choices/0/delta/content");
            if (content.isString() && !content.asString().isEmpty()) {
                text.append(content.asString());
                lastChunkNanos = System.nanoTime();
                firstChunkNanos = chunks == 0 ? lastChunkNanos : firstChunkNanos;
                chunks++;
            }
        }

        Reply build() {
            long waitNanos = (chunks == 0 ? System.nanoTime() : firstChunkNanos) - startNanos;
            long decodeNanos = lastChunkNanos - firstChunkNanos;
            double speed =
                    decodeNanos > 0 ? Math.max(0, completionTokens - 1) * 1e9 / decodeNanos : 0;
            return new Reply(error, text.toString(), waitNanos / 1e9, speed, computedTokens);
        }
    }

    @Override
    public void close() {
        http.shutdownNow();
    }
}
