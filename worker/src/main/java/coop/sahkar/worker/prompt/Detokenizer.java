package coop.sahkar.worker.prompt;

/** Converts the tokens of one completion to bytes. May be stateful; owned by one thread. */
@FunctionalInterface
public interface Detokenizer {
    /** Returns the bytes that the next token adds to the text; called once per token, in order. */
    byte[] next(int token);

    /** Returns any bytes that were held back; called after the last token. */
    default byte[] flush() {
        return new byte[0];
    }
}
