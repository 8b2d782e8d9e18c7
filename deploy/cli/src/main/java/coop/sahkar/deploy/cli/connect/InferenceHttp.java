package coop.sahkar.deploy.cli.connect;

import static coop.sahkar.governance.reply.ReplyJson.MAPPER;

import coop.sahkar.base.http.WebClient;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.proto.v1.CoordinatorStatus;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.http.HttpHeaders;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.apache.commons.io.IOUtils;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Sends many inference requests to a pool's HTTP API, over connections that stay open. Such a
 * request may be repeated, so any failure of a connection moves on to the next coordinator.
 * Thread-safe.
 */
public final class InferenceHttp implements AutoCloseable {
    /** A coordinator sends whitespace well within this, however long a request waits. */
    private static final Duration MAX_SILENCE = Duration.ofMinutes(2);

    /** Room for the largest batch of embeddings. */
    private static final int MAX_RESPONSE_BYTES = 256 << 20;

    private static final JsonNode TOO_LARGE =
            MAPPER.valueToTree(
                    Map.of(
                            "error",
                            Map.of(
                                    "message",
                                    "The response is too large; divide the row's inputs among several rows.")));

    private static final int READ_BYTES = 16 << 10;

    private final PoolHttp http;
    private final WebClient web;
    private final List<String> addresses;
    private final AtomicInteger current = new AtomicInteger();

    /** A pool's response, whose body is a JSON object. */
    public record Reply(int status, HttpHeaders headers, JsonNode body) {
        /** The API's error code; empty if there is none. */
        public String errorCode() {
            return body.at("/error/code").asString("");
        }
    }

    private InferenceHttp(PoolHttp http, List<String> addresses) {
        this.http = http;
        this.web = http.newClient();
        this.addresses = addresses;
    }

    /**
     * Asks a pool for its other coordinators.
     *
     * @param key empty for the saved one
     * @throws CommandFailure if no coordinator responds
     */
    public static InferenceHttp connect(PoolOptions pool, String key) {
        List<String> given = pool.addresses().stream().map(CoordinatorAddress::toString).toList();
        boolean local = given.stream().anyMatch(InferenceHttp::isLoopback);
        Stream<String> others =
                new MemberAccess(pool, key)
                        .status().getCoordinatorsList().stream()
                                .map(CoordinatorStatus::getGateway)
                                .filter(address ->
                                        !address.isEmpty() && (local || !isLoopback(address)));
        String sent = pool.keyOrSaved(key);
        return new InferenceHttp(
                pool.http(_ -> sent), Stream.concat(given.stream(), others).distinct().toList());
    }

    private static boolean isLoopback(String address) {
        CoordinatorAddress parsed = CoordinatorAddress.parse(address);
        return new Endpoint(parsed.host(), parsed.port()).isLoopback();
    }

    /** Sends a request once. */
    public Reply post(String path, byte[] json) throws IOException, InterruptedException {
        int index = current.get();
        String address = addresses.get(index);
        try {
            HttpRequest request =
                    http.request(web, address, path)
                            .timeout(MAX_SILENCE)
                            .POST(BodyPublishers.ofByteArray(json))
                            .build();
            return read(http.sendToAnyServer(web, address, request));
        } catch (IOException e) {
            current.compareAndSet(index, (index + 1) % addresses.size());
            throw new IOException("The coordinator at %s does not respond.".formatted(address), e);
        }
    }

    /** An error that comes after status 200 lacks its last byte, and its connection is aborted. */
    private static Reply read(HttpResponse<InputStream> response) throws IOException {
        ByteArrayOutputStream body = new ByteArrayOutputStream();
        try (InputStream in = response.body()) {
            return copy(in, body)
                    ? new Reply(response.statusCode(), response.headers(), parse(body))
                    : new Reply(413, response.headers(), TOO_LARGE);
        } catch (IOException broken) {
            body.write('}');
            JsonNode late = parse(body);
            int status =
                    switch (late.at("/error/type").asString("")) {
                        case "" -> throw broken;
                        case "invalid_request_error" -> 400;
                        case "rate_limit_error" -> 429;
                        default -> 503;
                    };
            return new Reply(status, response.headers(), late);
        }
    }

    /** False if the body exceeds the limit. */
    private static boolean copy(InputStream in, ByteArrayOutputStream body) throws IOException {
        byte[] buffer = new byte[READ_BYTES];
        while (body.size() <= MAX_RESPONSE_BYTES) {
            CompletableFuture<Boolean> arrived =
                    new CompletableFuture<Boolean>()
                            .completeOnTimeout(false, MAX_SILENCE.toSeconds(), TimeUnit.SECONDS);
            var _ =
                    arrived.thenAccept(inTime -> {
                        if (!inTime) {
                            IOUtils.closeQuietly(in);
                        }
                    });
            try {
                int count = in.read(buffer);
                if (count < 0) {
                    return true;
                }
                body.write(buffer, 0, count);
            } finally {
                arrived.complete(true);
            }
        }
        return false;
    }

    private static JsonNode parse(ByteArrayOutputStream body) throws IOException {
        try {
            return MAPPER.readValue(body.toByteArray(), ObjectNode.class);
        } catch (JacksonException e) {
            throw new IOException("the response is not a JSON object", e);
        }
    }

    @Override
    public void close() {
        web.close();
    }
}
