package coop.sahkar.deploy.terminal;

import java.util.List;

/** Draws a QR code with half-block characters, two rows of modules per line. */
public final class QrCode {
    /** The light border that scanners need, in modules. */
    private static final int QUIET_ZONE = 4;

    /** Fixed colours, since many scanners reject the inverted code of a dark theme. */
    private static final String BLACK_ON_WHITE = "\u001B[30;107m";

    private static final String RESET = "\u001B[0m";

    /** Indexed by a dark upper module (1) plus a dark lower one (2). */
    private static final String BLOCKS = " \u2580\u2584\u2588";

    private QrCode() {}

    /**
     * Renders the code.
     *
     * @param rows a square of {@code 1} for dark modules and {@code 0} for light ones
     */
    public static String render(List<String> rows) {
        StringBuilder text = new StringBuilder();
        int end = rows.size() + QUIET_ZONE;
        for (int y = -QUIET_ZONE; y < end; y += 2) {
            text.append(BLACK_ON_WHITE);
            for (int x = -QUIET_ZONE; x < end; x++) {
                text.append(BLOCKS.charAt(module(rows, x, y) + 2 * module(rows, x, y + 1)));
            }
            text.append(RESET).append('\n');
        }
        return text.toString();
    }

    private static int module(List<String> rows, int x, int y) {
        return y >= 0 && y < rows.size() && rows.get(y).startsWith("1", x) ? 1 : 0;
    }
}
