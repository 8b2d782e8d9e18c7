package coop.sahkar.worker.draft;

import coop.sahkar.proto.Limits;
import java.util.function.IntPredicate;
import org.jspecify.annotations.Nullable;

/**
 * Decides which guesses go into the ring behind a generation's last token, so that a trip can bring
 * several. They come from what stands in its text already and, where there is one, from a draft
 * model.
 *
 * <p>A draft that is wrong costs the time of its row in every stage. So as many are sent as promise
 * the most tokens for the time, by how often guesses came true ({@link AcceptanceRates}) and what a
 * row more takes ({@link DraftCost}): none in a text that nobody can guess, many where the network
 * takes most of a trip. There it also pays to wait a moment for guesses that a draft model is about
 * to make. Guesses that are not sent are judged too, so it begins when they turn out well.
 *
 * <p>Nothing here changes what a generation says. Owned by the engine's thread once a generation
 * has begun.
 */
public final class Drafter {
    /** Drafts are sent if they promise so many times what a trip without them brings. */
    private static final double WORTH = 1.05;

    /**
     * Where a draft model's guesses are of no use, one in so many tokens is guessed all the same.
     */
    private static final int LOOK_AGAIN = 16;

    /** How many it makes then, and at first. */
    private static final int LOOK = 2;

    /** Guesses that take so many times as long as usual are not waited for any longer. */
    private static final int PATIENCE = 3;

    private static final int[] NOTHING = {};

    private static final int NOWHERE = -1;

    private final PromptLookup earlier;
    private final AcceptanceRates ofEarlier = AcceptanceRates.ofEarlierText();
    private final AcceptanceRates ofModel = AcceptanceRates.ofModel();
    private final DraftCost cost = new DraftCost();
    private final boolean off;
    private DraftSource model = DraftSource.NONE;
    private long waitsUntil;
    private boolean waits;

    private DraftTokens guesses = DraftTokens.NONE;
    private AcceptanceRates odds = ofEarlier;
    private int guessedAt = NOWHERE;
    private int sent;
    private int drafts;
    private int right;

    /** Guesses from the text alone. */
    public Drafter() {
        this(NOTHING, NOTHING, false);
    }

    /**
     * Guesses from what the caller predicts, too.
     *
     * @param prompt the prediction follows it
     * @param prediction may be empty
     * @param off whether it is to guess nothing
     */
    public Drafter(int[] prompt, int[] prediction, boolean off) {
        this.off = off;
        this.earlier = new PromptLookup(prompt, prediction);
    }

    /** Whether it guesses at all. */
    public boolean guesses() {
        return !off;
    }

    /** Has a draft model's guesses, too; closes it in the end. */
    public void uses(DraftSource draftModel) {
        model.close();
        model = draftModel;
        model.wants(LOOK, false);
    }

    /** What a draft model guesses for it. */
    DraftSource model() {
        return model;
    }

    /**
     * What is to be sent behind the last token; null if it is worth waiting for a draft model,
     * which says when to ask again.
     *
     * @param tokens the prompt and what was committed; not kept
     * @param known how many there are
     * @param most how many drafts there is room for
     * @param last whether nothing follows a token: it is no draft, nor is what stood behind it
     */
    public int @Nullable [] next(
            int[] tokens, int known, int most, IntPredicate last, long nowNanos) {
        if (off || most <= 0) {
            model.wants(0, false);
            return send(Choice.NONE, ofEarlier, known, nowNanos);
        }
        DraftTokens repeated = earlier.behind(tokens, known).until(last);
        Choice fromText = choose(repeated, ofEarlier, most, Double.POSITIVE_INFINITY);
        DraftTokens made = model.behind(tokens, known);
        DraftTokens fit = made.until(last);
        boolean more = fit.count() == made.count() && !(waits && nowNanos >= waitsUntil);
        double each = more ? cost.trips(model.nanosEach()) : Double.POSITIVE_INFINITY;
        Choice fromModel =
                cost.known() ? choose(fit, ofModel, most, each) : new Choice(fit, 0, WORTH);
        boolean neither =
                fromModel.count == 0 && fromText.count == 0; // then it judges what there is
        boolean modelled = neither ? fit.count() > 0 : fromModel.pace > fromText.pace;
        int missing = modelled ? fromModel.count - fit.count() : 0;
        model.wants(ahead(fromModel.count, known), missing > 0);
        if (missing > 0) {
            if (!waits) {
                waits = true;
                waitsUntil = nowNanos + (long) PATIENCE * missing * model.nanosEach();
            }
            return null;
        }
        return modelled
                ? send(fromModel, ofModel, known, nowNanos)
                : send(fromText, ofEarlier, known, nowNanos);
    }

