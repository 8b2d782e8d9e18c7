package coop.sahkar.deploy.terminal;

import java.util.List;

/** Which of the standard streams are a terminal, as the launcher found. */
public final class StandardStreams {
    private static final List<String> TERMINALS =
            List.of(System.getProperty("sahkar.terminal", "").split(","));

    /** Standard output's columns; of what is no terminal, any number. */
    private static final int COLUMNS = Integer.getInteger("sahkar.columns", Integer.MAX_VALUE);

    private StandardStreams() {}

    static int columns() {
        return COLUMNS;
    }

    public static boolean inputIsTerminal() {
        return TERMINALS.contains("in");
    }

    public static boolean errorsAreTerminal() {
        return TERMINALS.contains("err");
    }
}
