package coop.sahkar.worker.stage;

import java.util.concurrent.TimeUnit;

/**
 * The limits and timeouts of a stage engine.
 *
 * @param mailboxMessages maximum messages in the mailbox
 * @param mailboxRows maximum rows waiting in the mailbox and in the queues after it
 * @param replayBytes maximum bytes of hidden states resent to one stage at once; the rest follows
 *     on the next tick
 * @param idleMillis a session without messages for this long is dropped; extended on stages with
 *     slow batches. Longer than the head's stall timeout, so it only affects sessions whose close
 *     message was lost
 * @param stallMillis a generation fails if no token arrives for this long
 * @param resendRetryMillis how long a stage waits for missing positions before repeating its resend
 *     request
 * @param retryAfterMillis the retry delay reported to a session rejected for lack of capacity
 * @param closeTimeoutMillis how long closing the engine waits for a running batch
 * @param timeoutFactor multiplies every timeout of the engine, including those above
 */
public record EngineLimits(
        int mailboxMessages,
        int mailboxRows,
        long replayBytes,
        long idleMillis,
        long stallMillis,
        long resendRetryMillis,
        int retryAfterMillis,
        long closeTimeoutMillis,
        int timeoutFactor) {

    /**
     * How long a stage keeps a session with a broken route, so that a repair can reuse it. Longer
     * than the head searches for another route. If the pool must first restore the missing layers,
     * the stage's KV cache is recomputed.
     */
    public static final long ORPHAN_MILLIS = 15_000;

    /** The limits used in production. */
    public static final EngineLimits DEFAULT = builder().build();

    /** On a slow stage, the idle timeout is at least this many batch durations. */
    private static final int IDLE_BATCHES = 32;

    public EngineLimits {
        if (mailboxMessages < 1
                || mailboxRows < 1
                || replayBytes < 1
                || idleMillis < stallMillis
                || stallMillis < 1
                || resendRetryMillis < 1
                || retryAfterMillis < 0
                || closeTimeoutMillis < 1
                || timeoutFactor < 1) {
            throw new IllegalArgumentException("engine limits are out of range or inconsistent");
        }
    }

    public static Builder builder() {
        return new Builder();
    }

    public EngineLimits withTimeoutFactor(int factor) {
        return new EngineLimits(
                mailboxMessages,
                mailboxRows,
                replayBytes,
                idleMillis,
                stallMillis,
                resendRetryMillis,
                retryAfterMillis,
                closeTimeoutMillis,
                factor);
    }

    /** Applies the timeout factor to a timeout in any unit. */
    public long scaleTimeout(long timeout) {
        return timeout * timeoutFactor;
    }

    /**
     * Returns how long a session may go without messages.
     *
     * @param batchNanos the duration of the slowest recent batch
     */
    public long idleTimeoutNanos(long batchNanos) {
        return scaleTimeout(
                Math.max(TimeUnit.MILLISECONDS.toNanos(idleMillis), IDLE_BATCHES * batchNanos));
    }

    /** Builds the limits by name; every setting has a default. */
    public static final class Builder {
        private int mailboxMessages = 4096;
        private int mailboxRows = 4096;
        private long replayBytes = 4L << 20;
        private long idleMillis = 60_000;
        private long stallMillis = 20_000;
        private long resendRetryMillis = 2_000;
        private int retryAfterMillis = 1_000;
        private long closeTimeoutMillis = 10_000;
        private int timeoutFactor = 1;

        private Builder() {}

        public Builder mailboxMessages(int value) {
            mailboxMessages = value;
            return this;
        }

        public Builder mailboxRows(int value) {
            mailboxRows = value;
            return this;
        }

        public Builder replayBytes(long value) {
            replayBytes = value;
            return this;
        }

        public Builder idleMillis(long value) {
            idleMillis = value;
            return this;
        }

        public Builder resendRetryMillis(long value) {
            resendRetryMillis = value;
            return this;
        }

        public Builder retryAfterMillis(int value) {
            retryAfterMillis = value;
            return this;
        }

        public Builder closeTimeoutMillis(long value) {
            closeTimeoutMillis = value;
            return this;
        }

        public EngineLimits build() {
            return new EngineLimits(
                    mailboxMessages,
                    mailboxRows,
                    replayBytes,
                    idleMillis,
                    stallMillis,
                    resendRetryMillis,
                    retryAfterMillis,
                    closeTimeoutMillis,
                    timeoutFactor);
        }
    }
}
