package coop.sahkar.deploy.e2e;

import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Whether the gateway notices readers that hang up. */
final class HungUp {
    private static final Pattern ABANDONED =
            Pattern.compile("sahkar_generations_ended_total\\{outcome=\"abandoned\"} ([0-9.]+)");

    private HungUp() {}

    /**
     * Hangs up until it is noticed: the tiny model may come to its end before the reader does.
     *
     * @param hangUp asks for a long answer and leaves it. OkHttp reads on for a tenth of a second
     *     before it hangs up, so a short one never is.
     */
    static void isNoticed(Pool pool, ClientCase.Check hangUp) throws Exception {
        Http http = new Http(pool.address());
        double before = count(http);
        await("an abandoned generation")
                .until(() -> {
                    hangUp.run();
                    return count(http) > before;
                });
        await("idle workers").until(pool::idle);
    }

    private static double count(Http http) throws IOException, InterruptedException {
        Matcher found = ABANDONED.matcher(http.get("/metrics").body());
        return found.find() ? Double.parseDouble(found.group(1)) : 0;
    }
}
