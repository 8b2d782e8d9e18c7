package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;

/**
 * Limits on time, which hold on a machine that does nothing else. The campaign, which runs on such
 * a one, fails where they are passed; other runs only tell.
 */
final class TimeLimit {
    private TimeLimit() {}

    static void check(String what, Duration took, Duration most) {
        if (Boolean.getBoolean("sahkar.campaign")) {
            assertThat(took).as(what).isLessThan(most);
        } else if (took.compareTo(most) > 0) {
            System.out.printf(
                    "%s: %d ms; the limit on an idle machine is %d ms%n",
                    what, took.toMillis(), most.toMillis());
        }
    }
}
