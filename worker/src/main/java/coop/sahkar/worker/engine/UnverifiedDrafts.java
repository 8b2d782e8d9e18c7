package coop.sahkar.worker.engine;

import coop.sahkar.worker.engine.StageMessage.Frame;
import java.util.Arrays;

/**
 * Guesses at the end of what a stage has of a session. The next frame says which came true. They
 * may not be the ones it speaks of: a frame that comes late, or twice, puts older ones there.
 *
 * @param first position of the first; behind everything where there is none
 * @param tokens guessed; not to be changed
 */
@SuppressWarnings("ArrayRecordComponent") // taken from frames, never compared
record UnverifiedDrafts(int first, int[] tokens) {
    static final UnverifiedDrafts NONE = new UnverifiedDrafts(Integer.MAX_VALUE, new int[0]);

    /** Those that so many of the last tokens are, which end before {@code end}. */
    static UnverifiedDrafts last(int count, int[] tokens, int end) {
        return count == 0
                ? NONE
                : new UnverifiedDrafts(
                        end - count,
                        Arrays.copyOfRange(tokens, tokens.length - count, tokens.length));
    }

    /**
     * The first position whose guess is not what {@code next} goes on from; its own first position
     * if all before that are.
     */
    int wrongFrom(Frame next) {
        int told = next.firstPosition() - next.cameTrue().length;
        for (int i = 0; i < tokens.length && first + i < next.firstPosition(); i++) {
            int position = first + i;
            if (position < told || next.cameTrue()[position - told] != tokens[i]) {
                return position;
            }
        }
        return next.firstPosition();
    }
}
