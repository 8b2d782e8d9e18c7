package coop.sahkar.deploy.terminal;

import java.util.regex.Pattern;

/** Makes text from a pool safe to print. */
public final class TerminalText {
    /** Control characters, line separators and bidirectional overrides. */
    private static final Pattern UNSAFE =
            Pattern.compile("[\\p{Cc}\\x{2028}-\\x{202e}\\x{2066}-\\x{2069}]");

    private TerminalText() {}

    /** Replaces each character that a terminal would act on with its Unicode escape. */
    public static String escape(String text) {
        return UNSAFE.matcher(text)
                .replaceAll(match -> "\\\\u%04x".formatted((int) match.group().charAt(0)));
    }
}
