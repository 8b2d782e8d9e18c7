package coop.sahkar.worker.head;

import coop.sahkar.worker.stage.Vocabulary;
import java.util.List;

/**
 * The tokens that end a generation: the model's end-of-generation tokens and the request's stop
 * tokens.
 *
 * @param firstPosition position of the first token that is not forced; earlier tokens never end the
 *     generation
 */
record StopTokens(Vocabulary vocabulary, int firstPosition, List<Integer> requested) {
    static StopTokens of(GenerationStart start, Vocabulary vocabulary) {
        int forced = start.sampling().forced().tokens().size();
        return new StopTokens(
                vocabulary, start.prompt().length + forced, start.sampling().stop().tokens());
    }

    boolean stopsAt(int position, int token) {
        return position >= firstPosition
                && (vocabulary.isEndOfGeneration(token) || requested.contains(token));
    }
}
