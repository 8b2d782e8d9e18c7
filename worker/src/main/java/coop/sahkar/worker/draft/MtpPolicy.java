package coop.sahkar.worker.draft;

import coop.sahkar.worker.stage.MtpDrafts;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Objects;

/**
 * Decides when a tail runs its multi-token prediction block for one session, and how far. Pure:
 * time is an argument.
 *
 * <p>The block runs when its previous drafts are contradicted or used up. That delays the token,
 * and those of the other sessions in the stage. It pays if the head sends the drafts back and they
 * are accepted, since each then saves a round trip; the head does not send those whose rows cost
 * more than that. While it does not pay, the block runs only occasionally, to notice a change.
 */
public final class MtpPolicy {
    /** Drafts per prediction, until their acceptance and cost are known. */
    public static final int FIRST_DEPTH = 3;

    /** Each draft builds on the block's own output, which it was not trained for. */
    private static final int MAX_DEPTH = 8;

    /** While predictions do not pay, one is made per this many tokens. */
    static final int PROBE_INTERVAL = 16;

    /**
     * The part of a saved round trip that is left after the cost of the draft's row, at a guess.
     */
    private static final double NET_SAVING = 0.5;

    private static final double EWMA_WEIGHT = 0.125;

    private final Deque<Integer> expected = new ArrayDeque<>();
    private int expectedPosition;
    private boolean lastWasExpected;
    private boolean lastWasPredicted;
    private int savedSincePrediction;
    private int tokensSincePrediction;
    private double savedPerPrediction = 1;

    /** The share of drafts that came back and were accepted, of those whose predecessors were. */
    private double acceptance = 0.7;

    private double draftNanos;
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
        if (lastWasExpected) {
            acceptance += ((lastWasPredicted && afterDraft ? 1 : 0) - acceptance) * EWMA_WEIGHT / 2;
        }
        lastWasExpected = !expected.isEmpty();
        lastWasPredicted = position == expectedPosition++ && Objects.equals(expected.poll(), token);
        if (!lastWasPredicted) {
            expected.clear();
        }
    }

    /**
     * Returns how many drafts the block should predict after the last sampled token; 0 for none. A
     * further draft counts only if all before it are accepted, and must then repay its time.
     *
     * @param sessions the sessions that would wait for it, this one included
     */
    public int depth(int sessions) {
        if (!expected.isEmpty()) {
            return 0;
        }
        if (roundTripNanos == 0) {
            return FIRST_DEPTH;
        }
        double saving = NET_SAVING * roundTripNanos;
        double cost = draftNanos * sessions;
        int depth = 1;
        while (depth < MAX_DEPTH && Math.pow(acceptance, depth + 1) * saving > cost) {
            depth++;
        }
        boolean pays = savedPerPrediction * saving > depth * cost;
        return pays || tokensSincePrediction >= PROBE_INTERVAL ? depth : 0;
    }

    /** Records the drafts that follow the token at {@code position}, and how long they took. */
    public void onPredicted(int position, MtpDrafts drafts, long nanos) {
        savedPerPrediction += (savedSincePrediction - savedPerPrediction) * EWMA_WEIGHT;
        draftNanos = average(draftNanos, nanos / Math.max(1, drafts.tokens().size()));
        savedSincePrediction = 0;
        tokensSincePrediction = 0;
        expected.addAll(drafts.tokens());
        expectedPosition = position + 1;
    }

    private static double average(double average, long sample) {
        return average == 0 ? sample : average + (sample - average) * EWMA_WEIGHT;
    }
}
