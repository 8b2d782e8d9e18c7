package coop.sahkar.coordinator.liveness;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.liveness.WorkerPresence.Reach;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Tracks worker leases and each worker's latest report. Soft state: a starting coordinator has none
 * and rebuilds it within one report interval, because every worker reports to every coordinator.
 * For one lease period, and longer in a large pool, after startup or after becoming leader, workers
 * that have not reported yet count as awaited, so that a restart or an election moves no shards.
 *
 * <p>Time is passed in, in milliseconds of a monotonic clock. Thread-safe.
 */
public final class LeaseTable {
    private static final long HOUR_MILLIS = 60 * 60 * 1_000L;
    private static final int MAX_ATTACH_HISTORY = 32;

    private static final int MAX_TAIL_KEY_BYTES = 64;

    private final int timeoutFactor;
    private long awaitStartMillis;
    private final Map<String, Lease> leases = new LinkedHashMap<>();
    private final SortedMap<String, SortedSet<String>> holders = new TreeMap<>();
    private long nextStreamId = 1;

    /** The state of one worker. */
    private static final class Lease {
        long streamId;
        boolean open;
        boolean leaving;
        boolean awaitsReport;
        ByteString tailKey = ByteString.EMPTY;
        long lastHeardMillis;
        long endedAtMillis;
        long generation;
        List<ShardStatus> shards = List.of();

        /** The models that it last served; unlike the shards, kept once it leaves or is lost. */
        List<String> servedModels = List.of();

        /** When its external engine last stopped serving models. */
        @Nullable Absence engineStop;

        List<HeldShard> onDisk = List.of();
        List<ShardStatus> prefetches = List.of();
        long diskBytes;
        GpuMemory gpus = GpuMemory.NONE;
        WorkerTraits traits = WorkerTraits.NONE;
        DonorStatus donor = DonorStatus.NONE;
        Reach probedReach = Reach.DIRECT;
        String directEndpoint = "";
        String relayEndpoint = "";
        final Reservations reservations = new Reservations();
        final Deque<Long> attachedAtMillis = new ArrayDeque<>();
    }

    /** Creates an empty table with unscaled lease timeouts. */
    public LeaseTable(long nowMillis) {
        this(nowMillis, 1);
    }

    /**
     * Creates an empty table.
     *
     * @param timeoutFactor multiplies the lease of a worker that has attached. It does not apply to
     *     the detach grace or to the wait for workers after a start: there the worker has no open
     *     stream, and a dead one would block placement for the whole scaled time.
     */
    public LeaseTable(long nowMillis, int timeoutFactor) {
        this.awaitStartMillis = nowMillis;
        this.timeoutFactor = timeoutFactor;
    }

    /** Awaits the workers that have never reported until one lease period after this time. */
    public synchronized void restartAwaitPeriod(long startMillis) {
        awaitStartMillis = startMillis;
    }

    /** Records a new control stream of a worker without capabilities. */
    public long attached(String workerId, long nowMillis) {
        return attached(workerId, WorkerTraits.NONE, nowMillis);
    }

    /**
     * Records a worker's new control stream, which supersedes any older one.
     *
     * @return the id of this stream for later calls
     */
    public synchronized long attached(String workerId, WorkerTraits traits, long nowMillis) {
        Lease lease = leases.computeIfAbsent(workerId, id -> new Lease());
        lease.streamId = nextStreamId++;
        lease.open = true;
        lease.leaving = false;
        lease.donor = lease.donor.withPause(false, 0, false);
        lease.traits = traits.withStay(lease.traits.stayMillis());
        lease.tailKey = ByteString.EMPTY;
        lease.lastHeardMillis = nowMillis;
        lease.attachedAtMillis.add(nowMillis);
        if (lease.attachedAtMillis.size() > MAX_ATTACH_HISTORY) {
            lease.attachedAtMillis.remove();
        }
        setShards(workerId, lease, List.of());
        lease.onDisk = List.of();
        lease.prefetches = List.of();
        lease.reservations.clear();
        return lease.streamId;
    }

