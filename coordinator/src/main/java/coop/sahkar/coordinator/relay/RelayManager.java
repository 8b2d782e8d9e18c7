package coop.sahkar.coordinator.relay;

import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.time.Time;
import io.netty.util.NetUtil;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.IntSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tracks the workers and publishers that are relayed through this coordinator and the tunnels to
 * them. Soft state: after a restart it is rebuilt as workers reattach. Thread-safe; tunnels are
 * called outside its lock.
 */
public final class RelayManager implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(RelayManager.class);

    /** The stream on which a relayed worker is notified of incoming calls. */
    public interface CallChannel {
        void announce(long callId);

        /** Closes the stream because it was replaced or the relay is shutting down. */
        void close(Problem reason);
    }

    /** The result of a connection attempt. */
    public sealed interface ConnectResult {
        /** The tunnel is open, or will be once the worker accepts the call. */
        record Connected() implements ConnectResult {}

        /** The attempt was rejected. */
        record Refused(Problem problem) implements ConnectResult {}
    }

    private final Supplier<String> address;
    private final LeaseTable leases;
    private final IntSupplier bytesPerSecond;
    private final Time time;
    private final RelayBudget budget;
    private final Tunnel.Context tunnelContext = new TunnelContext();
    private final ScheduledExecutorService timer;
    private final Map<String, RelayedWorker> workers = new LinkedHashMap<>(); // guarded by this
    private long nextCallId = 1; // guarded by this

    /**
     * Creates a relay and starts its idle sweep.
     *
     * @param address this coordinator's {@code host:port} for workers; if empty, it cannot relay
     * @param bytesPerSecond the policy's bandwidth limit per worker
     */
    public RelayManager(
            Supplier<String> address, LeaseTable leases, IntSupplier bytesPerSecond, Time time) {
        this.address = address;
        this.leases = leases;
        this.bytesPerSecond = bytesPerSecond;
        this.time = time;
        this.budget = new RelayBudget(time::unixMillis);
        this.timer = time.newScheduler("sahkar-relay");
        long sweep = RelayLimits.SWEEP_MILLIS;
        var _ = timer.scheduleWithFixedDelay(this::sweep, sweep, sweep, TimeUnit.MILLISECONDS);
    }

    /**
     * Registers a worker for relaying and closes its previous channel. Returns the problem if that
     * is refused.
     */
    public Optional<Problem> attach(String workerId, CallChannel channel) {
        if (address.get().isEmpty()) {
            return Optional.of(
                    Problem.of(
                            Problem.Kind.WORKER_LOST,
                            "This coordinator does not know its own address, so it can't relay; "
                                    + "start it with --advertise."));
        }
        CallChannel previous;
        synchronized (this) {
            RelayedWorker worker = workers.get(workerId);
            if (worker == null) {
                if (isFull()) {
                    workers.values().removeIf(RelayedWorker::isEvictable);
                }
                if (isFull()) {
                    return Optional.of(
                            Problem.of(
                                    Problem.Kind.OVERLOADED,
                                    "This coordinator already relays to the maximum of %d workers."
                                            .formatted(workers.size())));
                }
                worker = new RelayedWorker();
                workers.put(workerId, worker);
            }
            previous = worker.channel;
            worker.channel = channel;
        }
        if (previous != null) {
            previous.close(
                    Problem.of(Problem.Kind.CANCELLED, "The worker opened a new relay stream."));
        }
        leases.setRelayEndpoint(workerId, new RelayEndpoint(address.get(), workerId).toString());
        LOG.info("{} is relayed through this coordinator", describe(workerId));
        return Optional.empty();
    }

    private static String describe(String id) {
        return RelayEndpoint.isPublisher(id) ? id : "worker " + id;
    }

    private boolean isFull() {
        return workers.size() >= RelayLimits.MAX_WORKERS;
    }

    /**
     * Handles the end of a worker's channel: new and pending calls fail, while open tunnels
     * continue.
     */
    public void detach(String workerId, CallChannel channel) {
        LoopbackProxy proxy;
        List<Tunnel> pending;
        synchronized (this) {
            RelayedWorker worker = workers.get(workerId);
            if (worker == null || !channel.equals(worker.channel)) {
                return;
            }
            worker.channel = null;
            proxy = worker.proxy;
            worker.proxy = null;
            pending = List.copyOf(worker.pendingCalls.values());
            worker.pendingCalls.clear();
        }
        leases.setRelayEndpoint(workerId, "");
        LOG.info("{} is no longer relayed through this coordinator", describe(workerId));
        if (proxy != null) {
            proxy.close();
        }
        pending.forEach(tunnel -> tunnel.close(RelayRules.notRelayed(workerId)));
    }

    /**
     * Opens a tunnel to a worker, which completes when the worker accepts the call.
     *
     * @param end the caller's end, already authorized by {@link RelayRules}
     */
    public ConnectResult connect(String target, RelayBudget.Kind kind, TunnelEnd end) {
        Optional<Problem> overBudget = budget.refusal(kind);
        if (overBudget.isPresent()) {
            return new ConnectResult.Refused(overBudget.get());
        }
        Tunnel tunnel = new Tunnel(target, kind, end, tunnelContext);
        long callId;
        CallChannel channel;
        synchronized (this) {
            RelayedWorker worker = workers.get(target);
            if (worker == null || worker.channel == null) {
                return new ConnectResult.Refused(RelayRules.notRelayed(target));
            }
            if (worker.tunnels.size() >= RelayLimits.MAX_TUNNELS_PER_WORKER) {
                return new ConnectResult.Refused(RelayRules.busy(target, worker.tunnels.size()));
            }
            callId = nextCallId++;
            worker.pendingCalls.put(callId, tunnel);
            worker.tunnels.add(tunnel);
            channel = worker.channel;
        }
        end.bind(tunnel);
        schedule(
                () -> expireCall(target, callId),
                TimeUnit.MILLISECONDS.toNanos(time.stretch(RelayLimits.ACCEPT_TIMEOUT_MILLIS)));
        channel.announce(callId);
        return new ConnectResult.Connected();
    }

    private void expireCall(String target, long callId) {
        Tunnel tunnel;
        synchronized (this) {
            RelayedWorker worker = workers.get(target);
            tunnel = worker == null ? null : worker.pendingCalls.remove(callId);
        }
        if (tunnel != null) {
            tunnel.close(
                    Problem.of(
                            Problem.Kind.WORKER_LOST,
                            "Worker %s did not accept a relayed call within %d ms."
                                    .formatted(
                                            target,
                                            time.stretch(RelayLimits.ACCEPT_TIMEOUT_MILLIS))));
        }
    }

    /** Connects an authenticated worker to a pending call. */
    public ConnectResult acceptCall(String workerId, long callId, TunnelEnd end) {
        Tunnel tunnel;
        synchronized (this) {
            RelayedWorker worker = workers.get(workerId);
            tunnel = worker == null ? null : worker.pendingCalls.remove(callId);
        }
        if (tunnel == null) {
            return new ConnectResult.Refused(
                    Problem.of(
                            Problem.Kind.CANCELLED,
                            "Call %s is not pending; the caller may have hung up."
                                    .formatted(Long.toUnsignedString(callId))));
        }
        end.bind(tunnel);
        return tunnel.accept(end)
                ? new ConnectResult.Connected()
                : new ConnectResult.Refused(
                        Problem.of(Problem.Kind.CANCELLED, "The caller has hung up."));
    }

    public RelayBudget budget() {
        return budget;
    }

    /** Returns the bytes relayed to and from a worker since it first attached. */
    public long relayedBytes(String workerId) {
        synchronized (this) {
            RelayedWorker worker = workers.get(workerId);
            return worker == null ? 0 : worker.bytes.sum();
        }
    }

    /**
     * Returns a loopback address that forwards to a relayed worker; empty if the worker is not
     * attached here.
     */
    public Optional<InetSocketAddress> proxyAddress(String workerId) {
        synchronized (this) {
            RelayedWorker worker = workers.get(workerId);
            if (worker == null || worker.channel == null) {
                return Optional.empty();
            }
            LoopbackProxy proxy = worker.proxy;
            if (proxy == null) {
                try {
                    proxy = LoopbackProxy.open(workerId, this);
                } catch (IOException e) {
                    LOG.warn(
                            "cannot open a loopback proxy for worker {}: {}",
                            workerId,
                            e.getMessage());
                    return Optional.empty();
                }
                worker.proxy = proxy;
            }
            return Optional.of(proxy.address());
        }
    }

    /** Returns the {@link #proxyAddress} as {@code host:port}. */
    public Optional<String> proxyEndpoint(String workerId) {
        return proxyAddress(workerId).map(NetUtil::toSocketAddressString);
    }

    /** Closes the tunnels that are idle or over the budget. */
    private void sweep() {
        long idleCutoff =
                time.nanoTime()
                        - TimeUnit.MILLISECONDS.toNanos(
                                time.stretch(RelayLimits.IDLE_TIMEOUT_MILLIS));
        for (Tunnel tunnel : tunnels()) {
            budget.refusal(tunnel.kind()).ifPresent(tunnel::close);
            if (tunnel.isIdleSince(idleCutoff)) {
                tunnel.close(
                        Problem.of(Problem.Kind.WORKER_LOST, "A relayed connection was idle."));
            }
        }
    }

    private synchronized List<Tunnel> tunnels() {
        List<Tunnel> all = new ArrayList<>();
        workers.values().forEach(worker -> all.addAll(worker.tunnels));
        return all;
    }

    private void schedule(Runnable task, long nanos) {
        try {
            var _ = timer.schedule(task, nanos, TimeUnit.NANOSECONDS);
        } catch (RejectedExecutionException e) {
            LOG.debug("the relay is closing");
        }
    }

    /** Closes all channels, proxies and tunnels. */
    @Override
    public void close() {
        timer.shutdownNow();
        List<CallChannel> channels = new ArrayList<>();
        List<LoopbackProxy> proxies = new ArrayList<>();
        synchronized (this) {
            for (RelayedWorker worker : workers.values()) {
                addIfNotNull(channels, worker.channel);
                addIfNotNull(proxies, worker.proxy);
            }
        }
        Problem reason = Problem.of(Problem.Kind.WORKER_LOST, "This coordinator is shutting down.");
        channels.forEach(channel -> channel.close(reason));
        proxies.forEach(LoopbackProxy::close);
        tunnels().forEach(tunnel -> tunnel.close(reason));
    }

    private static <T> void addIfNotNull(List<T> all, @Nullable T item) {
        if (item != null) {
            all.add(item);
        }
    }

    private final class TunnelContext implements Tunnel.Context {
        @Override
        public long nanoTime() {
            return time.nanoTime();
        }

        @Override
        public long onBytes(Tunnel tunnel, int bytes) {
            budget.add(tunnel.kind(), bytes);
            RelayedWorker worker;
            synchronized (RelayManager.this) {
                worker = workers.get(tunnel.workerId());
            }
            if (worker == null) {
                return 0;
            }
            worker.bytes.add(bytes);
            return worker.pacer.consume(bytes, bytesPerSecond.getAsInt(), time.nanoTime());
        }

        @Override
        public void schedule(Runnable task, long nanos) {
            RelayManager.this.schedule(task, nanos);
        }

        @Override
        public void onClosed(Tunnel tunnel) {
            synchronized (RelayManager.this) {
                RelayedWorker worker = workers.get(tunnel.workerId());
                if (worker != null) {
                    worker.tunnels.remove(tunnel);
                    worker.pendingCalls.values().remove(tunnel);
                }
            }
        }
    }
}
