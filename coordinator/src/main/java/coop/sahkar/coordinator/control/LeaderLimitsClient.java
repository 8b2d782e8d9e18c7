package coop.sahkar.coordinator.control;

import coop.sahkar.coordinator.limits.LimitDecision;
import coop.sahkar.coordinator.limits.PoolAccountLimiter;
import coop.sahkar.coordinator.limits.QuotaRequest;
import coop.sahkar.coordinator.limits.Settlement;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.LimitsGrpc;
import coop.sahkar.proto.v1.SettleReply;
import coop.sahkar.proto.v1.TakeReply;
import io.grpc.ManagedChannel;
import io.grpc.stub.StreamObserver;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Requests rate limit decisions from the leader through the pool's gateways: the last known leader
 * first, then the others in turn. Thread-safe.
 */
final class LeaderLimitsClient implements PoolAccountLimiter.LeaderClient, AutoCloseable {
    /** The timeout per coordinator; short, because a user request waits for it. */
    private static final int RPC_TIMEOUT_MILLIS = 2_000;

    /** How long to stop trying after no leader was found. */
    private static final long BACKOFF_MILLIS = 500;

    private static final Logger LOG = LoggerFactory.getLogger(LeaderLimitsClient.class);

    private final Transport transport;
    private final Supplier<List<String>> gateways;
    private final CoordinatorPasses passes;
    private final Time time;
    private final Map<String, ManagedChannel> channels = new ConcurrentHashMap<>();
    private volatile String lastLeader = "";
    private volatile long backoffUntilMillis = Long.MIN_VALUE;

    /**
     * Creates the client.
     *
     * @param transport used to connect to other coordinators
     * @param gateways supplies the {@code host:port} of the pool's other coordinators
     */
    LeaderLimitsClient(
            Transport transport,
            Supplier<List<String>> gateways,
            CoordinatorPasses passes,
            Time time) {
        this.transport = transport;
        this.gateways = gateways;
        this.passes = passes;
        this.time = time;
    }

    @Override
    public CompletableFuture<Optional<LimitDecision>> acquire(QuotaRequest request) {
        CompletableFuture<Optional<LimitDecision>> result = new CompletableFuture<>();
        if (time.monotonicMillis() < backoffUntilMillis) {
            result.complete(Optional.empty());
        } else {
            tryNext(request, gatewaysInOrder().iterator(), result);
        }
        return result;
    }

    private List<String> gatewaysInOrder() {
        List<String> all = new ArrayList<>(gateways.get());
        if (all.remove(lastLeader)) {
            all.addFirst(lastLeader);
        }
        return all;
    }

    private void tryNext(
            QuotaRequest request,
            Iterator<String> remaining,
            CompletableFuture<Optional<LimitDecision>> result) {
        if (!remaining.hasNext()) {
            backoffUntilMillis = time.monotonicMillis() + BACKOFF_MILLIS;
            LOG.debug("no leader responds; counting rate limits locally for now");
            result.complete(Optional.empty());
            return;
        }
        String gateway = remaining.next();
        stub(gateway)
                .take(
                        LimitsAdapter.toWire(request, passes.current()),
                        new UnaryObserver<TakeReply>(reply -> {
                            if (reply.isEmpty() || !reply.get().getLeads()) {
                                tryNext(request, remaining, result);
                            } else {
                                lastLeader = gateway;
                                result.complete(Optional.of(LimitsAdapter.fromWire(reply.get())));
                            }
                        }));
    }

    @Override
    public void settle(Settlement settlement) {
        String gateway = lastLeader;
        if (!gateway.isEmpty()) {
            stub(gateway)
                    .settle(
                            LimitsAdapter.toWire(settlement, passes.current()),
                            new UnaryObserver<SettleReply>(reply -> {
                                if (reply.isEmpty()) {
                                    LOG.debug("failed to send a settlement to the leader");
                                }
                            }));
        }
    }

    private LimitsGrpc.LimitsStub stub(String gateway) {
        ManagedChannel channel =
                channels.computeIfAbsent(
                        gateway,
                        address -> transport.to("dns:///" + address, PeerRule.COORDINATOR).build());
        return LimitsGrpc.newStub(channel)
                .withDeadlineAfter(time.stretch(RPC_TIMEOUT_MILLIS), TimeUnit.MILLISECONDS);
    }

    private interface ReplyCallback<T> {
        void onReply(Optional<T> reply);
    }

    /** Passes a unary call's reply to a callback; empty on error. */
    private static final class UnaryObserver<T> implements StreamObserver<T> {
        private final ReplyCallback<T> callback;
        private Optional<T> reply = Optional.empty();

        UnaryObserver(ReplyCallback<T> callback) {
            this.callback = callback;
        }

        @Override
        public void onNext(T value) {
            reply = Optional.of(value);
        }

        @Override
        public void onError(Throwable failure) {
            callback.onReply(Optional.empty());
        }

        @Override
        public void onCompleted() {
            callback.onReply(reply);
        }
    }

    @Override
    public void close() {
        channels.values().forEach(ManagedChannel::shutdownNow);
    }
}
