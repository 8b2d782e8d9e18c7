package coop.sahkar.deploy.terminal;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * A borderless text table with padded columns, two spaces apart. If the terminal is too narrow,
 * prints one cell per line.
 */
public final class Table {
    private static final String GAP = "  ";
    private static final String ELLIPSIS = "...";

    private final List<List<String>> rows = new ArrayList<>();

    public Table(String... headings) {
        rows.add(List.of(headings));
    }

    /**
     * Adds a row.
     *
     * @throws IllegalArgumentException if the number of cells differs from the number of headings
     */
    public void row(Object... cells) {
        if (cells.length != rows.getFirst().size()) {
            throw new IllegalArgumentException("a row of " + cells.length + " cells");
        }
        rows.add(Arrays.stream(cells).map(String::valueOf).map(TerminalText::escape).toList());
    }

    @Override
    public String toString() {
        return toString(StandardStreams.columns());
    }

    /** Formats the table for a terminal of the given width. */
    String toString(int columns) {
        int[] widths = widths();
        return lineWidth(widths) > columns ? formatVertically() : formatHorizontally(widths);
    }

    /** Formats one line per row, abbreviating the widest cells so that the lines fit. */
    public String abbreviated(int columns) {
        int[] widths = widths();
        for (int excess = lineWidth(widths) - columns; excess > 0; excess--) {
            int widest = 0;
            for (int i = 1; i < widths.length; i++) {
                widest = widths[i] > widths[widest] ? i : widest;
            }
            widths[widest] = Math.max(ELLIPSIS.length(), widths[widest] - 1);
        }
        return formatHorizontally(widths);
    }

    /** Shortens a text in the middle, because similar names often differ only at the end. */
    public static String abbreviate(String text, int width) {
        if (text.length() <= width) {
            return text;
        }
        int kept = width - ELLIPSIS.length();
        return text.substring(0, kept - kept / 2)
                + ELLIPSIS
                + text.substring(text.length() - kept / 2);
    }

    private int[] widths() {
        int[] widths = new int[rows.getFirst().size()];
        for (List<String> row : rows) {
            for (int i = 0; i < widths.length; i++) {
                widths[i] = Math.max(widths[i], row.get(i).length());
            }
        }
        return widths;
    }

    private static int lineWidth(int[] widths) {
        return Arrays.stream(widths).sum() + GAP.length() * (widths.length - 1);
    }

    private String formatHorizontally(int[] widths) {
        StringBuilder text = new StringBuilder();
        for (List<String> row : rows) {
            StringBuilder line = new StringBuilder();
            for (int i = 0; i < widths.length; i++) {
                String cell = abbreviate(row.get(i), widths[i]);
                line.append(cell).repeat(' ', widths[i] - cell.length()).append(GAP);
            }
            text.append(line.toString().stripTrailing()).append('\n');
        }
        return text.toString();
    }

    private String formatVertically() {
        List<String> headings = rows.getFirst();
        int width = headings.stream().mapToInt(String::length).max().orElse(0);
        StringBuilder text = new StringBuilder();
        for (List<String> row : rows.subList(1, rows.size())) {
            text.append(row.getFirst()).append('\n');
            for (int i = 1; i < row.size(); i++) {
                String heading = headings.get(i) + " ".repeat(width - headings.get(i).length());
                text.append((GAP + heading + GAP + row.get(i)).stripTrailing()).append('\n');
            }
        }
        return text.toString();
    }
}