    /** Counts a worker as awaited until its next report, which shows its GPUs and its disk. */
    public synchronized void awaitReport(String workerId, long streamId) {
        Lease lease = currentLease(workerId, streamId);
        if (lease != null) {
            lease.awaitsReport = true;
        }
    }

    /** Records the tail key that the worker on this stream has announced. */
    public synchronized void setTailKey(String workerId, long streamId, ByteString key) {
        Lease lease = currentLease(workerId, streamId);
        if (lease != null && key.size() <= MAX_TAIL_KEY_BYTES) {
            lease.tailKey = key;
        }
    }

    /** Returns the {@link Ticket#tailKey} for a route. */
    public synchronized ByteString tailKey(List<RouteStage> route) {
        ByteString key = ByteString.EMPTY;
        for (RouteStage stage : route) {
            Lease lease = leases.get(stage.workerId());
            if (lease == null || lease.tailKey.isEmpty()) {
                return ByteString.EMPTY;
            }
            key = lease.tailKey;
        }
        return route.size() > 2 ? key : ByteString.EMPTY;
    }

    /** Records a report that leaves the worker's on-disk shards unchanged. */
    public synchronized boolean onReport(
            String workerId,
            long streamId,
            long generation,
            List<ShardStatus> shards,
            long nowMillis) {
        Lease lease = currentLease(workerId, streamId);
        List<HeldShard> onDisk = lease == null ? List.of() : lease.onDisk;
        return onReport(workerId, streamId, generation, shards, onDisk, nowMillis);
    }

    /**
     * Records a worker's report.
     *
     * @param onDisk the shards on its disk
     * @return true if anything changed that placement or download sources depend on; always true
     *     for a leaving worker, which waits for other workers' reports
     */
    public synchronized boolean onReport(
            String workerId,
            long streamId,
            long generation,
            List<ShardStatus> shards,
            List<HeldShard> onDisk,
            long nowMillis) {
        Lease lease = currentLease(workerId, streamId);
        if (lease == null) {
            return false;
        }
        boolean changed = !lease.onDisk.equals(onDisk);
        lease.onDisk = changed ? List.copyOf(onDisk) : lease.onDisk;
        if (!lease.leaving) {
            lease.servedModels = servedShards(shards).stream().map(ServedShard::modelId).toList();
        }
        if (!lease.shards.equals(shards)) {
            recordEngineStop(workerId, lease, shards, nowMillis);
            changed |= !servedShards(lease.shards).equals(servedShards(shards));
            setShards(workerId, lease, List.copyOf(shards));
        }
        lease.lastHeardMillis = nowMillis;
        lease.generation = generation;
        lease.awaitsReport = false;
        lease.reservations.onReport(shards, nowMillis);
        return changed || lease.leaving;
    }

    private static void recordEngineStop(
            String workerId, Lease lease, List<ShardStatus> reported, long nowMillis) {
        List<String> lost = new ArrayList<>(engineModels(lease.shards));
        lost.removeAll(engineModels(reported));
        if (!lost.isEmpty()) {
            lease.engineStop =
                    new Absence(workerId, nowMillis, Absence.Cause.STOP, List.copyOf(lost));
        }
    }

    private static List<String> engineModels(List<ShardStatus> shards) {
        return shards.stream()
                .filter(shard -> shard.isEngine() && shard.serving())
                .map(ShardStatus::modelId)
                .toList();
    }

    /** Records a worker's disk capacity for shards; 0 if it reported none. */
    public synchronized void setDiskBytes(String workerId, long streamId, long bytes) {
        Lease lease = currentLease(workerId, streamId);
        if (lease != null) {
            lease.diskBytes = bytes;
        }
    }

    /** Records the progress of a worker's prefetches. */
    public synchronized void setPrefetches(
            String workerId, long streamId, List<ShardStatus> prefetches) {
        Lease lease = currentLease(workerId, streamId);
        if (lease != null) {
            lease.prefetches = List.copyOf(prefetches);
        }
    }

