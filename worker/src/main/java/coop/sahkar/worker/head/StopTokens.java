package coop.sahkar.worker.head;

import coop.sahkar.worker.engine.Vocabulary;
import java.util.List;

/**
 * Tokens that end a generation: the model's own, and those that its caller names.
 *
 * @param from position of the first token that is not forced; none before it ends anything
 */
record StopTokens(Vocabulary vocabulary, int from, List<Integer> named) {
    static StopTokens of(GenerationStart start, Vocabulary vocabulary) {
        int forced = start.sampling().forced().tokens().size();
        return new StopTokens(
                vocabulary, start.prompt().length + forced, start.sampling().ends().tokens());
    }

    boolean has(int position, int token) {
        return position >= from && (vocabulary.endsGeneration(token) || named.contains(token));
    }
}
