package coop.sahkar.worker.peers;

import coop.sahkar.proto.Limits;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * The peers that each coordinator wants measured, and their latencies. Pure; owned by one thread.
 *
 * <p>Latency is half the round-trip time, smoothed. It falls quickly, because noise cannot shorten
 * a round trip, and rises slowly. A peer that fails three measurements in a row is unreachable.
 */
final class PeerLatencyTable {
    /** The latency reported for an unreachable peer. */
    static final int UNREACHABLE = 0;

    /** Limit on measured peers across all coordinators. */
    static final int MAX_PEERS = 2 * Limits.MAX_MEASURED_PEERS;

    private static final int UNREACHABLE_AFTER_FAILURES = 3;
    private static final int DECREASE_DIVISOR = 2;
    private static final int INCREASE_DIVISOR = 4;

    private final SortedMap<String, List<PingTarget>> peersByCoordinator = new TreeMap<>();
    private final SortedMap<String, Measurement> measurements = new TreeMap<>();

    private static final class Measurement {
        final String endpoint;
        long micros;
        int failures;

        Measurement(String endpoint) {
            this.endpoint = endpoint;
        }
    }

    /** Replaces the list of peers that a coordinator wants measured. */
    void setPeers(String coordinator, List<PingTarget> peers) {
        peersByCoordinator.put(coordinator, List.copyOf(peers));
        SortedMap<String, String> endpoints = new TreeMap<>();
        allPeers().forEach(peer -> endpoints.put(peer.workerId(), peer.endpoint()));
        measurements
                .entrySet()
                .removeIf(
                        entry -> !entry.getValue().endpoint.equals(endpoints.get(entry.getKey())));
    }

    /** The peers to measure. */
    List<PingTarget> allPeers() {
        SortedMap<String, PingTarget> result = new TreeMap<>();
        for (List<PingTarget> requested : peersByCoordinator.values()) {
            for (PingTarget peer : requested) {
                if (result.size() < MAX_PEERS) {
                    result.putIfAbsent(peer.workerId(), peer);
                }
            }
        }
        return new ArrayList<>(result.values());
    }

    /**
     * Records a measurement.
     *
     * @param roundTripNanos empty if the peer did not reply
     */
    void record(PingTarget peer, OptionalLong roundTripNanos) {
        Measurement measurement =
                measurements.computeIfAbsent(
                        peer.workerId(), _ -> new Measurement(peer.endpoint()));
        if (roundTripNanos.isEmpty()) {
            measurement.failures++;
            return;
        }
        measurement.failures = 0;
        long micros = Math.max(1, roundTripNanos.getAsLong() / 2_000);
        if (measurement.micros == 0) {
            measurement.micros = micros;
        } else {
            measurement.micros +=
                    (micros - measurement.micros)
                            / (micros < measurement.micros ? DECREASE_DIVISOR : INCREASE_DIVISOR);
        }
    }

    /**
     * Sets a peer's latency from a round trip that is smoothed already.
     *
     * @param roundTripNanos 0 if it is unknown
     */
    void replace(PingTarget peer, long roundTripNanos) {
        measurements.remove(peer.workerId());
        if (roundTripNanos > 0) {
            record(peer, OptionalLong.of(roundTripNanos));
        }
    }

    /**
     * One-way latency in microseconds, by worker id, for the peers that a coordinator requested.
     */
    SortedMap<String, Integer> latencies(String coordinator) {
        SortedMap<String, Integer> result = new TreeMap<>();
        for (PingTarget peer : peersByCoordinator.getOrDefault(coordinator, List.of())) {
            Measurement measurement = measurements.get(peer.workerId());
            if (measurement != null && measurement.failures >= UNREACHABLE_AFTER_FAILURES) {
                result.put(peer.workerId(), UNREACHABLE);
            } else if (measurement != null && measurement.micros > 0) {
                result.put(peer.workerId(), (int) Math.min(Integer.MAX_VALUE, measurement.micros));
            }
        }
        return result;
    }

    /** The latencies for each requesting coordinator, by coordinator name. */
    Map<String, SortedMap<String, Integer>> latencies() {
        Map<String, SortedMap<String, Integer>> result = new TreeMap<>();
        peersByCoordinator
                .keySet()
                .forEach(coordinator -> result.put(coordinator, latencies(coordinator)));
        return result;
    }
}
