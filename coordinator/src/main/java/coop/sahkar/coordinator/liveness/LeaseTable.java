package coop.sahkar.coordinator.liveness;

import coop.sahkar.coordinator.liveness.WorkerPresence.Reach;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * Which workers are here and what they last said. Soft state: a coordinator that starts has none of
 * it and knows everything again after one report interval, because every worker reports to every
 * coordinator. Until a lease has passed since the start, or since it began to lead, workers that it
 * has not heard of yet are awaited, so that a restart or an election moves nothing.
 *
 * <p>Time is a monotonic clock in milliseconds, passed in. Safe for use by many threads.
 */
public final class LeaseTable {
    private static final long HOUR_MILLIS = 60 * 60 * 1_000L;
    private static final int MOST_ATTACHMENTS = 32;

    private final int timeoutFactor;
    private long awaitingSinceMillis;
    private final SortedMap<String, Lease> leases = new TreeMap<>();
    private final SortedMap<String, SortedSet<String>> holders = new TreeMap<>();
    private long nextAttachment = 1;

    /** What is known of one worker. */
    private static final class Lease {
        long attachment;
        boolean open;
        boolean left;
        boolean severalStages;
        boolean lacksExtendedSampling;
        long lastHeardMillis;
        long endedAtMillis;
        long generation;
        List<ShardStatus> shards = List.of();
        List<HeldShard> held = List.of();
        long diskBytes;
        GpuMemory cards = GpuMemory.NONE;
        Reach dialled = Reach.DIRECT;
        String relayEndpoint = "";
        final Reservations reservations = new Reservations();
        final Deque<Long> attachedAtMillis = new ArrayDeque<>();
    }

    /** An empty table that applies leases as they are given. */
    public LeaseTable(long nowMillis) {
        this(nowMillis, 1);
    }

    /**
     * An empty table.
     *
     * @param timeoutFactor multiplies the lease of a worker that has attached. It does not apply to
     *     the detach grace or to the wait for workers after a start: there the worker has no open
     *     stream, and a dead one would block placement for the whole stretched time.
     */
    public LeaseTable(long nowMillis, int timeoutFactor) {
        this.awaitingSinceMillis = nowMillis;
        this.timeoutFactor = timeoutFactor;
    }

    /** This coordinator begins to lead: whom it has never heard of has a full lease to come. */
    public synchronized void awaitAnew(long nowMillis) {
        awaitingSinceMillis = nowMillis;
    }

    /** The stream opened of a worker that can only be one stage of a route. */
    public long attached(String workerId, long nowMillis) {
        return attached(workerId, false, nowMillis);
    }

    /**
     * A worker's stream opened; an older one of the same worker no longer counts.
     *
     * @param severalStages whether it can be several stages of a route
     * @return names this stream in later calls
     */
    public synchronized long attached(String workerId, boolean severalStages, long nowMillis) {
        Lease lease = leases.computeIfAbsent(workerId, id -> new Lease());
        lease.attachment = nextAttachment++;
        lease.open = true;
        lease.left = false;
        lease.severalStages = severalStages;
        lease.lastHeardMillis = nowMillis;
        lease.attachedAtMillis.add(nowMillis);
        if (lease.attachedAtMillis.size() > MOST_ATTACHMENTS) {
            lease.attachedAtMillis.remove();
        }
        hold(workerId, lease, List.of());
        lease.held = List.of();
        lease.reservations.clear();
        return lease.attachment;
    }

    /** Records whether the worker on this stream supports extended sampling. */
    public synchronized void setExtendedSampling(
            String workerId, long attachment, boolean supported) {
        Lease lease = current(workerId, attachment);
        if (lease != null) {
            lease.lacksExtendedSampling = !supported;
        }
    }

    /** The workers that hold part of a model and are known to lack extended sampling. */
    public synchronized SortedSet<String> withoutExtendedSampling(String modelId) {
        SortedSet<String> outdated = new TreeSet<>();
        for (String workerId : holders.getOrDefault(modelId, Collections.emptySortedSet())) {
            Lease lease = leases.get(workerId);
            if (lease != null && lease.lacksExtendedSampling) {
                outdated.add(workerId);
            }
        }
        return outdated;
    }

