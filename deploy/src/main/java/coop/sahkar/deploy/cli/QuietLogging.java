package coop.sahkar.deploy.cli;

import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.encoder.PatternLayoutEncoder;
import ch.qos.logback.classic.spi.Configurator;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.ConsoleAppender;
import ch.qos.logback.core.spi.ContextAwareBase;
import org.slf4j.Logger;

/**
 * What Logback does: as much as {@link Logging} was told, on stderr. Found by Logback as a service.
 */
public final class QuietLogging extends ContextAwareBase implements Configurator {
    static final String CONSOLE = "stderr";

    @Override
    public ExecutionStatus configure(LoggerContext context) {
        PatternLayoutEncoder lines = new PatternLayoutEncoder();
        lines.setContext(context);
        lines.setPattern("%-5level %logger{0}: %msg%n%nopex");
        lines.start();
        ConsoleAppender<ILoggingEvent> console = new ConsoleAppender<>();
        console.setContext(context);
        console.setName(CONSOLE);
        console.setTarget("System.err");
        console.setEncoder(lines);
        LibraryLogFilter ours = new LibraryLogFilter();
        ours.start();
        console.addFilter(ours);
        console.addFilter(seldom(context));
        console.start();
        ch.qos.logback.classic.Logger root = context.getLogger(Logger.ROOT_LOGGER_NAME);
        root.addAppender(console);
        Logging.begin(context);
        return ExecutionStatus.DO_NOT_INVOKE_NEXT_IF_ANY;
    }

    /** For each place that lines go to, one of its own. */
    static RepeatedWarningFilter seldom(LoggerContext context) {
        RepeatedWarningFilter filter = new RepeatedWarningFilter();
        filter.setContext(context);
        filter.start();
        return filter;
    }
}
