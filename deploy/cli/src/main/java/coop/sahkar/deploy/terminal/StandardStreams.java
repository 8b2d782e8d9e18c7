package coop.sahkar.deploy.terminal;

import coop.sahkar.base.process.WindowsProcess;
import java.util.List;
import java.util.Map;

/**
 * Tells which standard streams are terminals, as detected by the launcher script, or by Windows.
 */
public final class StandardStreams {
    private static final List<String> TERMINALS =
            WindowsProcess.IS_WINDOWS
                    ? Map.of("in", WindowsProcess.STDIN, "err", WindowsProcess.STDERR)
                            .entrySet()
                            .stream()
                            .filter(stream ->
                                    WindowsProcess.consoleMode(stream.getValue()).isPresent())
                            .map(Map.Entry::getKey)
                            .toList()
                    : List.of(System.getProperty("sahkar.terminal", "").split(","));

    /** The width of stdout; unlimited if it is not a terminal. */
    private static final int COLUMNS =
            WindowsProcess.IS_WINDOWS
                    ? WindowsProcess.columns()
                    : Integer.getInteger("sahkar.columns", Integer.MAX_VALUE);

    private StandardStreams() {}

    static int columns() {
        return COLUMNS;
    }

    public static boolean isStdinTerminal() {
        return TERMINALS.contains("in");
    }

    public static boolean isStderrTerminal() {
        return TERMINALS.contains("err");
    }
}
