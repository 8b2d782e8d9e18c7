package coop.sahkar.deploy.e2e;

import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Checks that the gateway detects clients that disconnect. */
final class ClientDisconnects {
    private static final Pattern ABANDONED =
            Pattern.compile("sahkar_generations_ended_total\\{outcome=\"abandoned\"} ([0-9.]+)");

    private ClientDisconnects() {}

    /**
     * Disconnects repeatedly until the gateway counts it, because the tiny model may finish first.
     *
     * @param disconnect requests a long completion and abandons it. OkHttp keeps reading for 100 ms
     *     before it disconnects, so a short completion is never abandoned.
     */
    static void assertDetected(Pool pool, ClientCase.Check disconnect) throws Exception {
        Http http = new Http(pool.address());
        double before = abandonedCount(http);
        await("an abandoned generation")
                .until(() -> {
                    disconnect.run();
                    return abandonedCount(http) > before;
                });
        await("idle workers").until(pool::idle);
    }

    private static double abandonedCount(Http http) throws IOException, InterruptedException {
        Matcher found = ABANDONED.matcher(http.get("/metrics").body());
        return found.find() ? Double.parseDouble(found.group(1)) : 0;
    }
}
