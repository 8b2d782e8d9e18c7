package coop.sahkar.worker.head;

/**
 * A session's tokens at the end of a generation.
 *
 * @param tokens from position 0; must not be modified
 */
@SuppressWarnings("ArrayRecordComponent") // created once, read by its owner, never compared
public record PastTurn(int[] tokens) {
    /** The length of the prefix shared with another generation's prompt and committed tokens. */
    public int commonPrefixLength(GenerationStart other) {
        int[] prompt = other.prompt();
        int[] committed = other.committed();
        int length = Math.min(tokens.length, prompt.length + committed.length);
        for (int i = 0; i < length; i++) {
            int token = i < prompt.length ? prompt[i] : committed[i - prompt.length];
            if (token != tokens[i]) {
                return i;
            }
        }
        return length;
    }
}
