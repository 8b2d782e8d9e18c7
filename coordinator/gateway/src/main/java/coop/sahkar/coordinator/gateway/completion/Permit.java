package coop.sahkar.coordinator.gateway.completion;

import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.gateway.generation.CachedShare;
import coop.sahkar.coordinator.gateway.generation.ForwardingListener;
import coop.sahkar.coordinator.gateway.generation.GenerationListener;
import coop.sahkar.coordinator.gateway.generation.GenerationRun;
import coop.sahkar.coordinator.limits.LimitDecision;
import coop.sahkar.coordinator.limits.QuotaRequest;
import coop.sahkar.coordinator.limits.Settlement;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.GenerationEvent;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * A rate limiter permit for one request. Counts the tokens that its choices use, and settles the
 * reservation when the last one ends, whatever the outcome. Thread-safe.
 *
 * <p>A response without a token limit extends the reservation as it grows, and ends with "length"
 * when the daily quota has nothing left for it.
 */
public final class Permit {
    /** How many tokens a response without a limit reserves at a time. */
    static final int EXTENSION_TOKENS = 256;

    /** The weight of a cached prompt token in every limit, in percent of a computed one. */
    private static final int CACHED_TOKEN_PERCENT = 2;

    private final AccessControl accessControl;
    private final QuotaRequest quota;
    private final boolean multiplePrompts;
    private final double expectedCachedShare;
    private final boolean unlimited;
    private int openChoices;
    private boolean allServerErrors = true;
    private long promptTokens;
    private long completionTokens;

    /**
     * The tokens so far, of running choices too, with the expected share of the prompt as cached.
     */
    private long usedTokens;

    private long reservedTokens;

    /** The latest extension, which must reach the limiter before the settlement does. */
    private CompletableFuture<?> extension = CompletableFuture.completedFuture(null);

    private boolean promptCounted;

    /**
     * Creates a permit.
     *
     * @param quota the reservation
     * @param choices the number of choices to wait for
     * @param multiplePrompts whether each choice has its own prompt
     * @param expectedCachedShare the share of the prompt that is probably cached
     * @param unlimited whether the choices have no token limit
     */
    Permit(
            AccessControl accessControl,
            QuotaRequest quota,
            int choices,
            boolean multiplePrompts,
            double expectedCachedShare,
            boolean unlimited) {
        this.expectedCachedShare = expectedCachedShare;
        this.multiplePrompts = multiplePrompts;
        this.accessControl = accessControl;
        this.quota = quota;
        this.reservedTokens = quota.tokens();
        this.unlimited = unlimited;
        this.openChoices = choices;
    }

    /** Returns how many tokens a prompt counts as in the limits. */
    static long countedTokens(long promptTokens, double cachedShare) {
        return Work.countedTokens(promptTokens, cachedShare, CACHED_TOKEN_PERCENT);
    }

    String id() {
        return quota.id();
    }

    /** Wraps a listener to count its tokens. Call once per choice. */
    public GenerationListener metered(GenerationListener listener) {
        return new MeteredListener(listener);
    }

    /** Settles a finished request that did not use {@link #metered}. */
    void settleTokens(long tokens) {
        settle(new Settlement(id(), quota.account(), tokens > 0, tokens));
    }

    void settle(Settlement settlement) {
        accessControl.allowances().settle(settlement);
    }

    /** A prompt that the choices share counts once, as for the choice that computed most of it. */
    private synchronized void onChoiceEnded(long prompt, long tokens, boolean serverError) {
        promptTokens = multiplePrompts ? promptTokens + prompt : Math.max(promptTokens, prompt);
        completionTokens += tokens;
        allServerErrors &= serverError;
        openChoices--;
        if (openChoices > 0) {
            return;
        }
        // A request rejected for lack of capacity, or failed by a server error, is not charged.
        boolean billable = !allServerErrors || completionTokens > 0;
        long total = billable ? promptTokens + completionTokens : 0;
        Settlement settlement = new Settlement(id(), quota.account(), billable, total);
        var _ = extension.thenRun(() -> settle(settlement));
    }

    private synchronized void onPromptCounted(int tokens) {
        if (multiplePrompts || !promptCounted) {
            usedTokens += countedTokens(tokens, expectedCachedShare);
        }
        promptCounted = true;
    }

    /** Counts generated tokens; the result says whether the quota allows more. */
    private synchronized CompletableFuture<Boolean> onGenerated(int tokens) {
        usedTokens += tokens;
        long used = usedTokens;
        if (!unlimited || used < reservedTokens) {
            return CompletableFuture.completedFuture(true);
        }
        if (!extension.isDone()) {
            return CompletableFuture.completedFuture(true); // the next token asks again
        }
        QuotaRequest larger = quota.extendedTo(used + EXTENSION_TOKENS);
        CompletableFuture<Boolean> result =
                accessControl
                        .allowances()
                        .acquire(larger)
                        .thenApply(decision -> onExtended(larger, decision) > used);
        extension = result;
        return result;
    }

    private synchronized long onExtended(QuotaRequest larger, LimitDecision decision) {
        if (decision instanceof LimitDecision.Granted granted) {
            reservedTokens = larger.tokens() - granted.deniedTokens();
        }
        return reservedTokens;
    }

    /** Counts the tokens of one choice. */
    private final class MeteredListener extends ForwardingListener {
        private final CachedShare cached = new CachedShare();
        private long tokens;
        private int promptTokens;
        private @Nullable GenerationRun run;

        MeteredListener(GenerationListener listener) {
            super(listener);
        }

        @Override
        public void onBegin(GenerationRun newRun) {
            run = newRun;
            super.onBegin(newRun);
        }

        @Override
        public void onEvent(GenerationEvent event) {
            cached.onEvent(event);
            switch (event.getEventCase()) {
                case STARTED -> {
                    promptTokens = event.getStarted().getPromptTokens();
                    onPromptCounted(promptTokens);
                }
                case DELTA ->
                        onTokens(event.getDelta().getTokensCount(), Objects.requireNonNull(run));
                case FINISHED -> {
                    promptTokens = event.getFinished().getPromptTokens();
                    long total = Math.max(tokens, event.getFinished().getCompletionTokens());
                    end(total, false);
                }
                case FAILED -> {
                    Problem.Kind kind = Wire.fromWire(event.getFailed().getProblem()).kind();
                    boolean serverError = kind.retryable() || kind == Problem.Kind.INTERNAL;
                    end(tokens, serverError && tokens == 0);
                }
                case PREFILLED, REROUTED, LEAVING, EVENT_NOT_SET -> {}
            }
            super.onEvent(event);
        }

        private void onTokens(int count, GenerationRun current) {
            tokens += count;
            var _ =
                    onGenerated(count)
                            .thenAccept(mayContinue -> {
                                if (!mayContinue) {
                                    current.finishAtQuota();
                                }
                            });
        }

        private void end(long completion, boolean serverError) {
            double share = cached.orExpected(expectedCachedShare);
            onChoiceEnded(countedTokens(promptTokens, share), completion, serverError);
        }

        @Override
        public void onAbandoned() {
            end(tokens, false);
            super.onAbandoned();
        }
    }
}
