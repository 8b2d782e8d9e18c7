package coop.sahkar.worker.ring;

import java.util.concurrent.atomic.LongAdder;

/** Counters of ring link events since the worker started. Used only for metrics. */
public final class RingCounters {
    final LongAdder sent = new LongAdder();
    final LongAdder received = new LongAdder();
    final LongAdder violations = new LongAdder();
    final LongAdder refusedSessions = new LongAdder();
    final LongAdder dropped = new LongAdder();
    final LongAdder brokenLinks = new LongAdder();
    final LongAdder refusedPeers = new LongAdder();
    final LongAdder fullMailboxes = new LongAdder();

    /** Messages handed to the network. */
    public long sent() {
        return sent.sum();
    }

    /** Messages received and validated. */
    public long received() {
        return received.sum();
    }

    /** Links closed because the peer violated the protocol. */
    public long violations() {
        return violations.sum();
    }

    /**
     * Sessions rejected because the ticket expired, the shard is not loaded or the worker is full.
     */
    public long refusedSessions() {
        return refusedSessions.sum();
    }

    /**
     * Frames, tokens and other messages dropped because their session ended or their epoch is
     * stale.
     */
    public long dropped() {
        return dropped.sum();
    }

    /** Inbound and outbound links that ended without this worker closing them. */
    public long brokenLinks() {
        return brokenLinks.sum();
    }

    /** Handshakes and calls rejected because of the peer's certificate. */
    public long refusedPeers() {
        return refusedPeers.sum();
    }

    /** Number of times reading from a peer paused because a stage's mailbox was full. */
    public long fullMailboxes() {
        return fullMailboxes.sum();
    }
}
