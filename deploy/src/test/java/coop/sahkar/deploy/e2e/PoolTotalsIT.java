package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Totals, events and labels outlast a restart, and are the same at every coordinator. */
@SystemStage
class PoolTotalsIT {
    private static final ObjectMapper JSON = new ObjectMapper();

    /** Far from midnight, when the daily counts start again. */
    private static final Instant NOON = Instant.parse("2027-01-02T12:00:00Z");

    @Test
    void everyCoordinatorShowsThePoolsHistoryAfterARestart(@TempDir Path scratch) throws Exception {
        try (InProcessPool pool = InProcessPool.start(scratch, NOON, FreePort.pick())) {
            pool.serve(1);
            String key = pool.createKey("asha");
            await().until(() -> !get(pool.address(), "/v1/pool").path("events").isEmpty());
            JsonNode joined = get(pool.address(), "/v1/pool").path("events").path(0);
            assertThat(joined.at("/machines/0").asText()).matches("[0-9a-f]{8}");
            long tokens = chat(pool, pool.address(), key);
            await().until(() -> tokensToday(pool, key) > 0);
            long tokensToday = tokensToday(pool, key);

            pool.restartCoordinator();
            assertHistory(pool.address(), 1, tokens, joined);
            assertThat(tokensToday(pool, key)).isEqualTo(tokensToday);

            pool.addCoordinator("second");
            pool.addCoordinator("third");
            await().until(() ->
                    pool.coordinators().stream()
                            .allMatch(coordinator -> coordinator.models().getFirst().getReady()));
            for (String gateway : pool.gateways()) {
                tokens += chat(pool, gateway, key);
            }
            long total = tokens;
            for (String gateway : pool.gateways()) {
                await().untilAsserted(() -> assertHistory(gateway, 4, total, joined));
            }
        }
    }

    private static void assertHistory(String gateway, long requests, long tokens, JsonNode joined)
            throws Exception {
        JsonNode summary = get(gateway, "/v1/pool");
        for (String period : List.of("hour", "day")) {
            assertThat(sum(summary.path(period), 0)).as("requests").isEqualTo(requests);
            assertThat(sum(summary.path(period), 1)).as("tokens").isEqualTo(tokens);
        }
        assertThat(summary.path("events")).contains(joined);
        assertThat(get(gateway, "/status").toString()).contains(joined.at("/machines/0").asText());
    }

    private static long sum(JsonNode buckets, int column) {
        return IntStream.range(0, buckets.size())
                .mapToLong(i -> buckets.path(i).path(column).asLong())
                .sum();
    }

    /** Returns the number of completion tokens. */
    private static long chat(Pool pool, String gateway, String key) throws Exception {
        return parse(new Http(gateway).chat(pool.model(), key))
                .at("/usage/completion_tokens")
                .asLong();
    }

    private static long tokensToday(Pool pool, String key) throws Exception {
        HttpRequest request =
                HttpRequest.newBuilder(URI.create("http://" + pool.address() + "/v1/usage"))
                        .version(HttpClient.Version.HTTP_1_1)
                        .header("authorization", "Bearer " + key)
                        .timeout(TestDefaults.HANG)
                        .build();
        try (HttpClient client = HttpClient.newHttpClient()) {
            return parse(client.send(request, HttpResponse.BodyHandlers.ofString()))
                    .at("/data/0/tokens_today")
                    .asLong();
        }
    }

    private static JsonNode get(String gateway, String path) throws Exception {
        return parse(new Http(gateway).get(path));
    }

    private static JsonNode parse(HttpResponse<String> response) throws Exception {
        assertThat(response.statusCode()).as(response.body()).isEqualTo(200);
        return JSON.readTree(response.body());
    }
}
