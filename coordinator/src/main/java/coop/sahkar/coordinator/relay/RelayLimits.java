package coop.sahkar.coordinator.relay;

import coop.sahkar.coordinator.state.rules.Transition;

/** The relay's fixed limits. Its bandwidth limit comes from the policy. */
final class RelayLimits {
    /** Every worker may need every coordinator's relay, and publishers use it too. */
    static final int MAX_WORKERS = Transition.MAX_WORKERS + 1024;

    /** Includes calls that the worker has not accepted yet. */
    static final int MAX_TUNNELS_PER_WORKER = 256;

    /** A call fails if the worker does not accept it within this time. */
    static final long ACCEPT_TIMEOUT_MILLIS = 5_000;

    /** A tunnel without traffic for this long is closed; live links send probes more often. */
    static final long IDLE_TIMEOUT_MILLIS = 120_000;

    /** The interval between checks for idle tunnels. */
    static final long SWEEP_MILLIS = 10_000;

    /** The number of chunks that may be queued for a local socket. */
    static final int SOCKET_QUEUE_CHUNKS = 4;

    /** The burst allowed after a pause, in milliseconds at the full rate. */
    static final long BURST_MILLIS = 250;

    private RelayLimits() {}
}
