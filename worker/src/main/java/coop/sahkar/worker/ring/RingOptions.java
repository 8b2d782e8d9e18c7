package coop.sahkar.worker.ring;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.Limits;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.HeapBudget;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * Settings and limits of a worker's ring links.
 *
 * @param workerId this worker's ID
 * @param loopbackCodecs codecs offered to a peer on this machine, in order of preference
 * @param remoteCodecs codecs offered to any other peer, in order of preference
 * @param connectTimeoutMillis time allowed for the peer's welcome on an outbound link, or its hello
 *     on an inbound link
 * @param keepAliveMillis each end sends at least two keepalives in this interval
 * @param keepAliveTimeoutMillis additional silence after which the peer counts as lost
 * @param maxQueuedMessages maximum messages queued for one peer; exceeding it breaks the link
 * @param maxQueuedBytes maximum size of the messages queued for all peers together; exceeding it
 *     breaks the fullest link
 * @param maxLinks maximum links to other workers, in each direction
 * @param maxSessions maximum sessions open on this worker
 * @param sessionIdleMillis a session without any message for this long is closed
 */
public record RingOptions(
        String workerId,
        List<HiddenCodec> loopbackCodecs,
        List<HiddenCodec> remoteCodecs,
        int connectTimeoutMillis,
        int keepAliveMillis,
        int keepAliveTimeoutMillis,
        int maxQueuedMessages,
        long maxQueuedBytes,
        int maxLinks,
        int maxSessions,
        long sessionIdleMillis) {

    /** The codecs offered to another machine by default, in order of preference. */
    public static final List<HiddenCodec> REMOTE_CODECS =
            List.of(HiddenCodec.F16, HiddenCodec.Q8, HiddenCodec.F32);

    /**
     * The codecs of a fast link between machines. With these, rounding is independent of timing.
     */
    public static final List<HiddenCodec> FAST_LINK_CODECS =
            List.of(HiddenCodec.F16, HiddenCodec.F32);

    /** Initial delay before reconnecting to a lost peer; doubles with each failure. */
    static final long FIRST_BACKOFF_MILLIS = 100;

    static final long MAX_BACKOFF_MILLIS = 5_000;

    /** Maximum links that were opened in advance and have not been used yet. */
    static final int MAX_PRECONNECTED_LINKS = 64;

    /** Maximum close messages kept per peer for resending on its next link. */
    static final int MAX_PENDING_CLOSES = 256;

    /**
     * How long a close message is kept. After this time the stage drops the idle session itself.
     */
    static final long PENDING_CLOSE_TTL_NANOS =
            TimeUnit.MILLISECONDS.toNanos(EngineLimits.DEFAULT.idleMillis());

    /** Delay before a message is offered again to a full mailbox. */
    static final long MAILBOX_RETRY_MILLIS = 1;

    /** Interval between checks for idle sessions. */
    public static final long SWEEP_INTERVAL_MILLIS = 10_000;

    /** Maximum frames or tokens in one message. */
    static final int MAX_BATCH = 1024;

    /** Maximum size of the HTTP/2 headers of one call. */
    static final int MAX_METADATA_BYTES = 16 * 1024;

    /** Maximum unread bytes in flight on one stream. */
    static final int FLOW_CONTROL_WINDOW_BYTES = 4 * 1024 * 1024;

    static final int MAX_CALLS_PER_CONNECTION = 1024;

    /** How long closing waits for in-flight messages. */
    static final long CLOSE_TIMEOUT_MILLIS = 2_000;

    public RingOptions {
        loopbackCodecs = List.copyOf(loopbackCodecs);
        remoteCodecs = List.copyOf(remoteCodecs);
        require(
                !workerId.isEmpty() && workerId.length() <= Limits.MAX_WORKER_ID,
                "a worker ID must have 1 to " + Limits.MAX_WORKER_ID + " characters");
        require(!loopbackCodecs.isEmpty() && !remoteCodecs.isEmpty(), "a link needs a codec");
        require(
                connectTimeoutMillis > 0 && keepAliveMillis > 0 && keepAliveTimeoutMillis > 0,
                "link timeouts must be positive");
        require(
                maxQueuedMessages > 0 && maxQueuedBytes > 0 && maxLinks > 0 && maxSessions > 0,
                "link limits must be positive");
        require(sessionIdleMillis > 0, "the idle time of sessions must be positive");
    }

    /**
     * Returns the defaults: F32 on loopback, where bandwidth is cheap, and over a network F16, or
     * Q8 where that is slow.
     */
    public static RingOptions defaults(String workerId) {
        return builder(workerId).build();
    }

    public static Builder builder(String workerId) {
        return new Builder(workerId);
    }

    private static void require(boolean condition, String message) {
        if (!condition) {
            throw new IllegalArgumentException(message);
        }
    }

    /** Builds the options by name; every setting has a default. */
    public static final class Builder {
        private final String workerId;
        private List<HiddenCodec> loopbackCodecs = List.of(HiddenCodec.F32, HiddenCodec.F16);
        private List<HiddenCodec> remoteCodecs = REMOTE_CODECS;
        private int connectTimeoutMillis = 5_000;
        private int keepAliveMillis = 10_000;
        private int keepAliveTimeoutMillis = 5_000;
        private int maxQueuedMessages = 4_096;
        private long maxQueuedBytes = HeapBudget.of(Long.MAX_VALUE).outboundBytes();
        private int maxLinks = 1_024;
        private int maxSessions = 4_096;
        private long sessionIdleMillis = 30 * 60_000L;

        private Builder(String workerId) {
            this.workerId = workerId;
        }

        /** Offers these codecs on every link, loopback or not. */
        public Builder codecs(List<HiddenCodec> value) {
            loopbackCodecs = value;
            remoteCodecs = value;
            return this;
        }

        public Builder connectTimeoutMillis(int value) {
            connectTimeoutMillis = value;
            return this;
        }

        public Builder maxQueuedBytes(long value) {
            maxQueuedBytes = value;
            return this;
        }

        public Builder maxLinks(int value) {
            maxLinks = value;
            return this;
        }

        public Builder maxSessions(int value) {
            maxSessions = value;
            return this;
        }

        public Builder sessionIdleMillis(long value) {
            sessionIdleMillis = value;
            return this;
        }

        public RingOptions build() {
            return new RingOptions(
                    workerId,
                    loopbackCodecs,
                    remoteCodecs,
                    connectTimeoutMillis,
                    keepAliveMillis,
                    keepAliveTimeoutMillis,
                    maxQueuedMessages,
                    maxQueuedBytes,
                    maxLinks,
                    maxSessions,
                    sessionIdleMillis);
        }
    }
}
