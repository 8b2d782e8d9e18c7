package coop.sahkar.deploy.cli.support;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.spi.LoggingEvent;
import ch.qos.logback.core.spi.FilterReply;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class MessageThrottleTest {
    private static final long MINUTE = Duration.ofMinutes(1).toMillis();

    private final MessageThrottle throttle = new MessageThrottle();

    @Test
    void aPersistentMessageIsRepeatedWithExponentialBackoff() {
        List<Long> reportedAt = new ArrayList<>();
        for (long minute = 0; minute <= 5 * 24 * 60; minute++) {
            if (throttle.tryReport("no majority", minute * MINUTE).isPresent()) {
                reportedAt.add(minute);
            }
        }
        assertThat(reportedAt)
                .containsExactly(
                        0L, 10L, 20L, 40L, 80L, 160L, 320L, 640L, 1280L, 2560L, 4000L, 5440L,
                        6880L);
    }

    @Test
    void returnsHowLongTheMessageHasPersisted() {
        assertThat(throttle.tryReport("no majority", 5)).contains(Duration.ZERO);
        assertThat(throttle.tryReport("no majority", 9 * MINUTE)).isEmpty();
        assertThat(throttle.tryReport("no majority", 5 + 10 * MINUTE))
                .contains(Duration.ofMinutes(10));
    }

    @Test
    void aNewOrRecurringMessageIsReportedImmediately() {
        assertThat(throttle.tryReport("no majority", 0)).isPresent();
        assertThat(throttle.tryReport("disk full", 1)).isPresent();
        assertThat(throttle.tryReport("no majority", 2)).isEmpty();
        assertThat(throttle.tryReport("no majority", 2 + 10 * MINUTE)).contains(Duration.ZERO);
    }

    @Test
    void warningsThatComeEverySecondAreShownOnce() {
        RepeatedWarningFilter filter = new RepeatedWarningFilter();
        assertThat(shown(filter, Level.WARN, "tried again")).isTrue();
        assertThat(shown(filter, Level.WARN, "tried again")).isFalse();
        assertThat(shown(filter, Level.WARN, "something else")).isTrue();
        assertThat(shown(filter, Level.INFO, "c1 leads")).isTrue();
        assertThat(shown(filter, Level.INFO, "c1 leads")).isTrue();
    }

    private static boolean shown(RepeatedWarningFilter filter, Level level, String message) {
        LoggingEvent event =
                new LoggingEvent(
                        "",
                        new LoggerContext().getLogger(Logging.SAHKAR_LOGGER),
                        level,
                        message,
                        null,
                        null);
        return filter.decide(event) != FilterReply.DENY;
    }
}
