package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;

/**
 * Time limits that only hold on an idle machine. Exceeding one fails the test in the {@code
 * campaign} profile, which runs on such a machine; other runs only print it.
 */
final class TimeLimit {
    private TimeLimit() {}

    static void check(String what, Duration took, Duration limit) {
        if (Boolean.getBoolean("sahkar.campaign")) {
            assertThat(took).as(what).isLessThan(limit);
        } else if (took.compareTo(limit) > 0) {
            System.out.printf(
                    "%s: %d ms; the limit on an idle machine is %d ms%n",
                    what, took.toMillis(), limit.toMillis());
        }
    }
}
