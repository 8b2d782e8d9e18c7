package coop.sahkar.deploy.lab.crowd;

import com.google.common.base.Ascii;
import com.google.common.collect.ConcurrentHashMultiset;
import com.google.common.collect.Multiset;
import coop.sahkar.deploy.cli.support.Json;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Members with default limits who call the HTTPS API, each coordinator in turn. */
final class Callers implements AutoCloseable {
    private static final Duration TIMEOUT = Duration.ofMinutes(2);
    private static final int MAX_ERROR_CHARS = 300;

    /** Each has one HTTP/2 connection to each coordinator. */
    private static final int CLIENTS = 4;

    private final List<String> coordinators;
    private final List<HttpClient> clients;
    private final ExecutorService executor =
            Executors.newSingleThreadExecutor(
                    Thread.ofPlatform().daemon().name("callers").factory());
    private final List<String> keys = new ArrayList<>();
    private final Multiset<String> failures = ConcurrentHashMultiset.create();
    private int sent;

    /** Not derived from {@link #sent}, which also counts guests' requests and would skip keys. */
    private int memberTurn;

    Callers(List<String> coordinators, Transport transport) throws GeneralSecurityException {
        SSLContext tls = SSLContext.getInstance("TLS");
        tls.init(
                null,
                new TrustManager[] {transport.trustManager(PeerRule.COORDINATOR).orElseThrow()},
                null);
        this.coordinators = coordinators;
        this.clients =
                Stream.generate(() ->
                                HttpClient.newBuilder()
                                        .sslContext(tls)
                                        .proxy(HttpClient.Builder.NO_PROXY)
                                        .executor(executor)
                                        .build())
                        .limit(CLIENTS)
                        .toList();
    }

    void addMember(String operatorKey) {
        keys.add(
                post("/v1/keys", operatorKey, Map.of("account", "member" + keys.size()))
                        .path("secret")
                        .asString());
    }

    /** Sends a request that must succeed to the first coordinator, and waits for it. */
    JsonNode post(String path, String key, Map<String, ?> body) {
        return json(
                request(0, path + "?reason=benchmark", key)
                        .POST(HttpRequest.BodyPublishers.ofString(Json.write(body))));
    }

    JsonNode read(String path, String key) {
        return json(request(0, path, key));
    }

    /** Sends a request whose failure is not counted. */
    CompletableFuture<HttpResponse<String>> attempt(String path, String key, Map<String, ?> body) {
        return send(
                request(++sent % coordinators.size(), path, key)
                        .POST(HttpRequest.BodyPublishers.ofString(Json.write(body))));
    }

    JsonNode status(int coordinator) {
        return json(request(coordinator, "/status", keys.getFirst()));
    }

    private JsonNode json(HttpRequest.Builder request) {
        HttpResponse<String> response = send(request).join();
        if (response.statusCode() / 100 != 2) {
            throw new BenchException(
                    "%s failed: %s".formatted(response.uri().getPath(), response.body()));
        }
        return JsonMapper.shared().readTree(response.body());
    }

    CompletableFuture<?> get(String path) {
        return check(next(path), "");
    }

    CompletableFuture<?> chat(String model, int tokens) {
        String body =
                Json.write(
                        Map.of(
                                "model",
                                model,
                                "max_tokens",
                                tokens,
                                "stream",
                                true,
                                "messages",
                                List.of(Map.of("role", "user", "content", "Question " + sent))));
        return check(
                next("/v1/chat/completions").POST(HttpRequest.BodyPublishers.ofString(body)),
                "\"length\"");
    }

    private HttpRequest.Builder next(String path) {
        sent++;
        return request(sent % coordinators.size(), path, keys.get(++memberTurn % keys.size()));
    }

    private HttpRequest.Builder request(int coordinator, String path, String key) {
        return HttpRequest.newBuilder(URI.create("https://" + coordinators.get(coordinator) + path))
                .header("authorization", "Bearer " + key)
                .header("content-type", "application/json");
    }

    private CompletableFuture<HttpResponse<String>> send(HttpRequest.Builder request) {
        return clients.get(sent % CLIENTS)
                .sendAsync(request.build(), HttpResponse.BodyHandlers.ofString())
                .orTimeout(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
    }

    private CompletableFuture<?> check(HttpRequest.Builder request, String expected) {
        return send(request)
                .thenAccept(response -> {
                    if (response.statusCode() != 200
                            || !response.body().contains(expected)
                            || response.body().contains(ImitatedHead.ALTERED)) {
                        fail(response.body());
                    }
                })
                .exceptionally(error -> {
                    fail(error.toString());
                    return null;
                });
    }

    /** Counts a failure by its last line, without the numbers and ids that differ each time. */
    private void fail(String text) {
        String line = text.strip().lines().reduce("", (_, last) -> last);
        failures.add(Ascii.truncate(line.replaceAll("\\w*\\d\\w*", "N"), MAX_ERROR_CHARS, "..."));
    }

    Multiset<String> failures() {
        return failures;
    }

    @Override
    public void close() {
        clients.forEach(HttpClient::shutdownNow);
        executor.shutdown();
    }
}
