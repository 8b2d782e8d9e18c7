package coop.sahkar.worker.agent.control;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.v1.LinkKind;
import coop.sahkar.proto.v1.MeasurePeers;
import coop.sahkar.proto.v1.PeerEndpoint;
import coop.sahkar.proto.v1.PeerLatencies;
import coop.sahkar.proto.v1.PeerLatency;
import coop.sahkar.worker.peers.PingTarget;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.function.Function;

/** Converts peer lists from protobuf, and measured latencies to protobuf. */
public final class MeasureAdapter {
    private MeasureAdapter() {}

    /** Returns the peers to measure, skipping entries that exceed the protocol limits. */
    public static List<PingTarget> fromWire(MeasurePeers wire) {
        List<PingTarget> peers = new ArrayList<>();
        for (PeerEndpoint peer : wire.getPeersList()) {
            boolean withinLimits =
                    peers.size() < Limits.MAX_MEASURED_PEERS
                            && peer.getWorkerId().length() <= Limits.MAX_WORKER_ID
                            && peer.getEndpoint().length() <= Limits.MAX_ENDPOINT;
            if (withinLimits) {
                peers.add(new PingTarget(peer.getWorkerId(), peer.getEndpoint()));
            }
        }
        return peers;
    }

    public static PeerLatencies toWire(
            SortedMap<String, Integer> micros, Function<String, LinkKind> kinds) {
        PeerLatencies.Builder latencies = PeerLatencies.newBuilder();
        micros.forEach((peer, latency) ->
                latencies.addPeers(
                        PeerLatency.newBuilder()
                                .setWorkerId(peer)
                                .setMicros(latency)
                                .setKind(kinds.apply(peer))));
        return latencies.build();
    }
}
