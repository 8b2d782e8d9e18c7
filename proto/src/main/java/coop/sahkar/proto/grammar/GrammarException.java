package coop.sahkar.proto.grammar;

import coop.sahkar.proto.Internal;

/** A grammar is invalid, or too costly to follow. Only its request is at fault. */
@Internal
public final class GrammarException extends IllegalArgumentException {

    private static final long serialVersionUID = 1L;

    /**
     * Creates the exception.
     *
     * @param phrase follows "the grammar", as in "has an unmatched bracket"
     */
    public GrammarException(String phrase) {
        super(phrase);
    }
}
