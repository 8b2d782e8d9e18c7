package coop.sahkar.worker.head;

import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.proto.OutputParser.Phase;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.Vocabulary;
import java.util.List;

/**
 * The tokens that end a generation: the model's end-of-generation tokens and the request's stop
 * tokens. Only the former end it before the content.
 *
 * @param firstPosition position of the first token that is not forced; earlier tokens never end the
 *     generation
 */
record StopTokens(Vocabulary vocabulary, int firstPosition, List<Integer> requested) {
    static StopTokens of(GenerationStart start, Vocabulary vocabulary) {
        // A replay must end as the response did.
        Sampling.Forced given = start.sampling().forced();
        int forced = given.margins() ? 0 : given.tokens().size();
        return new StopTokens(
                vocabulary, start.prompt().length + forced, start.sampling().stop().tokens());
    }

    boolean stopsAt(int position, int token, Phase phase) {
        return position >= firstPosition
                && (vocabulary.isEndOfGeneration(token)
                        || (requested.contains(token) && isContent(token, phase)));
    }

    private boolean isContent(int token, Phase phase) {
        return switch (phase) {
            case REASONING -> false;
            case SEPARATOR -> !new String(vocabulary.pieceWithSpecial(token), UTF_8).isBlank();
            case UNDECIDED, CONTENT -> true;
        };
    }
}
