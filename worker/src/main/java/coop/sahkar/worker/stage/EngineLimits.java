package coop.sahkar.worker.stage;

import java.util.concurrent.TimeUnit;

/**
 * The limits and timeouts of a stage engine.
 *
 * @param mailboxMessages maximum messages in the mailbox
 * @param queueBytes maximum bytes of rows in the mailbox and in the queues after it, until the
 *     worker sets the stage's share of its heap budget
 * @param idleMillis a session without frames or probes for this long ends; extended on stages with
 *     slow batches. A head cannot probe during its own batch, so this exceeds the longest batch of
 *     a large model on a CPU, and only affects sessions whose close message was lost
 * @param stallMillis a generation fails if no stage has advanced or had work for this long
 * @param resendRetryMillis how long a stage waits for missing positions before repeating its resend
 *     request
 * @param retryAfterMillis the retry delay reported to a session rejected for lack of capacity
 * @param closeTimeoutMillis how long closing the engine waits for a running batch
 * @param timeoutFactor multiplies every timeout of the engine, including those above
 */
public record EngineLimits(
        int mailboxMessages,
        long queueBytes,
        long idleMillis,
        long stallMillis,
        long resendRetryMillis,
        int retryAfterMillis,
        long closeTimeoutMillis,
        int timeoutFactor) {

    /**
     * How long a session with a broken route keeps its reservation, so that a repair can take it
     * over. Longer than the head searches for another route. Afterwards the session is cached.
     */
    public static final long ORPHAN_MILLIS = 15_000;

    /** The limits used in production. */
    public static final EngineLimits DEFAULT = builder().build();

    /** On a slow stage, the idle timeout is at least this many batch durations. */
    private static final int IDLE_BATCHES = 32;

    public EngineLimits {
        if (mailboxMessages < 1
                || queueBytes < 1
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
                queueBytes,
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
        private long queueBytes = HeapBudget.DEFAULT.inboundBytes();
        private long idleMillis = 180_000;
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

        public Builder queueBytes(long value) {
            queueBytes = value;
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
                    queueBytes,
                    idleMillis,
                    stallMillis,
                    resendRetryMillis,
                    retryAfterMillis,
                    closeTimeoutMillis,
                    timeoutFactor);
        }
    }
}
