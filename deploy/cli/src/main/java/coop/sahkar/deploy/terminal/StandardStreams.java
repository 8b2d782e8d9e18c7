package coop.sahkar.deploy.terminal;

import java.util.List;

/** Tells which standard streams are terminals, as detected by the launcher script. */
public final class StandardStreams {
    private static final List<String> TERMINALS =
            List.of(System.getProperty("sahkar.terminal", "").split(","));

    /** The width of stdout; unlimited if it is not a terminal. */
    private static final int COLUMNS = Integer.getInteger("sahkar.columns", Integer.MAX_VALUE);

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
