package coop.sahkar.deploy.lab.faults;

import io.grpc.Status;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Supplier;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * Reads tier settings from {@code /v1/policy}, which serves the coordinator's local, possibly stale
 * state.
 */
final class LocalPolicyReader implements Supplier<Map<String, String>> {
    private static final Duration TIMEOUT = Duration.ofSeconds(10);
    private static final HttpClient HTTP = HttpClient.newBuilder().connectTimeout(TIMEOUT).build();
    private static final JsonMapper JSON = JsonMapper.builder().build();

    private final HttpRequest request;

    /**
     * Creates a reader.
     *
     * @param gateway the coordinator's address as {@code host:port}
     */
    LocalPolicyReader(String gateway) {
        this.request =
                HttpRequest.newBuilder(URI.create("http://" + gateway + "/v1/policy"))
                        .timeout(TIMEOUT)
                        .build();
    }

    @Override
    public Map<String, String> get() {
        Map<String, String> settings = new TreeMap<>();
        for (Map.Entry<String, JsonNode> tier : fetchPolicy().get("tiers").properties()) {
            JsonNode limit = tier.getValue().get("tokens_per_day");
            if (!limit.isNull()) {
                settings.put("tiers.%s.tokens_per_day".formatted(tier.getKey()), limit.asString());
            }
        }
        return settings;
    }

    private JsonNode fetchPolicy() {
        try {
            return JSON.readTree(HTTP.send(request, HttpResponse.BodyHandlers.ofString()).body());
        } catch (IOException e) {
            throw Status.UNAVAILABLE.withCause(e).asRuntimeException();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw Status.CANCELLED.withCause(e).asRuntimeException();
        }
    }
}