    /** A worker reported on its stream, with nothing new on its disk. */
    public synchronized boolean reported(
            String workerId,
            long attachment,
            long generation,
            List<ShardStatus> shards,
            long nowMillis) {
        Lease lease = current(workerId, attachment);
        List<HeldShard> held = lease == null ? List.of() : lease.held;
        return reported(workerId, attachment, generation, shards, held, nowMillis);
    }

    /**
     * A worker reported on its stream.
     *
     * @param held what lies on its disk
     * @return whether anything changed that placement or sources depend on; always of one that is
     *     leaving, which waits for what others report
     */
    public synchronized boolean reported(
            String workerId,
            long attachment,
            long generation,
            List<ShardStatus> shards,
            List<HeldShard> held,
            long nowMillis) {
        Lease lease = current(workerId, attachment);
        if (lease == null) {
            return false;
        }
        boolean changed = !lease.held.equals(held);
        lease.held = changed ? List.copyOf(held) : lease.held;
        if (!lease.shards.equals(shards)) {
            changed |= !servingOf(lease.shards).equals(servingOf(shards));
            hold(workerId, lease, List.copyOf(shards));
        }
        lease.lastHeardMillis = nowMillis;
        lease.generation = generation;
        lease.reservations.reported(nowMillis);
        return changed || lease.left;
    }

    /** A worker said how many bytes of shards its disk can take; 0 if it did not. */
    public synchronized void disk(String workerId, long attachment, long bytes) {
        Lease lease = current(workerId, attachment);
        if (lease != null) {
            lease.diskBytes = bytes;
        }
    }

    /** A worker said what it lends on graphics cards. */
    public synchronized void cards(String workerId, long attachment, GpuMemory cards) {
        Lease lease = current(workerId, attachment);
        if (lease != null) {
            lease.cards = cards.equals(lease.cards) ? lease.cards : cards;
        }
    }

    /**
     * What dialling a worker's endpoint came to.
     *
     * @param dialled direct, testing or unreachable; whether it has a relay is known here
     */
    public synchronized void dialled(String workerId, long attachment, Reach dialled) {
        Lease lease = current(workerId, attachment);
        if (lease != null) {
            lease.dialled = dialled;
        }
    }

    /**
     * A worker opened a relay, or closed it.
     *
     * @param endpoint where it is reached through this coordinator; empty when not any more
     */
    public synchronized void relayed(String workerId, String endpoint) {
        Lease lease = leases.get(workerId);
        if (lease != null) {
            lease.relayEndpoint = endpoint;
        }
    }

    /** Whether a worker's stream is open. */
    public synchronized boolean isAttached(String workerId) {
        Lease lease = leases.get(workerId);
        return lease != null && lease.open && !lease.left;
    }

    /**
     * How often a worker attached in the last hour; beyond a number it is only known to be more.
     */
    public synchronized int attachments(String workerId, long nowMillis) {
        Lease lease = leases.get(workerId);
        return lease == null
                ? 0
                : (int)
                        lease.attachedAtMillis.stream()
                                .filter(at -> nowMillis - at < HOUR_MILLIS)
                                .count();
    }

    /** How many workers' streams are open. */
    public synchronized int attached() {
        return (int) leases.values().stream().filter(lease -> lease.open && !lease.left).count();
    }

    /** A worker said that it is leaving: it is gone with its stream. */
    public synchronized void left(String workerId, long attachment) {
        Lease lease = current(workerId, attachment);
        if (lease != null) {
            lease.left = true;
        }
    }

    /** A worker's stream ended. */
    public synchronized void ended(String workerId, long attachment, long nowMillis) {
        Lease lease = current(workerId, attachment);
        if (lease != null) {
            lease.open = false;
            lease.endedAtMillis = nowMillis;
            hold(workerId, lease, List.of());
            lease.held = List.of();
        }
    }

