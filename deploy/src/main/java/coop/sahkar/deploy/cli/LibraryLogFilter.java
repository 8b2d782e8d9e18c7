package coop.sahkar.deploy.cli;

import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.filter.Filter;
import ch.qos.logback.core.spi.FilterReply;

/**
 * Keeps what libraries say of themselves from operators, who can do nothing about it: log files
 * have it, and {@code -vv} shows it.
 */
final class LibraryLogFilter extends Filter<ILoggingEvent> {
    @Override
    public FilterReply decide(ILoggingEvent event) {
        boolean ours = event.getLoggerName().startsWith(Logging.OURS);
        return ours || Logging.stackTraces() ? FilterReply.NEUTRAL : FilterReply.DENY;
    }
}
