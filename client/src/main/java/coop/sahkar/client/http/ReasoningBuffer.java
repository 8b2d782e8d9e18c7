package coop.sahkar.client.http;

/** Hands a response's reasoning from the thread that parses it to the thread that reads it. */
final class ReasoningBuffer {
    private final StringBuilder pending = new StringBuilder();
    private long totalChars;

    /** Drops what exceeds the size limit of a whole response. */
    synchronized void append(String text) {
        totalChars += text.length();
        if (totalChars <= ResponseLimits.MAX_BODY_BYTES) {
            pending.append(text);
        }
    }

    synchronized String take() {
        String text = pending.toString();
        pending.setLength(0);
        return text;
    }
}
