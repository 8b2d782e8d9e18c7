package coop.sahkar.coordinator.control.workers;

import coop.sahkar.coordinator.control.DirectEndpoint;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.ReachGrpc;
import coop.sahkar.proto.v1.WhoRequest;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Checks that workers are reachable at their advertised endpoints, with bounded concurrency, by
 * connecting and asking for the worker id. It sends only one empty call to that address. A failed
 * probe is retried with backoff, since either machine may have been busy, or a firewall may be
 * opened later.
 */
final class ReachabilityProber {
    private static final int MAX_CONCURRENT_PROBES = 64;
    private static final int CONNECT_TIMEOUT_MILLIS = 2_000;
    private static final int RPC_TIMEOUT_MILLIS = 4_000;
    private static final int MAX_RESPONSE_BYTES = 1024;

    /** The delay before the first retry; doubled each time. */
    static final long INITIAL_BACKOFF_MILLIS = 1_000;

    private static final long MAX_BACKOFF_MILLIS = TimeUnit.MINUTES.toMillis(10);

    private final Semaphore permits = new Semaphore(MAX_CONCURRENT_PROBES);
    private final Transport transport;
    private final Time time;

    /**
     * Creates the prober.
     *
     * @param transport used to connect to workers
     */
    ReachabilityProber(Transport transport, Time time) {
        this.transport = transport;
        this.time = time;
    }

    /**
     * Probes a worker until it is reachable or the result is no longer needed. Blocks; call it on
     * virtual threads only.
     *
     * @param advertised the worker's {@code host:port}, for messages
     * @param candidates supplies the addresses that may be probed, before each attempt
     * @param shouldProbe whether to probe again
     * @param onFailure receives the error of each failed attempt
     * @return where the worker responds; empty if the probing was given up
     */
    Optional<DirectEndpoint> probeUntilReachable(
            String workerId,
            String advertised,
            Supplier<List<DirectEndpoint>> candidates,
            BooleanSupplier shouldProbe,
            Consumer<String> onFailure) {
        long backoffMillis = INITIAL_BACKOFF_MILLIS;
        while (shouldProbe.getAsBoolean()) {
            String failure = outOfScope(advertised);
            for (DirectEndpoint candidate : candidates.get()) {
                Optional<String> error = probe(workerId, candidate.endpoint());
                if (error.isEmpty()) {
                    return Optional.of(candidate);
                }
                failure = error.get();
            }
            onFailure.accept(failure);
            try {
                time.sleep(backoffMillis, TimeUnit.MILLISECONDS);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                break;
            }
            backoffMillis = Math.min(2 * backoffMillis, MAX_BACKOFF_MILLIS);
        }
        return Optional.empty();
    }

    /** The reason for relaying a worker that has no address in the pool's scope. */
    static String outOfScope(String endpoint) {
        return "not every machine of the pool can use the address " + endpoint;
    }

    /** Returns why a worker is unreachable at its endpoint; empty if it is reachable. */
    Optional<String> probe(String workerId, String endpoint) {
        try {
            permits.acquire();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return Optional.of("this coordinator is shutting down");
        }
        try {
            return verifyWorkerId(workerId, endpoint);
        } finally {
            permits.release();
        }
    }

    private Optional<String> verifyWorkerId(String workerId, String endpoint) {
        ManagedChannel channel;
        try {
            channel = connect(workerId, endpoint);
        } catch (IllegalArgumentException e) {
            return Optional.of(endpoint + " is not host:port");
        }
        try {
            String reportedId =
                    ReachGrpc.newBlockingStub(channel)
                            .withDeadlineAfter(
                                    time.stretch(RPC_TIMEOUT_MILLIS), TimeUnit.MILLISECONDS)
                            .who(WhoRequest.getDefaultInstance())
                            .getWorkerId();
            return reportedId.equals(workerId)
                    ? Optional.empty()
                    : Optional.of("another worker responds at " + endpoint);
        } catch (StatusRuntimeException e) {
            String reason = SpokenStatus.of(e.getStatus());
            return Optional.of("no response at %s (%s)".formatted(endpoint, reason));
        } finally {
            channel.shutdownNow();
        }
    }

    private ManagedChannel connect(String workerId, String endpoint) {
        return transport
                .to("dns:///" + endpoint, PeerRule.worker(workerId))
                .proxyDetector(_ -> null)
                .disableRetry()
                .maxInboundMessageSize(MAX_RESPONSE_BYTES)
                .withOption(
                        ChannelOption.CONNECT_TIMEOUT_MILLIS,
                        Math.toIntExact(time.stretch(CONNECT_TIMEOUT_MILLIS)))
                .build();
    }
}