    public synchronized void setTraits(String workerId, long streamId, WorkerTraits traits) {
        Lease lease = currentLease(workerId, streamId);
        if (lease != null) {
            lease.traits = traits.withStay(lease.traits.stayMillis());
        }
    }

    synchronized void setStay(String workerId, long millis) {
        Lease lease = leases.get(workerId);
        if (lease != null) {
            lease.traits = lease.traits.withStay(millis);
        }
    }

    public synchronized void updateDonor(
            String workerId, long streamId, UnaryOperator<DonorStatus> change) {
        Lease lease = currentLease(workerId, streamId);
        if (lease != null) {
            lease.donor = change.apply(lease.donor);
        }
    }

    public synchronized DonorStatus donor(String workerId) {
        Lease lease = leases.get(workerId);
        return lease == null ? DonorStatus.NONE : lease.donor;
    }

    public synchronized void setGpuMemory(String workerId, long streamId, GpuMemory gpus) {
        Lease lease = currentLease(workerId, streamId);
        if (lease != null) {
            lease.gpus = gpus.equals(lease.gpus) ? lease.gpus : gpus;
        }
    }

    /**
     * Records the result of probing a worker's endpoint.
     *
     * @param probedReach direct, testing or unreachable; the relayed state is derived by this table
     */
    public synchronized void setProbedReach(String workerId, long streamId, Reach probedReach) {
        Lease lease = currentLease(workerId, streamId);
        if (lease != null) {
            lease.probedReach = probedReach;
        }
    }

    /** Records that others may dial a worker at this {@code host:port}. */
    public synchronized void setDirectEndpoint(String workerId, long streamId, String endpoint) {
        Lease lease = currentLease(workerId, streamId);
        if (lease != null) {
            lease.probedReach = Reach.DIRECT;
            lease.directEndpoint = endpoint;
        }
    }

    /**
     * Records that a worker opened or closed a relay.
     *
     * @param endpoint the relay address at this coordinator; empty if closed
     */
    public synchronized void setRelayEndpoint(String workerId, String endpoint) {
        Lease lease = leases.get(workerId);
        if (lease != null) {
            lease.relayEndpoint = endpoint;
        }
    }

    /** True if the worker's control stream is open and the worker is not leaving. */
    public synchronized boolean isAttached(String workerId) {
        Lease lease = leases.get(workerId);
        return lease != null && lease.open && !lease.leaving;
    }

    /**
     * Returns how often a worker attached in the last hour, capped at {@link #MAX_ATTACH_HISTORY}.
     */
    public synchronized int attachCountLastHour(String workerId, long nowMillis) {
        Lease lease = leases.get(workerId);
        return lease == null
                ? 0
                : (int)
                        lease.attachedAtMillis.stream()
                                .filter(at -> nowMillis - at < HOUR_MILLIS)
                                .count();
    }

    /** True if the worker's latest control stream was opened after this time. */
    public synchronized boolean attachedAfter(String workerId, long millis) {
        Lease lease = leases.get(workerId);
        return lease != null && lease.attachedAtMillis.stream().anyMatch(at -> at > millis);
    }

    /** Returns the number of attached workers that are not leaving. */
    public synchronized int attached() {
        return (int) leases.values().stream().filter(lease -> lease.open && !lease.leaving).count();
    }

    /** Records that a worker is leaving: it counts as gone as soon as its stream closes. */
    public synchronized void onLeaving(String workerId, long streamId) {
        Lease lease = currentLease(workerId, streamId);
        if (lease != null) {
            lease.leaving = true;
        }
    }

    public synchronized void onStreamClosed(String workerId, long streamId, long nowMillis) {
        Lease lease = currentLease(workerId, streamId);
        if (lease != null) {
            lease.open = false;
            lease.endedAtMillis = nowMillis;
            setShards(workerId, lease, List.of());
            lease.onDisk = List.of();
        }
    }

