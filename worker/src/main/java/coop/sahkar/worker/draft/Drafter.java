package coop.sahkar.worker.draft;

import coop.sahkar.proto.Limits;
import coop.sahkar.worker.stage.MtpDrafts;
import java.util.Arrays;
import java.util.Objects;
import java.util.function.IntPredicate;
import org.jspecify.annotations.Nullable;

/**
 * Chooses the draft tokens to send after a generation's last token, so that one round trip can
 * yield several tokens. Drafts come from prompt lookup (repeated n-grams) and, where they exist,
 * from a draft model and the tail's multi-token prediction block.
 *
 * <p>A rejected draft token costs one row of compute in every stage. The drafter therefore sends
 * the number that maximizes expected tokens per unit of time, given the acceptance rate ({@link
 * AcceptanceRates}) and the cost of an extra row ({@link DraftCost}): none for unpredictable text,
 * many when the network dominates the round trip. In that case it also pays to wait briefly for
 * tokens that the draft model is about to produce. Unsent candidates are scored too, so speculation
 * starts once they prove accurate.
 *
 * <p>Drafting never changes a generation's output. Confined to the engine's thread once the
 * generation has started.
 */
public final class Drafter {
    /** Draft tokens are sent only if the expected speedup exceeds this. */
    private static final double MIN_SPEEDUP = 1.05;

    /** While the draft model does not pay off, it is still probed once per this many tokens. */
    private static final int PROBE_INTERVAL = 16;

    /** Number of draft tokens requested per probe, and at the start. */
    private static final int PROBE_DRAFTS = 2;

    /** Stop waiting for draft tokens after this multiple of their usual time. */
    private static final int WAIT_TIMEOUT_FACTOR = 3;

    private static final int[] NO_TOKENS = {};

    private static final int NO_POSITION = -1;

    private final PromptLookup lookup;
    private final AcceptanceRates lookupRates = AcceptanceRates.forPromptLookup();
    private final AcceptanceRates modelRates = AcceptanceRates.forDraftModel();
    private final DraftCost cost = new DraftCost();
    private final DraftPipeline pipeline = new DraftPipeline(this);
    private final boolean disabled;
    private final int promptLength;
    private final DraftPrompt prompt;
    private DraftSource model = DraftSource.NONE;
    private @Nullable DraftTree tree;
    private long waitDeadlineNanos;
    private boolean waiting;

    private DraftTokens candidates = DraftTokens.NONE;
    private AcceptanceRates activeRates = lookupRates;
    private int draftStart = NO_POSITION;
    private int sent;
    private int sentTotal;
    private int acceptedTotal;

    /** Creates a drafter that uses only prompt lookup. */
    public Drafter() {
        this(NO_TOKENS, NO_TOKENS, false);
    }

    /** Creates a drafter for a prompt that is not a chat. */
    public Drafter(int[] promptTokens, int[] prediction, boolean disabled) {
        this(promptTokens, DraftPrompt.NONE, prediction, disabled);
    }

    /**
     * Creates a drafter that also uses the caller's predicted output.
     *
     * @param promptTokens the tokens that precede the prediction
     * @param prediction may be empty
     * @param disabled true to disable drafting
     */
    public Drafter(int[] promptTokens, DraftPrompt prompt, int[] prediction, boolean disabled) {
        this.disabled = disabled;
        this.promptLength = promptTokens.length;
        this.prompt = prompt;
        this.lookup = new PromptLookup(promptTokens, prediction);
    }

    int promptLength() {
        return promptLength;
    }

    DraftPrompt prompt() {
        return prompt;
    }

    /** False if drafting is disabled for this generation. */
    public boolean candidates() {
        return !disabled;
    }

    /** Adds a draft model as a source; it is closed together with this drafter. */
    public void setDraftSource(DraftSource draftModel) {
        model.close();
        model = draftModel;
        model.requestDrafts(PROBE_DRAFTS, false);
    }

    /** The other way to send drafts, for rings on which this class's frames would mostly wait. */
    public DraftPipeline pipeline() {
        return pipeline;
    }

    DraftTokens lookUp(int[] tokens, int length) {
        return lookup.draftsAfter(tokens, length);
    }

    DraftSource model() {
        return model;
    }

    /** Returns the draft model's tree, or else one that starts after these tokens. */
    DraftTree tree(int[] tokens, int length) {
        if (tree == null) {
            tree =
                    Objects.requireNonNullElseGet(
                            model.tree(),
                            () -> new DraftTree(Arrays.copyOf(tokens, length), () -> {}, () -> {}));
        }
        return tree;
    }

    /** Adds the drafts that the tail sent with the last of these tokens. */
    public void onMtpDrafts(int[] tokens, int length, MtpDrafts drafts) {
        if (!disabled && !drafts.tokens().isEmpty()) {
            DraftTree continuations = tree(tokens, length);
            continuations.commit(tokens, length);
            continuations.addPrediction(drafts);
            model = model.equals(DraftSource.NONE) ? new MtpSource(continuations) : model;
        }
    }

    /** Offers what the tail has predicted; waiting brings no more. */
    private static final class MtpSource extends TreeDraftSource {
        MtpSource(DraftTree tree) {
            super(tree);
        }

        @Override
        public long nanosPerDraft() {
            return 0;
        }

        @Override
        public void close() {}
    }

