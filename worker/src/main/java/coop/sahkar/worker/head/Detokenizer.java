package coop.sahkar.worker.head;

/** What the tokens of one answer stand for. Owned by whoever reads the answer. */
@FunctionalInterface
interface Detokenizer {
    /** The bytes that an answer's next token adds to its text; asked once for each, in order. */
    byte[] next(int token);

    /** What was held back until it was clear what it is, once no more tokens come. */
    default byte[] rest() {
        return new byte[0];
    }
}
