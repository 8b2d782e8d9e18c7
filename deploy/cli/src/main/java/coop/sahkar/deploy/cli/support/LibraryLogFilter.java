package coop.sahkar.deploy.cli.support;

import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.filter.Filter;
import ch.qos.logback.core.spi.FilterReply;

/**
 * Hides third-party log messages from the console, because operators cannot act on them. Log files
 * contain them, and {@code -vv} shows them.
 */
final class LibraryLogFilter extends Filter<ILoggingEvent> {
    @Override
    public FilterReply decide(ILoggingEvent event) {
        boolean fromSahkar = event.getLoggerName().startsWith(Logging.SAHKAR_LOGGER);
        return fromSahkar || Logging.showsStackTraces() ? FilterReply.NEUTRAL : FilterReply.DENY;
    }
}