    /**
     * Returns the draft tokens to send after the last token; null if it pays to wait for the draft
     * model, which signals when to call again.
     *
     * @param tokens the prompt and the committed tokens; not retained
     * @param length number of valid tokens
     * @param maxDrafts maximum number of draft tokens that fit
     * @param isEndToken matches tokens that end the generation; drafts are cut off before the first
     *     match
     */
    public int @Nullable [] nextDrafts(
            int[] tokens, int length, int maxDrafts, IntPredicate isEndToken, long nowNanos) {
        if (disabled || maxDrafts <= 0) {
            model.requestDrafts(0, false);
            return send(Choice.NONE, lookupRates, length, nowNanos);
        }
        DraftTokens lookupDrafts = lookup.draftsAfter(tokens, length).until(isEndToken);
        Choice fromLookup = choose(lookupDrafts, lookupRates, maxDrafts, Double.POSITIVE_INFINITY);
        DraftTokens modelDrafts = model.draftsAfter(tokens, length);
        DraftTokens usable = modelDrafts.until(isEndToken);
        boolean canWait =
                usable.count() == modelDrafts.count()
                        && !(waiting && nowNanos >= waitDeadlineNanos);
        double costPerDraft =
                canWait ? cost.toRoundTrips(model.nanosPerDraft()) : Double.POSITIVE_INFINITY;
        Choice fromModel =
                cost.hasBaseline()
                        ? choose(usable, modelRates, maxDrafts, costPerDraft)
                        : new Choice(usable, 0, MIN_SPEEDUP);
        boolean neither =
                fromModel.count == 0 && fromLookup.count == 0; // unsent candidates are still scored
        boolean useModel = neither ? usable.count() > 0 : fromModel.speedup > fromLookup.speedup;
        int missing = useModel ? fromModel.count - usable.count() : 0;
        model.requestDrafts(lookahead(fromModel.count, length), missing > 0);
        if (missing > 0) {
            if (!waiting) {
                waiting = true;
                waitDeadlineNanos =
                        nowNanos + (long) WAIT_TIMEOUT_FACTOR * missing * model.nanosPerDraft();
            }
            return null;
        }
        return useModel
                ? send(fromModel, modelRates, length, nowNanos)
                : send(fromLookup, lookupRates, length, nowNanos);
    }

    /** Returns how far the draft model should run ahead while the sent tokens are in flight. */
    private int lookahead(int count, int length) {
        if (count > 0) {
            return Math.min(Limits.MAX_DRAFTS, 2 * (count + 1));
        }
        return !cost.hasBaseline() || length % PROBE_INTERVAL == 0 ? PROBE_DRAFTS : 0;
    }

    private int[] send(Choice choice, AcceptanceRates rates, int length, long nowNanos) {
        if (waiting) {
            waiting = false;
            cost.resetTimer(nowNanos); // the round trip starts now
        }
        draftStart = length;
        candidates = choice.candidates;
        activeRates = rates;
        sent = choice.count;
        sentTotal += sent;
        return candidates.first(sent);
    }

    /**
     * Clears the candidates: no drafts followed the last tokens, or those sent are no longer valid.
     */
    public void discardDrafts() {
        draftStart = NO_POSITION;
        candidates = DraftTokens.NONE;
        sent = 0;
    }

    /**
     * Records a committed token.
     *
     * @param computeMicros the stages' compute time for it; 0 if unknown
     * @return true if it was an accepted draft token, so its row has already been sent
     */
    public boolean onToken(int position, int token, int computeMicros, long nowNanos) {
        if (draftStart == NO_POSITION) {
            cost.resetTimer(nowNanos);
            return false;
        }
        int index = position - draftStart;
        if (index == 0) {
            cost.recordRoundTrip(sent, computeMicros, nowNanos);
        }
        if (index < 0 || index >= candidates.count()) {
            return false;
        }
        boolean accepted = candidates.tokens()[index] == token;
        activeRates.record(candidates.confidences()[index], accepted);
        if (!accepted) {
            candidates = DraftTokens.NONE;
            return false;
        }
        if (index >= sent) {
            return false;
        }
        acceptedTotal++;
        return true;
    }

    /** Returns the number of draft tokens sent. */
    public int sentTotal() {
        return sentTotal + pipeline.sentTotal();
    }

    /** Returns the number of draft tokens accepted. */
    public int acceptedTotal() {
        return acceptedTotal + pipeline.acceptedTotal();
    }

    /** Releases the draft source when the generation ends. */
    public void close() {
        pipeline.endLine();
        model.close();
        model = DraftSource.NONE;
    }

    /**
     * How many candidates to send.
     *
     * @param count exceeds the available candidates if the rest are worth waiting for
     * @param speedup expected tokens per unit of time, relative to no drafting
     */
    private record Choice(DraftTokens candidates, int count, double speedup) {
        static final Choice NONE = new Choice(DraftTokens.NONE, 0, MIN_SPEEDUP);
    }

    /**
     * Chooses the number of draft tokens with the highest expected speedup.
     *
     * @param costPerDraft time to produce one more draft token, in baseline round trips
     */
    private Choice choose(
            DraftTokens available, AcceptanceRates rates, int maxDrafts, double costPerDraft) {
        int availableCount = available.count();
        int best = 0;
        double bestSpeedup = MIN_SPEEDUP;
        double expectedTokens = 1;
        double probability = 1;
        int end = Double.isInfinite(costPerDraft) ? Math.min(maxDrafts, availableCount) : maxDrafts;
        for (int count = 1; count <= end; count++) {
            boolean drafted = count <= availableCount;
            probability *=
                    drafted ? rates.probability(available.confidences()[count - 1]) : rates.mean();
            expectedTokens += probability;
            double time =
                    cost.relativeCost(count)
                            + (drafted ? 0 : (count - availableCount) * costPerDraft);
            if (expectedTokens / time > bestSpeedup) {
                best = count;
                bestSpeedup = expectedTokens / time;
            }
        }
        return new Choice(available, best, bestSpeedup);
    }
}