    private void setShards(String workerId, Lease lease, List<ShardStatus> shards) {
        for (ShardStatus shard : lease.shards) {
            SortedSet<String> workers = holders.get(shard.modelId());
            if (workers != null && workers.remove(workerId) && workers.isEmpty()) {
                holders.remove(shard.modelId());
            }
        }
        for (ShardStatus shard : shards) {
            holders.computeIfAbsent(shard.modelId(), _ -> new TreeSet<>()).add(workerId);
        }
        lease.shards = shards;
    }

    /**
     * Reserves capacity for a new session on the ticket's workers until their reports include it.
     */
    public synchronized void onRouted(Ticket ticket, long nowMillis) {
        for (RouteStage stage : ticket.stages()) {
            Lease lease = leases.get(stage.workerId());
            if (lease != null) {
                lease.reservations.onRouted(ticket, stage.workerId(), nowMillis);
            }
        }
    }

    /** Moves a session's reservations to its new route and frees the workers it no longer uses. */
    public synchronized void onRerouted(Ticket previous, Ticket next, long nowMillis) {
        onRouted(next, nowMillis);
        reservationsOf(previous).forEach(reservations -> reservations.onRerouted(previous));
    }

    /**
     * Releases the reservations of a session that ended or was rerouted, ahead of the workers'
     * reports.
     */
    public synchronized void onReleased(Ticket ticket) {
        reservationsOf(ticket).forEach(reservations -> reservations.onReleased(ticket));
    }

    private Stream<Reservations> reservationsOf(Ticket ticket) {
        return ticket.stages().stream()
                .map(stage -> leases.get(stage.workerId()))
                .filter(Objects::nonNull)
                .map(lease -> lease.reservations);
    }

    /**
     * Returns the KV positions that a session routed by this coordinator has reserved in a shard.
     */
    public synchronized int reservedPositions(String workerId, SessionId session, ShardKey shard) {
        Lease lease = leases.get(workerId);
        return lease == null ? 0 : lease.reservations.reservedPositions(session, shard);
    }

    /** Returns the status of the workers that serve or are preparing a shard of the model. */
    public synchronized SortedMap<String, WorkerPresence> holders(
            String modelId, long leaseMillis, long graceMillis, long nowMillis) {
        SortedMap<String, WorkerPresence> all = new TreeMap<>();
        for (String id : holders.getOrDefault(modelId, Collections.emptySortedSet())) {
            Lease lease = leases.get(id);
            if (lease != null) {
                all.put(id, presence(id, lease, leaseMillis, graceMillis, nowMillis));
            }
        }
        return all;
    }

    /**
     * A worker that is out of contact or is stopping, other than for a pause.
     *
     * @param lastHeardMillis the time of its last message
     * @param modelIds the models of which it served a shard before
     */
    public record Absence(
            String workerId, long lastHeardMillis, Cause cause, List<String> modelIds) {
        /** How the worker went. */
        public enum Cause {
            /** It fell silent, as a suspended or offline machine does. */
            SILENCE,
            /** Its connection was closed without notice. */
            CRASH,
            /**
             * It announced that it or its external engine stops, which it also does for a restart.
             */
            STOP
        }
    }

    /** Returns the absent workers. */
    synchronized List<Absence> absences(long leaseMillis, long nowMillis) {
        List<Absence> absences = new ArrayList<>();
        long timeoutMillis = leaseMillis * timeoutFactor;
        leases.forEach((id, lease) -> {
            long silenceMillis =
                    (lease.open ? nowMillis : lease.endedAtMillis) - lease.lastHeardMillis;
            boolean absent = !lease.open || silenceMillis >= timeoutMillis;
            if (lease.leaving ? !lease.donor.paused() : absent) {
                Absence.Cause cause =
                        lease.leaving
                                ? Absence.Cause.STOP
                                : silenceMillis > timeoutMillis / 2
                                        ? Absence.Cause.SILENCE
                                        : Absence.Cause.CRASH;
                absences.add(new Absence(id, lease.lastHeardMillis, cause, lease.servedModels));
            } else if (lease.engineStop != null && !lease.donor.paused()) {
                absences.add(lease.engineStop);
            }
        });
        absences.sort(Comparator.comparing(Absence::workerId));
        return absences;
    }

