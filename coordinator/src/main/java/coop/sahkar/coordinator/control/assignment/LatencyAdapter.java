package coop.sahkar.coordinator.control.assignment;

import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.routing.LatencyProbePlan;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.v1.MeasurePeers;
import coop.sahkar.proto.v1.PeerEndpoint;
import coop.sahkar.proto.v1.PeerLatencies;
import coop.sahkar.proto.v1.PeerLatency;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Collectors;

/** Converts latency measurement requests and workers' results to and from protobuf. */
public final class LatencyAdapter {
    private LatencyAdapter() {}

    public static MeasurePeers of(
            PoolState state, SortedMap<String, WorkerPresence> presence, List<String> peers) {
        MeasurePeers.Builder measure =
                MeasurePeers.newBuilder().setIntervalMillis(LatencyProbePlan.INTERVAL_MILLIS);
        for (String id : peers) {
            WorkerRecord peer = state.workers().get(id);
            WorkerPresence status = presence.get(id);
            if (peer != null && status != null) {
                String endpoint = status.endpointOr(peer.endpoint());
                measure.addPeers(PeerEndpoint.newBuilder().setWorkerId(id).setEndpoint(endpoint));
            }
        }
        return measure.build();
    }

    /**
     * Returns the reported latencies in microseconds, by peer id.
     *
     * @throws IllegalArgumentException if the report exceeds a limit
     */
    public static SortedMap<String, Integer> fromWire(PeerLatencies latencies) {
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

    /** Returns the wire number of each reported link's kind, by peer id. */
    public static Map<String, Integer> kinds(PeerLatencies latencies) {
        return latencies.getPeersList().stream()
                .collect(
                        Collectors.toMap(
                                PeerLatency::getWorkerId,
                                PeerLatency::getKindValue,
                                (_, last) -> last));
    }

    /** Returns one worker's known latencies, for the status. */
    public static List<PeerLatency> of(LatencyTable latencies, String workerId, long nowMillis) {
        return latencies.of(workerId, nowMillis).entrySet().stream()
                .map(entry ->
                        PeerLatency.newBuilder()
                                .setWorkerId(entry.getKey())
                                .setMicros(entry.getValue())
                                .setKindValue(latencies.kind(workerId, entry.getKey()))
                                .build())
                .toList();
    }
}
