package coop.sahkar.worker.agent.config;

import coop.sahkar.base.Backoff;
import coop.sahkar.proto.Problem;

/**
 * The backoff for reconnecting to a coordinator.
 *
 * @param lost used when the connection failed or broke, or the coordinators had no leader
 * @param refused used when the coordinator rejected the worker
 */
public record ReconnectPolicy(Backoff lost, Backoff refused) {
    /**
     * 0.5 to 4 s after a lost connection, well within a lease, so that a coordinator that returns
     * from a long outage does not consider its workers lost. 30 s to 10 min after a rejection.
     */
    public static final ReconnectPolicy DEFAULT =
            new ReconnectPolicy(new Backoff(500, 4_000), new Backoff(30_000, 600_000));

    /** Returns a copy that backs off for longer, if a large pool's coordinator asks for that. */
    public ReconnectPolicy withMaxLostMillis(long millis) {
        return new ReconnectPolicy(
                new Backoff(
                        lost.firstMillis(),
                        Math.max(lost.maxMillis(), Math.min(millis, refused.firstMillis()))),
                refused);
    }

    /** The backoff after a rejection of this kind. */
    public Backoff after(Problem.Kind refusal) {
        return refusal == Problem.Kind.NOT_LEADER ? lost : refused;
    }
}
