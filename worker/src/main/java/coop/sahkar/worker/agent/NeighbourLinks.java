package coop.sahkar.worker.agent;

import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.LinkKind;
import coop.sahkar.proto.v1.MeasurePeers;
import coop.sahkar.worker.agent.control.ControlLinks;
import coop.sahkar.worker.agent.control.MeasureAdapter;
import coop.sahkar.worker.peers.PeerLatencyMonitor;
import coop.sahkar.worker.peers.PingTarget;
import coop.sahkar.worker.ring.LinkStatus;
import coop.sahkar.worker.ring.Ring;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;

/**
 * Prepares and measures the links to the workers that coordinators name as this worker's possible
 * neighbours in a route, so that no request has to wait for that.
 */
final class NeighbourLinks implements AutoCloseable {
    private final Ring ring;
    private final PeerLatencyMonitor monitor;

    /**
     * Of the links to relayed neighbours in the current round. Confined to the monitor's thread.
     */
    private final Map<String, LinkKind> kinds = new HashMap<>();

    NeighbourLinks(Ring ring, ControlLinks coordinators, Transport transport, Time time) {
        this.ring = ring;
        this.monitor =
                new PeerLatencyMonitor(
                        latencies -> report(coordinators, latencies),
                        transport,
                        this::measureRelayed,
                        time);
    }

    void setNeighbours(String coordinator, MeasurePeers measure) {
        List<PingTarget> peers = MeasureAdapter.fromWire(measure);
        monitor.setPeers(coordinator, peers, measure.getIntervalMillis());
        peers.forEach(peer -> ring.preconnect(peer.workerId(), peer.endpoint()));
    }

    private long measureRelayed(PingTarget peer) {
        Optional<LinkStatus> link = ring.maintainLink(peer.workerId(), peer.endpoint());
        link.ifPresent(status -> kinds.put(peer.workerId(), status.kind()));
        return link.map(LinkStatus::roundTripNanos).orElse(0L);
    }

    private void report(
            ControlLinks coordinators, Map<String, SortedMap<String, Integer>> latencies) {
        latencies.forEach((coordinator, micros) ->
                coordinators.reportLatencies(
                        coordinator,
                        MeasureAdapter.toWire(
                                micros,
                                peer -> kinds.getOrDefault(peer, LinkKind.LINK_KIND_UNSPECIFIED))));
        kinds.clear();
    }

    @Override
    public void close() {
        monitor.close();
    }
}
