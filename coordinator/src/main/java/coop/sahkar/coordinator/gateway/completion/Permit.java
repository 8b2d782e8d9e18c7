package coop.sahkar.coordinator.gateway.completion;

import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.generation.ForwardingListener;
import coop.sahkar.coordinator.gateway.generation.GenerationListener;
import coop.sahkar.coordinator.limits.Settlement;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.GenerationEvent;

/**
 * A rate limiter permit for one request. Counts the tokens that its choices use, and settles the
 * reservation when the last one ends, whatever the outcome. Thread-safe.
 */
public final class Permit {
    private final AccessControl accessControl;
    private final String id;
    private final Caller caller;
    private final boolean multiplePrompts;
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
     */
    Permit(
            AccessControl accessControl,
            String id,
            Caller caller,
            int choices,
            boolean multiplePrompts) {
        this.multiplePrompts = multiplePrompts;
        this.accessControl = accessControl;
        this.id = id;
        this.caller = caller;
        this.openChoices = choices;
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

    /**
     * Records a choice's prompt length.
     *
     * @param previous the length that the same choice reported earlier
     */
    private synchronized void addPromptTokens(int tokens, int previous) {
        promptTokens =
                multiplePrompts ? promptTokens + tokens - previous : Math.max(promptTokens, tokens);
    }

    private synchronized void onChoiceEnded(long tokens, boolean serverError) {
        completionTokens += tokens;
        allServerErrors &= serverError;
        openChoices--;
        if (openChoices > 0) {
            return;
        }
        // A request rejected for lack of capacity, or failed by a server error, is not charged.
        boolean billable = !allServerErrors || completionTokens > 0;
        long prompt = billable ? promptTokens : 0;
        settle(new Settlement(id, caller.account(), billable, prompt + completionTokens));
    }

    /** Counts the tokens of one choice. */
    private final class MeteredListener extends ForwardingListener {
        private long tokens;
        private int promptTokens;

        MeteredListener(GenerationListener listener) {
            super(listener);
        }

        @Override
        public void onEvent(GenerationEvent event) {
            switch (event.getEventCase()) {
                case STARTED -> updatePromptTokens(event.getStarted().getPromptTokens());
                case DELTA -> tokens += event.getDelta().getTokensCount();
                case FINISHED -> {
                    updatePromptTokens(event.getFinished().getPromptTokens());
                    long total = Math.max(tokens, event.getFinished().getCompletionTokens());
                    onChoiceEnded(total, false);
                }
                case FAILED -> {
                    Problem.Kind kind = Wire.fromWire(event.getFailed().getProblem()).kind();
                    boolean serverError = kind.retryable() || kind == Problem.Kind.INTERNAL;
                    onChoiceEnded(tokens, serverError && tokens == 0);
                }
                case PREFILLED, REROUTED, LEAVING, EVENT_NOT_SET -> {}
            }
            super.onEvent(event);
        }

        private void updatePromptTokens(int prompt) {
            addPromptTokens(prompt, promptTokens);
            promptTokens = prompt;
        }

        @Override
        public void onAbandoned() {
            onChoiceEnded(tokens, false);
            super.onAbandoned();
        }
    }
}