    /** Returns the status of one worker. */
    public synchronized WorkerPresence presence(
            String workerId, long leaseMillis, long graceMillis, long nowMillis) {
        Lease lease = leases.get(workerId);
        return lease == null
                ? unseenPresence(workerId, leaseMillis, nowMillis)
                : presence(workerId, lease, leaseMillis, graceMillis, nowMillis);
    }

    /**
     * Returns the status of every registered worker. Drops the leases of unregistered workers
     * unless their stream is open, in which case they are about to register.
     *
     * @param workerIds the registered workers
     * @param leaseMillis the time without a report after which a worker is gone
     * @param graceMillis the time a worker has to reconnect after its stream breaks
     */
    public synchronized SortedMap<String, WorkerPresence> presence(
            Collection<String> workerIds, long leaseMillis, long graceMillis, long nowMillis) {
        leases.entrySet().removeIf(e -> !e.getValue().open && !workerIds.contains(e.getKey()));
        SortedMap<String, WorkerPresence> all = new TreeMap<>();
        for (String id : workerIds) {
            all.put(id, presence(id, leaseMillis, graceMillis, nowMillis));
        }
        return all;
    }

    synchronized boolean isAwaitPeriod(long leaseMillis, long nowMillis) {
        return nowMillis - awaitStartMillis < leaseMillis;
    }

    private WorkerPresence unseenPresence(String id, long leaseMillis, long nowMillis) {
        State state = isAwaitPeriod(leaseMillis, nowMillis) ? State.AWAITED : State.GONE;
        return new WorkerPresence(
                id,
                state,
                0,
                List.of(),
                0,
                Map.of(),
                WorkerPresence.Reach.DIRECT,
                "",
                List.of(),
                0,
                GpuMemory.NONE,
                WorkerTraits.NONE);
    }

    private WorkerPresence presence(
            String id, Lease lease, long leaseMillis, long graceMillis, long nowMillis) {
        State state;
        boolean expired = nowMillis - lease.lastHeardMillis >= leaseMillis * timeoutFactor;
        if (expired || (lease.leaving && !lease.open)) {
            state = State.GONE;
        } else if (lease.leaving) {
            state = State.LEAVING;
        } else if (lease.open) {
            state = lease.awaitsReport ? State.AWAITED : State.CONNECTED;
        } else if (nowMillis - lease.endedAtMillis < graceMillis) {
            state = State.DISCONNECTED;
        } else {
            state = State.GONE;
        }
        return new WorkerPresence(
                id,
                state,
                lease.lastHeardMillis,
                state == State.CONNECTED || state == State.LEAVING ? lease.shards : List.of(),
                lease.generation,
                lease.reservations.unreported(),
                reach(lease),
                lease.probedReach == Reach.DIRECT && !lease.directEndpoint.isEmpty()
                        ? lease.directEndpoint
                        : lease.relayEndpoint,
                state == State.CONNECTED || state == State.LEAVING ? lease.onDisk : List.of(),
                lease.diskBytes,
                lease.gpus,
                lease.traits,
                state == State.CONNECTED ? lease.prefetches : List.of());
    }

    private static Reach reach(Lease lease) {
        boolean relayed = lease.probedReach == Reach.UNREACHABLE && !lease.relayEndpoint.isEmpty();
        return relayed ? Reach.RELAYED : lease.probedReach;
    }

    private @Nullable Lease currentLease(String workerId, long streamId) {
        Lease lease = leases.get(workerId);
        return lease != null && lease.streamId == streamId ? lease : null;
    }

    /**
     * Returns the part of a report that placement and download sources depend on: the shards being
     * served, which need no source any more.
     */
    private static List<ServedShard> servedShards(List<ShardStatus> shards) {
        return shards.stream()
                .filter(ShardStatus::serving)
                .map(s -> new ServedShard(s.modelId(), s.span(), s.draft().modelId()))
                .toList();
    }

    private record ServedShard(String modelId, Span span, String draftModelId) {}
}
