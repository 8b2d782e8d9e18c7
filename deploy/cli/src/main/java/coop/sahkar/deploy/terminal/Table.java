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
        rows.add(Arrays.stream(cells).map(String::valueOf).toList());
    }

    @Override
    public String toString() {
        return toString(StandardStreams.columns());
    }

    /** Formats the table for a terminal of the given width. */
    String toString(int columns) {
        int[] widths = new int[rows.getFirst().size()];
        for (List<String> row : rows) {
            for (int i = 0; i < widths.length; i++) {
                widths[i] = Math.max(widths[i], row.get(i).length());
            }
        }
        if (Arrays.stream(widths).sum() + GAP.length() * (widths.length - 1) > columns) {
            return formatVertically();
        }
        StringBuilder text = new StringBuilder();
        for (List<String> row : rows) {
            StringBuilder line = new StringBuilder();
            for (int i = 0; i < widths.length; i++) {
                line.append(row.get(i)).repeat(' ', widths[i] - row.get(i).length()).append(GAP);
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
