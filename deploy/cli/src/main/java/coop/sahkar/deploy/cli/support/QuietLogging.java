package coop.sahkar.deploy.cli.support;

import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.encoder.PatternLayoutEncoder;
import ch.qos.logback.classic.spi.Configurator;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.ConsoleAppender;
import ch.qos.logback.core.spi.ContextAwareBase;
import org.slf4j.Logger;

/**
 * Configures Logback to log to stderr at the level set in {@link Logging}. Logback finds it through
 * the service loader.
 */
public final class QuietLogging extends ContextAwareBase implements Configurator {
    static final String CONSOLE = "stderr";

    @Override
    public ExecutionStatus configure(LoggerContext context) {
        PatternLayoutEncoder encoder = new PatternLayoutEncoder();
        encoder.setContext(context);
        encoder.setPattern("%-5level %logger{0}: %msg%n%nopex");
        encoder.start();
        ConsoleAppender<ILoggingEvent> console = new ConsoleAppender<>();
        console.setContext(context);
        console.setName(CONSOLE);
        console.setTarget("System.err");
        console.setEncoder(encoder);
        LibraryLogFilter libraryFilter = new LibraryLogFilter();
        libraryFilter.start();
        console.addFilter(libraryFilter);
        console.addFilter(newRepeatFilter(context));
        console.start();
        ch.qos.logback.classic.Logger root = context.getLogger(Logger.ROOT_LOGGER_NAME);
        root.addAppender(console);
        Logging.onLogbackStart(context);
        return ExecutionStatus.DO_NOT_INVOKE_NEXT_IF_ANY;
    }

    /** Creates a filter for repeated warnings; each appender needs its own instance. */
    static RepeatedWarningFilter newRepeatFilter(LoggerContext context) {
        RepeatedWarningFilter filter = new RepeatedWarningFilter();
        filter.setContext(context);
        filter.start();
        return filter;
    }
}
