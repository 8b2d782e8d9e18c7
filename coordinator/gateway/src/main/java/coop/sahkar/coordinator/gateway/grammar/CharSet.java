package coop.sahkar.coordinator.gateway.grammar;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;

/**
 * A set of characters allowed at one position of a JSON string, convertible to GBNF. ASCII
 * characters are listed individually, and the others as ranges.
 *
 * @param ascii the code points below 128
 * @param nonAscii the other code points, as inclusive {@code from, to} ranges
 */
record CharSet(BitSet ascii, List<int[]> nonAscii) {
    private static final int ASCII_SIZE = 128;
    private static final int MAX_CODE_POINT = 0x10FFFF;

    static CharSet range(int from, int to) {
        BitSet ascii = new BitSet();
        ascii.set(Math.min(from, ASCII_SIZE), Math.min(to + 1, ASCII_SIZE));
        return new CharSet(
                ascii,
                to < ASCII_SIZE ? List.of() : List.of(new int[] {Math.max(from, ASCII_SIZE), to}));
    }

    static CharSet of(String ranges) {
        CharSet all = new CharSet(new BitSet(), List.of());
        for (int i = 0; i < ranges.length(); i += 2) {
            all = all.union(range(ranges.charAt(i), ranges.charAt(i + 1)));
        }
        return all;
    }

    CharSet union(CharSet other) {
        BitSet merged = (BitSet) ascii.clone();
        merged.or(other.ascii);
        List<int[]> all = new ArrayList<>(nonAscii);
        all.addAll(other.nonAscii);
        return new CharSet(merged, all);
    }

    /** Returns the complement. If this set has any non-ASCII character, the result has none. */
    CharSet complement() {
        BitSet inverted = new BitSet();
        inverted.set(0, ASCII_SIZE);
        inverted.andNot(ascii);
        return new CharSet(
                inverted,
                nonAscii.isEmpty() ? List.of(new int[] {ASCII_SIZE, MAX_CODE_POINT}) : List.of());
    }

    boolean isEmpty() {
        return ascii.isEmpty() && nonAscii.isEmpty();
    }

    /** Returns a GBNF expression. Characters that JSON escapes are matched in escaped form. */
    String grammar() {
        List<String> all = new ArrayList<>();
        StringBuilder plain = new StringBuilder();
        for (int from = ascii.nextSetBit(0); from >= 0; ) {
            int to = from;
            while (isPlain(to) && isPlain(to + 1) && ascii.get(to + 1)) {
                to++;
            }
            if (isPlain(from)) {
                plain.append("\\x%02X-\\x%02X".formatted(from, to));
            } else {
                String escape = escape(from);
                if (!escape.isEmpty()) {
                    all.add(escape);
                }
            }
            from = ascii.nextSetBit(to + 1);
        }
        for (int[] range : nonAscii) {
            // Surrogates are not characters.
            appendRange(plain, range[0], Math.min(range[1], 0xD7FF));
            appendRange(plain, Math.max(range[0], 0xE000), range[1]);
        }
        if (!plain.isEmpty()) {
            all.addFirst("[" + plain + "]");
        }
        return all.size() == 1 ? all.getFirst() : "(" + String.join(" | ", all) + ")";
    }

    /** Rewrites a grammar to match raw text instead of JSON escapes. */
    static String unquoted(String grammar) {
        return grammar.replaceAll("\"\\\\\\\\([nrt])\"", "\"\\\\$1\"")
                .replaceAll("\"\\\\\\\\(\\\\[\"\\\\])\"", "\"$1\"");
    }

    private static void appendRange(StringBuilder plain, int from, int to) {
        if (from <= to) {
            plain.append("\\U%08X-\\U%08X".formatted(from, to));
        }
    }

    private static boolean isPlain(int c) {
        return c >= 0x20 && c < 0x7F && c != '"' && c != '\\';
    }

    private static String escape(int c) {
        return switch (c) {
            case '"' -> "\"\\\\\\\"\"";
            case '\\' -> "\"\\\\\\\\\"";
            case '\n' -> "\"\\\\n\"";
            case '\r' -> "\"\\\\r\"";
            case '\t' -> "\"\\\\t\"";
            default -> "";
        };
    }
}
