package coop.sahkar.worker.engine.session;

import coop.sahkar.worker.stage.StageMessage.Frame;
import java.util.Arrays;

/**
 * The draft tokens at the end of a stage's copy of a session. The next frame lists the accepted
 * ones, but may refer to other drafts: a late or duplicate frame can leave older ones here.
 *
 * @param first position of the first draft token; {@code Integer.MAX_VALUE} if there are none
 * @param tokens the draft tokens; must not be modified
 */
@SuppressWarnings("ArrayRecordComponent") // taken from frames, never compared
public record UnverifiedDrafts(int first, int[] tokens) {
    static final UnverifiedDrafts NONE = new UnverifiedDrafts(Integer.MAX_VALUE, new int[0]);

    /** Returns the last {@code count} tokens as drafts that end before position {@code end}. */
    static UnverifiedDrafts ofLast(int count, int[] tokens, int end) {
        return count == 0
                ? NONE
                : new UnverifiedDrafts(
                        end - count,
                        Arrays.copyOfRange(tokens, tokens.length - count, tokens.length));
    }

    /**
     * Returns the first draft position that {@code next} does not confirm, or the frame's first
     * position if it confirms all earlier drafts.
     */
    public int firstMismatch(Frame next) {
        int acceptedStart = next.firstPosition() - next.acceptedDrafts().length;
        for (int i = 0; i < tokens.length && first + i < next.firstPosition(); i++) {
            int position = first + i;
            if (position < acceptedStart
                    || next.acceptedDrafts()[position - acceptedStart] != tokens[i]) {
                return position;
            }
        }
        return next.firstPosition();
    }
}
