package coop.sahkar.deploy.cli.support;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.encoder.PatternLayoutEncoder;
import ch.qos.logback.classic.filter.ThresholdFilter;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.Appender;
import ch.qos.logback.core.rolling.RollingFileAppender;
import ch.qos.logback.core.rolling.RollingPolicyBase;
import ch.qos.logback.core.rolling.RolloverFailure;
import ch.qos.logback.core.rolling.SizeBasedTriggeringPolicy;
import ch.qos.logback.core.util.FileSize;
import coop.sahkar.base.Release;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Maps {@code -v} and {@code -vv} to log levels, and adds a log file for long-running commands. */
public final class Logging {
    static final String SAHKAR_LOGGER = "coop.sahkar";

    /**
     * Loggers with harmless warnings; the last warns about connections that arrive during server
     * shutdown.
     */
    private static final List<String> NOISY =
            List.of(
                    "org.apache.ratis",
                    "com.linecorp.armeria",
                    "io.grpc.netty.shaded.io.netty.channel.ChannelInitializer");

    private static final FileSize MAX_FILE_SIZE = FileSize.valueOf("10 MB");
    static final int MAX_OLD_FILES = 3;

    private static volatile int verbosity;

    /**
     * Null until the first logger is requested, so that commands without logging skip Logback's
     * startup.
     */
    private static volatile @Nullable LoggerContext logback;

    private Logging() {}

    /**
     * Sets the log levels.
     *
     * @param count the number of {@code -v} flags: 0 for WARN, 1 for INFO, 2 for DEBUG
     */
    public static void setVerbosity(int count) {
        verbosity = count;
        // Keep libraries that use java.util.logging (also on stderr) equally quiet.
        java.util.logging.Logger.getLogger("")
                .setLevel(
                        count > 1 ? java.util.logging.Level.INFO : java.util.logging.Level.SEVERE);
        LoggerContext context = logback;
        if (context != null) {
            setLevels(context, count);
        }
    }

    /** Applies the current verbosity when Logback initializes. */
    static void onLogbackStart(LoggerContext context) {
        logback = context;
        setLevels(context, verbosity);
    }

    private static void setLevels(LoggerContext context, int count) {
        context.getLogger(SAHKAR_LOGGER).setLevel(level(count));
        context.getLogger(Logger.ROOT_LOGGER_NAME).setLevel(count > 1 ? Level.INFO : Level.WARN);
        for (String noisy : NOISY) {
            context.getLogger(noisy).setLevel(count > 1 ? Level.INFO : Level.ERROR);
        }
    }

    public static boolean showsStackTraces() {
        return verbosity > 1;
    }

    /** Also logs to {@code folder/name.log}, with size-based rotation. */
    public static void addLogFile(Path folder, String name) {
        LoggerContext context = (LoggerContext) LoggerFactory.getILoggerFactory();
        Level consoleLevel = level(verbosity);
        Appender<ILoggingEvent> console =
                context.getLogger(Logger.ROOT_LOGGER_NAME).getAppender(QuietLogging.CONSOLE);
        if (console != null) {
            ThresholdFilter threshold = new ThresholdFilter();
            threshold.setLevel(consoleLevel.toString());
            threshold.start();
            console.addFilter(threshold);
        }
        if (consoleLevel.isGreaterOrEqual(Level.INFO)) {
            context.getLogger(SAHKAR_LOGGER).setLevel(Level.INFO);
        }
        context.getLogger(Logger.ROOT_LOGGER_NAME).addAppender(fileAppender(context, folder, name));
        context.getLogger(SAHKAR_LOGGER).info("{} of {} starts", name, Release.current().name());
    }

    /**
     * Keeps {@code name.1.log} and so on. Logback's own policy would read the folder's name as a
     * pattern.
     */
    static final class NumberedFiles extends RollingPolicyBase {
        private final Path folder;
        private final String name;

        NumberedFiles(Path folder, String name) {
            this.folder = folder;
            this.name = name;
        }

        private Path file(int age) {
            return folder.resolve(name + (age == 0 ? "" : "." + age) + ".log");
        }

        @Override
        public String getActiveFileName() {
            return file(0).toString();
        }

        @Override
        public void rollover() {
            try {
                for (int age = MAX_OLD_FILES; age > 0; age--) {
                    if (Files.exists(file(age - 1))) {
                        Files.move(file(age - 1), file(age), StandardCopyOption.REPLACE_EXISTING);
                    }
                }
            } catch (IOException e) {
                throw new RolloverFailure("the log cannot be renamed", e);
            }
        }
    }

    private static Appender<ILoggingEvent> fileAppender(
            LoggerContext context, Path folder, String name) {
        PatternLayoutEncoder encoder = new PatternLayoutEncoder();
        encoder.setContext(context);
        encoder.setPattern("%d{yyyy-MM-dd HH:mm:ss.SSS} %-5level [%thread] %logger{0}: %msg%n");
        encoder.start();
        RollingFileAppender<ILoggingEvent> file = new RollingFileAppender<>();
        file.setContext(context);
        file.setName("file");
        file.setFile(folder.resolve(name + ".log").toString());
        file.setEncoder(encoder);
        file.addFilter(QuietLogging.newRepeatFilter(context));
        NumberedFiles rollingPolicy = new NumberedFiles(folder, name);
        rollingPolicy.setContext(context);
        rollingPolicy.setParent(file);

        rollingPolicy.start();
        SizeBasedTriggeringPolicy<ILoggingEvent> trigger = new SizeBasedTriggeringPolicy<>();
        trigger.setContext(context);
        trigger.setMaxFileSize(MAX_FILE_SIZE);
        trigger.start();
        file.setRollingPolicy(rollingPolicy);
        file.setTriggeringPolicy(trigger);
        file.start();
        return file;
    }

    private static Level level(int count) {
        return count <= 0 ? Level.WARN : count == 1 ? Level.INFO : Level.DEBUG;
    }
}
