package coop.sahkar.worker.agent;

import coop.sahkar.proto.v1.PoolNotice;

/** The deadline of a drain, which moves while the handover makes progress. Has no clock. */
public final class DrainDeadline {
    private final long timeoutMillis;
    private final long latestMillis;
    private long deadlineMillis;
    private long remainingBytes;

    /**
     * Starts the timeout.
     *
     * @param timeoutMillis how long the drain may last without progress
     * @param maxMillis how long it may last in all
     */
    public DrainDeadline(long nowMillis, long timeoutMillis, long maxMillis) {
        this.timeoutMillis = timeoutMillis;
        this.latestMillis = nowMillis + Math.max(timeoutMillis, maxMillis);
        this.deadlineMillis = nowMillis + timeoutMillis;
    }

    /**
     * Restarts the timeout if replacements have downloaded more, or are loading, or if sessions are
     * moving. Sessions on a shard that is still assigned do not count, since new ones keep coming.
     *
     * @param movingSessions the sessions on shards that accept no new ones
     */
    public void observe(PoolNotice notice, int movingSessions, long nowMillis) {
        if (notice.getReplacementBytes() != remainingBytes
                || notice.getReplacementLoading()
                || movingSessions > 0) {
            deadlineMillis = Math.min(latestMillis, nowMillis + timeoutMillis);
        }
        remainingBytes = notice.getReplacementBytes();
    }

    public long millis() {
        return deadlineMillis;
    }
}
