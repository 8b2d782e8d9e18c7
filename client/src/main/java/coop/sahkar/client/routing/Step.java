package coop.sahkar.client.routing;

import java.util.List;

/** The router's decision for a request. */
public sealed interface Step {
    /** Send the request to this candidate now. */
    record Ask(Candidate candidate) implements Step {}

    /** No candidate is available yet: wait, then decide again. */
    record Wait(long millis) implements Step {}

    /**
     * No candidate is left, or another attempt is pointless.
     *
     * @param skipped the candidates that are not tried, with reasons
     */
    record GiveUp(List<Skipped> skipped) implements Step {
        public GiveUp {
            skipped = List.copyOf(skipped);
        }
    }

    /**
     * A candidate that is not tried.
     *
     * @param candidate the provider and model
     * @param reason a phrase to follow the provider's name, such as "does not support tools"
     * @param readyInMillis the time until it is available; {@link Long#MAX_VALUE} if never for this
     *     request
     */
    record Skipped(Candidate candidate, String reason, long readyInMillis) {}
}
