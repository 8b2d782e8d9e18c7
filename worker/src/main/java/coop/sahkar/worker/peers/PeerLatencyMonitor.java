package coop.sahkar.worker.peers;

import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Periodically measures the latency to the peers that coordinators name, one peer at a time, and
 * reports to each coordinator the peers it requested. Uses its own thread, because pings block.
 */
public final class PeerLatencyMonitor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(PeerLatencyMonitor.class);
    private static final int MIN_INTERVAL_MILLIS = 1_000;
    private static final int MAX_INTERVAL_MILLIS = 600_000;

    /** Lets further updates to the peer list arrive before a round starts. */
    private static final int INITIAL_DELAY_MILLIS = 200;

    private final Pinger pinger;
    private final ToLongFunction<PingTarget> relayedRoundTrip;
    private final Consumer<Map<String, SortedMap<String, Integer>>> listener;
    private final ScheduledExecutorService executor;
    private final PeerLatencyTable table = new PeerLatencyTable();
    private int roundIntervalMillis = MAX_INTERVAL_MILLIS;
    private @Nullable Future<?> nextRound;

    /**
     * Creates a monitor that is idle until {@link #setPeers} is called.
     *
     * @param listener receives, for each requesting coordinator, the one-way latency in
     *     microseconds by worker id, 0 if unreachable; called on the monitor's thread after each
     *     round
     * @param transport connects to peers
     * @param relayedRoundTrip the round trip of the ring link to a peer that has no port to ping,
     *     in nanoseconds; 0 if it is unknown
     */
    public PeerLatencyMonitor(
            Consumer<Map<String, SortedMap<String, Integer>>> listener,
            Transport transport,
            ToLongFunction<PingTarget> relayedRoundTrip,
            Time time) {
        this(new GrpcPinger(transport, time), relayedRoundTrip, listener, time);
    }

    PeerLatencyMonitor(
            Pinger pinger,
            ToLongFunction<PingTarget> relayedRoundTrip,
            Consumer<Map<String, SortedMap<String, Integer>>> listener,
            Time time) {
        this.pinger = pinger;
        this.relayedRoundTrip = relayedRoundTrip;
        this.executor = time.newScheduler("peer-latency");
        this.listener = listener;
    }

    /**
     * Replaces the list of peers that a coordinator wants measured.
     *
     * @param intervalMillis delay between rounds; clamped to the allowed range
     */
    public void setPeers(String coordinator, List<PingTarget> peers, int intervalMillis) {
        try {
            executor.execute(() -> {
                roundIntervalMillis =
                        Math.clamp(intervalMillis, MIN_INTERVAL_MILLIS, MAX_INTERVAL_MILLIS);
                table.setPeers(coordinator, peers);
                pinger.retainConnections(table.allPeers());
                schedule(INITIAL_DELAY_MILLIS);
            });
        } catch (RejectedExecutionException closing) {
            LOG.debug("Ignoring a peer list: the worker is closing");
        }
    }

    private void schedule(int millis) {
        if (nextRound != null) {
            nextRound.cancel(false);
        }
        nextRound = executor.schedule(this::measure, millis, TimeUnit.MILLISECONDS);
    }

    private void measure() {
        for (PingTarget peer : table.allPeers()) {
            if (executor.isShutdown()) {
                return;
            }
            if (RelayEndpoint.relayed(peer.endpoint())) {
                table.replace(peer, relayedRoundTrip.applyAsLong(peer));
            } else {
                table.record(peer, pinger.roundTripNanos(peer));
            }
        }
        Map<String, SortedMap<String, Integer>> latencies = new TreeMap<>(table.latencies());
        latencies.values().removeIf(Map::isEmpty);
        listener.accept(latencies);
        if (!executor.isShutdown()) {
            schedule(roundIntervalMillis);
        }
    }

    @Override
    public void close() {
        executor.shutdownNow();
        try {
            if (!executor.awaitTermination(MIN_INTERVAL_MILLIS, TimeUnit.MILLISECONDS)) {
                LOG.debug("A ping is still in progress at shutdown");
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        pinger.close();
    }
}
