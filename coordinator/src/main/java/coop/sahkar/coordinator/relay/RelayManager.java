package coop.sahkar.coordinator.relay;

import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.time.Time;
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
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The workers that are reached through this coordinator, and the connections to them. Soft state: a
 * coordinator that restarts has none of it until the workers come back. Safe for use by many
 * threads; tunnels are called outside its lock.
 */
public final class RelayManager implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(RelayManager.class);

    /** Where a worker hears who calls it. */
    public interface CallChannel {
        void announce(long call);

        /** It is heard elsewhere, or not at all, from now on. */
        void close(Problem why);
    }

    /** What asking for a connection came to. */
    public sealed interface ConnectResult {
        /** It stands, or will when the worker takes the call. */
        record Connected() implements ConnectResult {}

        /** It does not. */
        record Refused(Problem problem) implements ConnectResult {}
    }

    private final String address;
    private final LeaseTable leases;
    private final IntSupplier bytesPerSecond;
    private final Time time;
    private final Tunnel.Context rules = new TunnelContext();
    private final ScheduledExecutorService timer;
    private final Map<String, RelayedWorker> workers = new LinkedHashMap<>(); // guarded by this
    private long nextCall = 1; // guarded by this

    /**
     * @param address where workers reach this coordinator, {@code host:port}; empty: it can't relay
     * @param bytesPerSecond the policy's rate for one worker
     */
    public RelayManager(String address, LeaseTable leases, IntSupplier bytesPerSecond, Time time) {
        this.address = address;
        this.leases = leases;
        this.bytesPerSecond = bytesPerSecond;
        this.time = time;
        this.timer = time.newScheduler("sahkar-relay");
        long sweep = RelayLimits.SWEEP_MILLIS;
        var _ = timer.scheduleWithFixedDelay(this::sweep, sweep, sweep, TimeUnit.MILLISECONDS);
    }

    /** A worker wants to be reached here; an older line of it ends. Why not, if it can't be. */
    public Optional<Problem> attach(String workerId, CallChannel line) {
        if (address.isEmpty()) {
            return Optional.of(
                    Problem.of(
                            Problem.Kind.WORKER_LOST,
                            "This coordinator does not know where it is reached, so it can't relay; "
                                    + "start it with --advertise."));
        }
        CallChannel older;
        synchronized (this) {
            RelayedWorker worker = workers.get(workerId);
            if (worker == null) {
                workers.values().removeIf(w -> isFull() && w.forgettable());
                if (isFull()) {
                    return Optional.of(
                            Problem.of(
                                    Problem.Kind.OVERLOADED,
                                    "This coordinator relays to %d workers, as many as it takes."
                                            .formatted(workers.size())));
                }
                worker = new RelayedWorker();
                workers.put(workerId, worker);
            }
            older = worker.line;
            worker.line = line;
        }
        if (older != null) {
            older.close(Problem.of(Problem.Kind.CANCELLED, "The worker opened another line."));
        }
        leases.relayed(workerId, new RelayEndpoint(address, workerId).toString());
        LOG.info("worker {} is reached through this coordinator", workerId);
        return Optional.empty();
    }

    private boolean isFull() {
        return workers.size() >= RelayLimits.MAX_WORKERS;
    }

    /** A worker's line ended: nobody reaches it anew; connections that stand go on. */
    public void detach(String workerId, CallChannel line) {
        LoopbackProxy door;
        List<Tunnel> unheard;
        synchronized (this) {
            RelayedWorker worker = workers.get(workerId);
            if (worker == null || !line.equals(worker.line)) {
                return;
            }
            worker.line = null;
            door = worker.door;
            worker.door = null;
            unheard = List.copyOf(worker.waiting.values());
            worker.waiting.clear();
        }
        leases.relayed(workerId, "");
        LOG.info("worker {} is not reached through this coordinator any more", workerId);
        if (door != null) {
            door.close();
        }
        unheard.forEach(tunnel -> tunnel.end(RelayRules.notRelayed(workerId)));
    }

    /**
     * Connects an end with a worker, when that takes the call.
     *
     * @param end of somebody who has the right to it: see {@link RelayRules}
     */
    public ConnectResult connect(String target, TunnelEnd end) {
        Tunnel tunnel = new Tunnel(target, end, rules);
        long call;
        CallChannel line;
        synchronized (this) {
            RelayedWorker worker = workers.get(target);
            if (worker == null || worker.line == null) {
                return new ConnectResult.Refused(RelayRules.notRelayed(target));
            }
            if (worker.tunnels.size() >= RelayLimits.MAX_TUNNELS_PER_WORKER) {
                return new ConnectResult.Refused(RelayRules.busy(target, worker.tunnels.size()));
            }
            call = nextCall++;
            worker.waiting.put(call, tunnel);
            worker.tunnels.add(tunnel);
            line = worker.line;
        }
        end.joins(tunnel);
        later(
                () -> unanswered(target, call),
                TimeUnit.MILLISECONDS.toNanos(time.stretch(RelayLimits.ANSWER_MILLIS)));
        line.announce(call);
        return new ConnectResult.Connected();
    }

    private void unanswered(String target, long call) {
        Tunnel tunnel;
        synchronized (this) {
            RelayedWorker worker = workers.get(target);
            tunnel = worker == null ? null : worker.waiting.remove(call);
        }
        if (tunnel != null) {
            tunnel.end(
                    Problem.of(
                            Problem.Kind.WORKER_LOST,
                            "Worker %s did not take a relayed call within %d ms."
                                    .formatted(target, time.stretch(RelayLimits.ANSWER_MILLIS))));
        }
    }

    /** A worker, as it has proved, takes a call. */
    public ConnectResult answer(String workerId, long call, TunnelEnd end) {
        Tunnel tunnel;
        synchronized (this) {
            RelayedWorker worker = workers.get(workerId);
            tunnel = worker == null ? null : worker.waiting.remove(call);
        }
        if (tunnel == null) {
            return new ConnectResult.Refused(
                    Problem.of(
                            Problem.Kind.CANCELLED,
                            "Nobody waits for call %s; the caller may have hung up."
                                    .formatted(Long.toUnsignedString(call))));
        }
        end.joins(tunnel);
        return tunnel.taken(end)
                ? new ConnectResult.Connected()
                : new ConnectResult.Refused(
                        Problem.of(Problem.Kind.CANCELLED, "The caller has hung up."));
    }

    /** Bytes relayed to and from a worker since this coordinator knows it. */
    public long bytes(String workerId) {
        synchronized (this) {
            RelayedWorker worker = workers.get(workerId);
            return worker == null ? 0 : worker.bytes.sum();
        }
    }

    /** Where this process reaches a relayed worker; empty when the worker has no line here. */
    public Optional<InetSocketAddress> door(String workerId) {
        synchronized (this) {
            RelayedWorker worker = workers.get(workerId);
            if (worker == null || worker.line == null) {
                return Optional.empty();
            }
            LoopbackProxy door = worker.door;
            if (door == null) {
                try {
                    door = LoopbackProxy.open(workerId, this);
                } catch (IOException e) {
                    LOG.warn("no door to worker {}: {}", workerId, e.getMessage());
                    return Optional.empty();
                }
                worker.door = door;
            }
            return Optional.of(door.address());
        }
    }

    private void sweep() {
        long oldest =
                time.nanoTime()
                        - TimeUnit.MILLISECONDS.toNanos(time.stretch(RelayLimits.IDLE_MILLIS));
        for (Tunnel tunnel : tunnels()) {
            if (tunnel.idleSince(oldest)) {
                tunnel.end(Problem.of(Problem.Kind.WORKER_LOST, "A relayed connection was idle."));
            }
        }
    }

    private synchronized List<Tunnel> tunnels() {
        List<Tunnel> all = new ArrayList<>();
        workers.values().forEach(worker -> all.addAll(worker.tunnels));
        return all;
    }

    private void later(Runnable task, long nanos) {
        try {
            var _ = timer.schedule(task, nanos, TimeUnit.NANOSECONDS);
        } catch (RejectedExecutionException e) {
            LOG.debug("the relay is closing");
        }
    }

    /** Ends everything. */
    @Override
    public void close() {
        timer.shutdownNow();
        List<CallChannel> lines = new ArrayList<>();
        List<LoopbackProxy> doors = new ArrayList<>();
        synchronized (this) {
            for (RelayedWorker worker : workers.values()) {
                addIfAny(lines, worker.line);
                addIfAny(doors, worker.door);
            }
        }
        Problem why = Problem.of(Problem.Kind.WORKER_LOST, "This coordinator is shutting down.");
        lines.forEach(line -> line.close(why));
        doors.forEach(LoopbackProxy::close);
        tunnels().forEach(tunnel -> tunnel.end(why));
    }

    private static <T> void addIfAny(List<T> all, @Nullable T one) {
        if (one != null) {
            all.add(one);
        }
    }

    private final class TunnelContext implements Tunnel.Context {
        @Override
        public long nanoTime() {
            return time.nanoTime();
        }

        @Override
        public long passed(Tunnel tunnel, int bytes) {
            RelayedWorker worker;
            synchronized (RelayManager.this) {
                worker = workers.get(tunnel.workerId());
            }
            if (worker == null) {
                return 0;
            }
            worker.bytes.add(bytes);
            return worker.meter.passed(bytes, bytesPerSecond.getAsInt(), time.nanoTime());
        }

        @Override
        public void later(Runnable task, long nanos) {
            RelayManager.this.later(task, nanos);
        }

        @Override
        public void ended(Tunnel tunnel) {
            synchronized (RelayManager.this) {
                RelayedWorker worker = workers.get(tunnel.workerId());
                if (worker != null) {
                    worker.tunnels.remove(tunnel);
                    worker.waiting.values().remove(tunnel);
                }
            }
        }
    }
}