    private void hold(String workerId, Lease lease, List<ShardStatus> shards) {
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

    /** A session was routed over the workers of a ticket; later reports will show it. */
    public synchronized void drawn(Ticket ticket, long nowMillis) {
        for (RouteStage stage : ticket.stages()) {
            Lease lease = leases.get(stage.workerId());
            if (lease != null) {
                lease.reservations.drawn(ticket, stage.workerId(), nowMillis);
            }
        }
    }

    /**
     * A session left a route for a newer one; the workers it does not use any more are free of it.
     */
    public synchronized void rerouted(Ticket before, Ticket next, long nowMillis) {
        drawn(next, nowMillis);
        released(before);
    }

    /** A routed session is over, or has a newer route; later reports will show that too. */
    public synchronized void released(Ticket ticket) {
        for (RouteStage stage : ticket.stages()) {
            Lease lease = leases.get(stage.workerId());
            if (lease != null) {
                lease.reservations.released(ticket);
            }
        }
    }

    /** KV positions that a session routed from here has in a worker's shard already. */
    public synchronized int held(String workerId, SessionId session, ShardKey shard) {
        Lease lease = leases.get(workerId);
        return lease == null ? 0 : lease.reservations.held(session, shard);
    }

    /** How the workers fare that hold, or work on, a shard of one model. */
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

    /** How one worker fares. */
    public synchronized WorkerPresence presence(
            String workerId, long leaseMillis, long graceMillis, long nowMillis) {
        Lease lease = leases.get(workerId);
        return lease == null
                ? neverHeard(workerId, leaseMillis, nowMillis)
                : presence(workerId, lease, leaseMillis, graceMillis, nowMillis);
    }

    /**
     * How every worker fares. Those that the pool has forgotten are forgotten here too, but for one
     * that is attaching: it registers in a moment.
     *
     * @param workerIds the workers the pool knows
     * @param leaseMillis silence after which a worker is gone
     * @param graceMillis how long a broken stream may stay broken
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

    private WorkerPresence neverHeard(String id, long leaseMillis, long nowMillis) {
        State standing = nowMillis - awaitingSinceMillis < leaseMillis ? State.AWAITED : State.GONE;
        return new WorkerPresence(id, standing, 0, List.of(), 0, Map.of());
    }

    private WorkerPresence presence(
            String id, Lease lease, long leaseMillis, long graceMillis, long nowMillis) {
        State standing;
        boolean expired = nowMillis - lease.lastHeardMillis >= leaseMillis * timeoutFactor;
        if (expired || (lease.left && !lease.open)) {
            standing = State.GONE;
        } else if (lease.left) {
            standing = State.LEAVING;
        } else if (lease.open) {
            standing = State.HERE;
        } else if (nowMillis - lease.endedAtMillis < graceMillis) {
            standing = State.BROKEN_OFF;
        } else {
            standing = State.GONE;
        }
        return new WorkerPresence(
                id,
                standing,
                lease.lastHeardMillis,
                standing == State.HERE || standing == State.LEAVING ? lease.shards : List.of(),
                lease.generation,
                lease.reservations.unreported(),
                reach(lease),
                lease.relayEndpoint,
                lease.severalStages,
                standing == State.HERE || standing == State.LEAVING ? lease.held : List.of(),
                lease.diskBytes,
                lease.cards);
    }

    private static Reach reach(Lease lease) {
        boolean relays = lease.dialled == Reach.UNREACHABLE && !lease.relayEndpoint.isEmpty();
        return relays ? Reach.RELAYED : lease.dialled;
    }

    private @Nullable Lease current(String workerId, long attachment) {
        Lease lease = leases.get(workerId);
        return lease != null && lease.attachment == attachment ? lease : null;
    }

    /** What placement and sources depend on: what is served, and what needs no source any more. */
    private static List<ServedShard> servingOf(List<ShardStatus> shards) {
        return shards.stream()
                .filter(ShardStatus::serving)
                .map(s -> new ServedShard(s.modelId(), s.span(), s.draft().modelId()))
                .toList();
    }

    private record ServedShard(String modelId, Span span, String draftModelId) {}
}
