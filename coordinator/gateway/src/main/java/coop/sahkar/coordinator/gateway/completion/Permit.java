package coop.sahkar.coordinator.gateway.completion;

import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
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
import coop.sahkar.proto.v1.TokenizeReply;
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

    /** The share of its tokens that counts against the limits. */
    private final int percent;

    /** The estimated tokens of the input as it was sent. */
    private final long inputTokens;

    /** The part of them that truncation has removed. */
    private long droppedTokens;

    private boolean multiplePrompts;
    private double expectedCachedShare;
    private boolean unlimited;
    private boolean failedByCaller;
    private int choices;

    /** Whether all that has ended so far got nothing, through no fault of the caller. */
    private boolean refunded;

    private int endedChoices;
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
     * @param quota what the request is expected to use
     * @param inputTokens the estimated tokens of the input, before any truncation
     */
    Permit(AccessControl accessControl, QuotaRequest quota, long inputTokens, int percent) {
        this.accessControl = accessControl;
        this.percent = percent;
        this.quota =
                new QuotaRequest(
                        quota.id(),
                        quota.account(),
                        quota.sessions(),
                        weigh(quota.tokens()),
                        quota.workload());
        this.reservedTokens = quota.tokens();
        this.inputTokens = inputTokens;
    }

    /** The reservation to acquire. */
    QuotaRequest quota() {
        return quota;
    }

    private long weigh(long tokens) {
        return Math.ceilDiv(tokens * percent, 100);
    }

    /**
     * Starts to wait for the choices of a request that has been prepared.
     *
     * @param tokens what it is now expected to use
     * @param withoutLimit whether the choices have no token limit
     */
    synchronized void begin(RateLimiter.Demand prepared, long tokens, boolean withoutLimit) {
        choices = prepared.choices();
        multiplePrompts = !prepared.others().isEmpty();
        expectedCachedShare = prepared.cachedShare();
        unlimited = withoutLimit;
        onTruncated(prepared.inputTokens());
        if (tokens > reservedTokens) {
            var _ = extendTo(tokens);
        }
    }

    /** Records the estimated tokens that are left of the input. */
    synchronized void onTruncated(long keptTokens) {
        droppedTokens = Math.max(0, inputTokens - keptTokens);
    }

    /** Returns how many tokens a prompt counts as in the limits. */
    static long countedTokens(long promptTokens, double cachedShare) {
        return Work.countedTokens(promptTokens, cachedShare, CACHED_TOKEN_PERCENT);
    }

    /** Wraps a listener to count its tokens. Call once per choice. */
    public GenerationListener metered(GenerationListener listener) {
        return new MeteredListener(listener);
    }

    /** Records why a request that does not use {@link #metered} is about to end. */
    synchronized void onFailed(Problem problem) {
        failedByCaller = !isServerError(problem);
        refunded = !failedByCaller;
    }

    private static boolean isServerError(Problem problem) {
        return problem.kind().retryable() || problem.kind() == Problem.Kind.INTERNAL;
    }

    /** Settles a request that failed before any generation started. */
    synchronized void settleFailure(Problem problem) {
        onFailed(problem);
        settleTokens(0);
    }

    /**
     * Settles a request that only tokenized, and returns the reply.
     *
     * @throws InvalidRequestException with the reply's problem; nothing is settled then
     */
    public TokenizeReply settleTokenized(TokenizeReply reply) {
        if (reply.hasProblem()) {
            throw new InvalidRequestException(Wire.fromWire(reply.getProblem()));
        }
        settleTokenized(reply.getTokensCount());
        return reply;
    }

    /** Settles a request that only tokenized or detokenized so many tokens. */
    public synchronized void settleTokenized(long tokens) {
        settle(true, countedTokens(tokens, 1));
    }

    /**
     * Settles a request that has computed so many tokens. Input that was read but not computed
     * counts like a cached prompt. A request that got nothing, for lack of capacity or by a server
     * error, is not charged.
     */
    synchronized void settleTokens(long tokens) {
        long onlyRead = tokens == 0 && failedByCaller ? inputTokens : droppedTokens;
        boolean billable = !refunded || tokens > 0;
        settle(billable, billable ? tokens + countedTokens(onlyRead, 1) : 0);
    }

    private void settle(boolean billable, long tokens) {
        Settlement settlement =
                new Settlement(quota.id(), quota.account(), billable, weigh(tokens));
        var _ = extension.thenRun(() -> accessControl.allowances().settle(settlement));
    }

    /** A prompt that the choices share counts once, as for the choice that computed most of it. */
    private synchronized void onChoiceEnded(long prompt, long tokens, boolean serverError) {
        promptTokens = multiplePrompts ? promptTokens + prompt : Math.max(promptTokens, prompt);
        completionTokens += tokens;
        refunded = serverError && (refunded || endedChoices == 0);
        if (++endedChoices == choices) {
            settleTokens(refunded ? 0 : promptTokens + completionTokens);
        }
    }

    private synchronized void onChoiceFailed(boolean serverError) {
        failedByCaller |= !serverError;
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
        return extendTo(used + EXTENSION_TOKENS).thenApply(reserved -> reserved > used);
    }

    /** Raises the reservation as far as the daily limits allow, and returns its new size. */
    private CompletableFuture<Long> extendTo(long tokens) {
        QuotaRequest larger = quota.extendedTo(weigh(tokens));
        CompletableFuture<Long> result =
                accessControl
                        .allowances()
                        .acquire(larger)
                        .thenApply(decision -> onExtended(tokens, decision));
        extension = result;
        return result;
    }

    private synchronized long onExtended(long tokens, LimitDecision decision) {
        if (decision instanceof LimitDecision.Granted granted) {
            reservedTokens = tokens - granted.deniedTokens() * 100 / Math.max(1, percent);
        }
        return reservedTokens;
    }

    private synchronized double expectedCachedShare() {
        return expectedCachedShare;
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
                    boolean serverError =
                            isServerError(Wire.fromWire(event.getFailed().getProblem()));
                    onChoiceFailed(serverError);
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
            double share = cached.orExpected(expectedCachedShare());
            onChoiceEnded(countedTokens(promptTokens, share), completion, serverError);
        }

        @Override
        public void onAbandoned() {
            end(tokens, false);
            super.onAbandoned();
        }
    }
}
