package coop.sahkar.coordinator.control;

import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.routing.LatencyProbePlan;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.v1.MeasurePeers;
import coop.sahkar.proto.v1.PeerEndpoint;
import coop.sahkar.proto.v1.PeerLatencies;
import coop.sahkar.proto.v1.PeerLatency;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/** Converts latency measurement requests and workers' results to and from protobuf. */
final class LatencyAdapter {
    private LatencyAdapter() {}

    static MeasurePeers of(PoolState state, List<String> peers) {
        MeasurePeers.Builder measure =
                MeasurePeers.newBuilder().setIntervalMillis(LatencyProbePlan.INTERVAL_MILLIS);
        for (String id : peers) {
            WorkerRecord peer = state.workers().get(id);
            if (peer != null) {
                measure.addPeers(
                        PeerEndpoint.newBuilder().setWorkerId(id).setEndpoint(peer.endpoint()));
            }
        }
        return measure.build();
    }

    /**
     * Returns the reported latencies in microseconds, by peer id.
     *
     * @throws IllegalArgumentException if the report exceeds a limit
     */
    static SortedMap<String, Integer> fromWire(PeerLatencies latencies) {
        if (latencies.getPeersCount() > Limits.MAX_MEASURED_PEERS) {
            throw new IllegalArgumentException(
                    "a worker reports latencies to %d peers; at most %d are allowed"
                            .formatted(latencies.getPeersCount(), Limits.MAX_MEASURED_PEERS));
        }
        SortedMap<String, Integer> micros = new TreeMap<>();
        for (PeerLatency peer : latencies.getPeersList()) {
            if (peer.getWorkerId().length() > Limits.MAX_WORKER_ID) {
                throw new IllegalArgumentException(
                        "a worker reports a latency to a peer whose id is too long");
            }
            int latency = peer.getMicros();
            micros.put(peer.getWorkerId(), latency < 0 ? Integer.MAX_VALUE : latency);
        }
        return micros;
    }

    static List<PeerLatency> toWire(SortedMap<String, Integer> micros) {
        return micros.entrySet().stream()
                .map(entry ->
                        PeerLatency.newBuilder()
                                .setWorkerId(entry.getKey())
                                .setMicros(entry.getValue())
                                .build())
                .toList();
    }

    /** Returns one worker's known latencies, for the status. */
    static List<PeerLatency> of(LatencyTable latencies, String workerId, long nowMillis) {
        return toWire(latencies.of(workerId, nowMillis));
    }
}
