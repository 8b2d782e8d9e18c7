package coop.sahkar.deploy.terminal;

import java.util.function.Consumer;

/** A line at the bottom of a terminal that is updated in place. Does nothing in a log. */
public final class StatusLine {
    private static final String ERASE = "\r\u001b[K";
    private static final int MAX_COLUMNS = 100;

    private final Consumer<String> output;
    private String shown = "";

    /**
     * Creates an empty line.
     *
     * @param output prints an ordinary line on stderr
     */
    public StatusLine(Consumer<String> output) {
        this.output = output;
    }

    /** Shows this text; an empty one removes the line. */
    public synchronized void show(String text) {
        if (StandardStreams.isStderrTerminal() && !text.equals(shown)) {
            shown = text;
            // A line that wraps could not be erased. Log output overwrites it from its start.
            int width = Math.min(MAX_COLUMNS, StandardStreams.columns() - 1);
            System.err.print(ERASE + text.substring(0, Math.clamp(width, 0, text.length())) + "\r");
            System.err.flush();
        }
    }

    /** Prints an ordinary line above the status. */
    public synchronized void printLine(String line) {
        String status = shown;
        shown = "";
        if (StandardStreams.isStderrTerminal()) {
            System.err.print(ERASE); // or a progress bar, which redraws itself
        }
        output.accept(line);
        show(status);
    }
}
