package coop.sahkar.worker.draft;

import coop.sahkar.worker.stage.MtpDrafts;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Objects;

/**
 * Decides when a tail runs its multi-token prediction block for one session. Pure: time is an
 * argument.
 *
 * <p>The block runs when its previous drafts are contradicted or used up. That delays the token,
 * and those of the other sessions in the stage. It pays if the head sends the drafts back and they
 * are accepted, since each then saves a round trip; the head does not send those whose rows cost
 * more than that. While it does not pay, the block runs only occasionally, to notice a change.
 */
public final class MtpPolicy {
    /**
     * Drafts per prediction. Later ones are rarely accepted, since each builds on the block's own
     * output.
     */
    public static final int DRAFTS = 3;

    /** While predictions do not pay, one is made per this many tokens. */
    static final int PROBE_INTERVAL = 16;

    /**
     * The part of a saved round trip that is left after the cost of the draft's row, at a guess.
     */
    private static final double NET_SAVING = 0.5;

    private static final double EWMA_WEIGHT = 0.125;

    private final Deque<Integer> expected = new ArrayDeque<>();
    private int expectedPosition;
    private boolean lastWasPredicted;
    private int savedSincePrediction;
    private int tokensSincePrediction;
    private double savedPerPrediction = 1;
    private double predictionNanos;
    private double roundTripNanos;
    private long lastTripNanos;

    /**
     * Records a sampled token.
     *
     * @param afterDraft whether its row was a draft, and so needed no round trip of its own
     */
    public void onSampled(int position, int token, boolean afterDraft, long nowNanos) {
        tokensSincePrediction++;
        if (afterDraft) {
            savedSincePrediction += lastWasPredicted ? 1 : 0;
        } else {
            roundTripNanos =
                    lastTripNanos == 0 ? 0 : average(roundTripNanos, nowNanos - lastTripNanos);
            lastTripNanos = nowNanos;
        }
        lastWasPredicted = position == expectedPosition++ && Objects.equals(expected.poll(), token);
        if (!lastWasPredicted) {
            expected.clear();
        }
    }

    /**
     * True if the block should run after the last sampled token.
     *
     * @param sessions the sessions that would wait for it, this one included
     */
    public boolean shouldPredict(int sessions) {
        boolean pays =
                roundTripNanos == 0
                        || NET_SAVING * savedPerPrediction * roundTripNanos
                                > predictionNanos * sessions;
        return expected.isEmpty() && (pays || tokensSincePrediction >= PROBE_INTERVAL);
    }

    /** Records the drafts that follow the token at {@code position}, and how long they took. */
    public void onPredicted(int position, MtpDrafts drafts, long nanos) {
        savedPerPrediction += (savedSincePrediction - savedPerPrediction) * EWMA_WEIGHT;
        predictionNanos = average(predictionNanos, nanos);
        savedSincePrediction = 0;
        tokensSincePrediction = 0;
        expected.addAll(drafts.tokens());
        expectedPosition = position + 1;
    }

    private static double average(double average, long sample) {
        return average == 0 ? sample : average + (sample - average) * EWMA_WEIGHT;
    }
}
