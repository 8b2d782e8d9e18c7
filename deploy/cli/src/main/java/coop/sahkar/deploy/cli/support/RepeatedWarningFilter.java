package coop.sahkar.deploy.cli.support;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.classic.spi.IThrowableProxy;
import ch.qos.logback.core.filter.Filter;
import ch.qos.logback.core.spi.FilterReply;
import java.util.concurrent.TimeUnit;

/**
 * Throttles repeated warnings, such as those from a retry loop, with a {@link MessageThrottle};
 * {@code -vv} shows all of them.
 */
final class RepeatedWarningFilter extends Filter<ILoggingEvent> {
    private final MessageThrottle throttle = new MessageThrottle();

    @Override
    public FilterReply decide(ILoggingEvent event) {
        if (!event.getLevel().isGreaterOrEqual(Level.WARN) || Logging.showsStackTraces()) {
            return FilterReply.NEUTRAL;
        }
        IThrowableProxy thrown = event.getThrowableProxy();
        String key =
                thrown == null
                        ? event.getFormattedMessage()
                        : "%s %s %s"
                                .formatted(
                                        event.getFormattedMessage(),
                                        thrown.getClassName(),
                                        thrown.getMessage());
        long now = TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
        return throttle.tryReport(key, now).isPresent() ? FilterReply.NEUTRAL : FilterReply.DENY;
    }
}
