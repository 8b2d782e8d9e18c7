package coop.sahkar.proto;

/** Detects the end of a JSON object or array that is fed one character at a time. */
@Internal
public final class JsonEnd {
    private int depth;
    private boolean quoted;
    private boolean escaped;

    /** Consumes a character and returns whether it ends the value. Another value may follow. */
    public boolean closes(char c) {
        if (quoted) {
            quoted = escaped || c != '"';
            escaped = !escaped && c == '\\';
            return false;
        }
        switch (c) {
            case '"' -> quoted = true;
            case '{', '[' -> depth++;
            case '}', ']' -> depth--;
            default -> {}
        }
        return depth == 0;
    }
}