    /** While those that are sent are on their way, the draft model goes on behind them. */
    private int ahead(int count, int known) {
        if (count > 0) {
            return Math.min(Limits.MAX_DRAFTS, 2 * (count + 1));
        }
        return !cost.known() || known % LOOK_AGAIN == 0 ? LOOK : 0;
    }

    private int[] send(Choice choice, AcceptanceRates ofThese, int known, long nowNanos) {
        if (waits) {
            waits = false;
            cost.pause(nowNanos); // the trip begins now
        }
        guessedAt = known;
        guesses = choice.guesses;
        odds = ofThese;
        sent = choice.count;
        drafts += sent;
        return guesses.first(sent);
    }

    /** Nothing was sent behind the last tokens, or what was sent is not to be relied on. */
    public void forget() {
        guessedAt = NOWHERE;
        guesses = DraftTokens.NONE;
        sent = 0;
    }

    /**
     * A token was committed.
     *
     * @param computedMicros how long stages computed for it; 0 when not known
     * @return whether its row is in the ring already, since it was drafted
     */
    public boolean came(int position, int token, int computedMicros, long nowNanos) {
        if (guessedAt == NOWHERE) {
            cost.pause(nowNanos);
            return false;
        }
        int index = position - guessedAt;
        if (index == 0) {
            cost.trip(sent, computedMicros, nowNanos);
        }
        if (index < 0 || index >= guesses.count()) {
            return false;
        }
        boolean hit = guesses.tokens()[index] == token;
        odds.saw(guesses.signs()[index], hit);
        if (!hit) {
            guesses = DraftTokens.NONE;
            return false;
        }
        if (index >= sent) {
            return false;
        }
        right++;
        return true;
    }

    /** Drafts sent. */
    public int drafts() {
        return drafts;
    }

    /** Those of them that came true. */
    public int right() {
        return right;
    }

    /** The generation is over. */
    public void close() {
        model.close();
        model = DraftSource.NONE;
    }

    /**
     * How many of them to send.
     *
     * @param count more than there are where the rest is worth waiting for
     * @param pace tokens for the time, beside a trip without drafts
     */
    private record Choice(DraftTokens guesses, int count, double pace) {
        static final Choice NONE = new Choice(DraftTokens.NONE, 0, WORTH);
    }

    /**
     * The number of drafts that promises the most tokens for the time.
     *
     * @param each how long another guess takes, in trips without drafts
     */
    private Choice choose(DraftTokens from, AcceptanceRates ofThese, int most, double each) {
        int there = from.count();
        int best = 0;
        double bestPace = WORTH;
        double tokens = 1;
        double chance = 1;
        int end = Double.isInfinite(each) ? Math.min(most, there) : most;
        for (int count = 1; count <= end; count++) {
            boolean made = count <= there;
            chance *= made ? ofThese.of(from.signs()[count - 1]) : ofThese.mean();
            tokens += chance;
            double time = cost.of(count) + (made ? 0 : (count - there) * each);
            if (tokens / time > bestPace) {
                best = count;
                bestPace = tokens / time;
            }
        }
        return new Choice(from, best, bestPace);
    }
}
