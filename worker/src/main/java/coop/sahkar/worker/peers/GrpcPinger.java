package coop.sahkar.worker.peers;

import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.PeerGrpc;
import coop.sahkar.proto.v1.PingReply;
import coop.sahkar.proto.v1.PingRequest;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;

/** Pings peers over dedicated gRPC connections, which stay open while a peer is being measured. */
final class GrpcPinger implements Pinger {
    /** The first ping may include connection setup. */
    private static final int PINGS_PER_MEASUREMENT = 4;

    /**
     * A ping that is at most this much slower confirms the last result. Further pings would be much
     * of an idle worker's CPU time.
     */
    private static final long JITTER_NANOS = TimeUnit.MILLISECONDS.toNanos(3);

    private static final long TIMEOUT_MILLIS = 2_000;

    private static final int MAX_REPLY_BYTES = 1024;
    private static final long IDLE_MINUTES = 2;

    private final Time time;
    private final TreeMap<String, ManagedChannel> channels = new TreeMap<>();
    private final TreeMap<String, Long> lastNanos = new TreeMap<>();
    private final Transport transport;

    GrpcPinger(Transport transport, Time time) {
        this.time = time;
        this.transport = transport;
    }

    @Override
    public OptionalLong roundTripNanos(PingTarget peer) {
        try {
            ManagedChannel channel = channels.computeIfAbsent(peer.endpoint(), this::channel);
            Long last = lastNanos.remove(peer.endpoint());
            long minNanos = Long.MAX_VALUE;
            for (int i = 0; i < PINGS_PER_MEASUREMENT; i++) {
                long sentNanos = Time.system().nanoTime();
                PingReply reply =
                        PeerGrpc.newBlockingStub(channel)
                                .withDeadlineAfter(
                                        time.stretch(TIMEOUT_MILLIS), TimeUnit.MILLISECONDS)
                                .ping(PingRequest.getDefaultInstance());
                minNanos = Math.min(minNanos, Time.system().nanoTime() - sentNanos);
                if (!reply.getWorkerId().equals(peer.workerId())) {
                    return OptionalLong.empty();
                }
                if (last != null && minNanos <= last + JITTER_NANOS) {
                    minNanos = Math.min(minNanos, last);
                    break;
                }
            }
            lastNanos.put(peer.endpoint(), minNanos);
            return OptionalLong.of(minNanos);
        } catch (StatusRuntimeException | IllegalArgumentException unreachable) {
            return OptionalLong.empty();
        }
    }

    private ManagedChannel channel(String endpoint) {
        return transport
                .to(endpoint, PeerRule.WORKER)
                .directExecutor()
                .disableRetry()
                .proxyDetector(_ -> null)
                .maxInboundMessageSize(MAX_REPLY_BYTES)
                .idleTimeout(IDLE_MINUTES, TimeUnit.MINUTES)
                .build();
    }

    @Override
    public void retainConnections(List<PingTarget> peers) {
        List<String> endpoints = peers.stream().map(PingTarget::endpoint).toList();
        lastNanos.keySet().retainAll(endpoints);
        for (String endpoint : new ArrayList<>(channels.keySet())) {
            if (!endpoints.contains(endpoint)) {
                ManagedChannel channel = channels.remove(endpoint);
                if (channel != null) {
                    channel.shutdownNow();
                }
            }
        }
    }

    @Override
    public void close() {
        retainConnections(List.of());
    }
}
