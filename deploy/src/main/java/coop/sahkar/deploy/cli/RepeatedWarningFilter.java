package coop.sahkar.deploy.cli;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.classic.spi.IThrowableProxy;
import ch.qos.logback.core.filter.Filter;
import ch.qos.logback.core.spi.FilterReply;
import java.util.concurrent.TimeUnit;

/**
 * Lets a warning that comes again and again, such as of what is tried every second, through as
 * {@link MessageThrottle} says; {@code -vv} shows them all.
 */
final class RepeatedWarningFilter extends Filter<ILoggingEvent> {
    private final MessageThrottle seldom = new MessageThrottle();

    @Override
    public FilterReply decide(ILoggingEvent event) {
        if (!event.getLevel().isGreaterOrEqual(Level.WARN) || Logging.stackTraces()) {
            return FilterReply.NEUTRAL;
        }
        IThrowableProxy thrown = event.getThrowableProxy();
        String whole =
                thrown == null
                        ? event.getFormattedMessage()
                        : "%s %s %s"
                                .formatted(
                                        event.getFormattedMessage(),
                                        thrown.getClassName(),
                                        thrown.getMessage());
        long now = TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
        return seldom.say(whole, now).isPresent() ? FilterReply.NEUTRAL : FilterReply.DENY;
    }
}
