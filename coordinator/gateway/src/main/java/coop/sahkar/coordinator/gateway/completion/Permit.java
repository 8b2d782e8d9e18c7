package coop.sahkar.coordinator.gateway.completion;

import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.generation.CachedShare;
import coop.sahkar.coordinator.gateway.generation.ForwardingListener;
import coop.sahkar.coordinator.gateway.generation.GenerationListener;
import coop.sahkar.coordinator.limits.Settlement;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.GenerationEvent;

/**
 * A rate limiter permit for one request. Counts the tokens that its choices use, and settles the
 * reservation when the last one ends, whatever the outcome. Thread-safe.
 */
public final class Permit {
    /** The weight of a cached prompt token in every limit, in percent of a computed one. */
    private static final int CACHED_TOKEN_PERCENT = 2;

    private final AccessControl accessControl;
    private final String id;
    private final Caller caller;
    private final boolean multiplePrompts;
    private final double expectedCachedShare;
    private int openChoices;
    private boolean allServerErrors = true;
    private long promptTokens;
    private long completionTokens;

    /**
     * Creates a permit.
     *
     * @param id the reservation id
     * @param choices the number of choices to wait for
     * @param multiplePrompts whether each choice has its own prompt
     * @param expectedCachedShare the share of the prompt that is probably cached
     */
    Permit(
            AccessControl accessControl,
            String id,
            Caller caller,
            int choices,
            boolean multiplePrompts,
            double expectedCachedShare) {
        this.expectedCachedShare = expectedCachedShare;
        this.multiplePrompts = multiplePrompts;
        this.accessControl = accessControl;
        this.id = id;
        this.caller = caller;
        this.openChoices = choices;
    }

    /** Returns how many tokens a prompt counts as in the limits. */
    static long countedTokens(long promptTokens, double cachedShare) {
        return Work.countedTokens(promptTokens, cachedShare, CACHED_TOKEN_PERCENT);
    }

    String id() {
        return id;
    }

    /** Wraps a listener to count its tokens. Call once per choice. */
    public GenerationListener metered(GenerationListener listener) {
        return new MeteredListener(listener);
    }

    /** Settles a finished request that did not use {@link #metered}. */
    void settleTokens(long tokens) {
        settle(new Settlement(id, caller.account(), tokens > 0, tokens));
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
        settle(new Settlement(id, caller.account(), billable, total));
    }

    /** Counts the tokens of one choice. */
    private final class MeteredListener extends ForwardingListener {
        private final CachedShare cached = new CachedShare();
        private long tokens;
        private int promptTokens;

        MeteredListener(GenerationListener listener) {
            super(listener);
        }

        @Override
        public void onEvent(GenerationEvent event) {
            cached.onEvent(event);
            switch (event.getEventCase()) {
                case STARTED -> promptTokens = event.getStarted().getPromptTokens();
                case DELTA -> tokens += event.getDelta().getTokensCount();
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
