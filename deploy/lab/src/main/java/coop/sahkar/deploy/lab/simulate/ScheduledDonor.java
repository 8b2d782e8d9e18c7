package coop.sahkar.deploy.lab.simulate;

import com.google.common.collect.Iterables;
import coop.sahkar.base.Backoff;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerTraits;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.deploy.lab.simulate.WeekScenario.Absences;
import coop.sahkar.deploy.lab.simulate.WeekScenario.Departure;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.worker.agent.WorkerDrain;
import coop.sahkar.worker.agent.host.ShardStateMachine;
import coop.sahkar.worker.agent.host.ShardStateMachine.Instance;
import coop.sahkar.worker.agent.reconcile.DesiredState;
import coop.sahkar.worker.agent.reconcile.ShardPhase;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.ZonedDateTime;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * A worker of {@link WeekSimulation}: it follows its hours and its absences, and drives the
 * production {@link ShardStateMachine} over a {@link DonorDisk}. Only the disk survives an absence.
 */
final class ScheduledDonor {
    private static final long SECOND = 1_000;
    private static final long MINUTE = 60 * SECOND;
    private static final double SECONDS_PER_WEEK = 7 * 24 * 3_600;

    /** How long a worker drains before it exits, and an unassigned shard that computes nothing. */
    private static final long DRAIN_MILLIS = WorkerDrain.DEFAULT_TIMEOUT_SECONDS * SECOND;

    private static final long SHORT_CONNECTION_MILLIS = 5 * MINUTE;
    private static final WorkerTraits TRAITS = WorkerTraits.of(Capability.values());
    private static final Backoff RETRY = new Backoff(2 * SECOND, MINUTE);

    final WeekScenario.Donor machine;
    final DonorDisk disk;
    int connections;
    int shortConnections;

    private final WeekSimulation week;
    private final SeededRandom absenceRandom;
    private final SeededRandom retryRandom;
    private final SortedMap<ShardKey, Shard> shards = new TreeMap<>();
    private ShardStateMachine host;
    private Absence absence;
    private long connectedAtMillis;

    /** Its control stream; 0 while it is offline. */
    private long stream;

    /** When it exits at the latest; 0 unless it is draining. */
    private long exitAtMillis;

    /** The current or the next absence. */
    private record Absence(Departure departure, long startMillis, long endMillis) {}

    /** One load of a shard, and so one KV cache. */
    static final class Shard {
        final ScheduledDonor donor;
        final Instance instance;
        ShardPhase phase = ShardPhase.FETCHING;
        long bytesToLoad;
        long rowsComputed;
        ShardStatus.TurnCounts turns = ShardStatus.TurnCounts.NONE;

        Shard(ScheduledDonor donor, Instance instance) {
            this.donor = donor;
            this.instance = instance;
        }

        /** True while it computes, even if it takes no new sessions. */
        boolean isLoaded() {
            return donor.shards.get(instance.key()) == this
                    && (phase == ShardPhase.SERVING || phase == ShardPhase.DRAINING);
        }
    }

    ScheduledDonor(WeekScenario.Donor machine, WeekSimulation week, SeededRandom random) {
        this.machine = machine;
        this.week = week;
        this.absenceRandom = random.split();
        this.retryRandom = random.split();
        this.disk = new DonorDisk(machine.diskBytes(), machine.downlinkBytesPerSecond());
        this.host = new ShardStateMachine(DRAIN_MILLIS, RETRY, retryRandom.generator());
        this.absence = absenceAfter(week.nowMillis());
    }

    private Absence absenceAfter(long millis) {
        Absence first = new Absence(Departure.SHUTDOWN, Long.MAX_VALUE, Long.MAX_VALUE);
        for (Absences kind : machine.absences()) {
            long start = millis + absenceRandom.millisUntilNext(kind.perWeek() / SECONDS_PER_WEEK);
            if (kind.earlyShare() > 0 && absenceRandom.happens(kind.earlyShare())) {
                start =
                        millis
                                + absenceRandom.between(
                                        MINUTE / 2, SHORT_CONNECTION_MILLIS - MINUTE / 2);
            }
            long end =
                    start
                            + DRAIN_MILLIS * (kind.departure() == Departure.POWER_LOSS ? 0 : 1)
                            + kind.minutes().sample(absenceRandom) * MINUTE;
            first = start < first.startMillis() ? new Absence(kind.departure(), start, end) : first;
        }
        return first;
    }

    /** Returns the size of the shards that it has loaded. */
    long heldBytes() {
        return inPhase(ShardPhase.SERVING).stream()
                .map(shard -> shard.instance.key())
                .mapToLong(key -> week.model(key.modelId()).footprint().weightBytes(key.span()))
                .sum();
    }

    /** True if it is online and not draining. */
    boolean isLending() {
        return stream != 0 && exitAtMillis == 0;
    }

    @Nullable Shard shard(ShardKey key) {
        return shards.get(key);
    }

    /** When its presence changes next, apart from its schedule. */
    long nextEventMillis() {
        long now = week.nowMillis();
        if (now < absence.startMillis()) {
            return absence.startMillis();
        }
        // Within this time, it exits or its lease expires.
        return now <= absence.startMillis() + DRAIN_MILLIS ? now : absence.endMillis();
    }

    /** Lets the seconds up to now pass. */
    void advance(int seconds, List<HeldShard> prefetches) {
        if (stream != 0) {
            fetch(seconds, prefetches);
            load(seconds);
        }
        updatePresence();
        if (stream == 0) {
            return;
        }
        handle(new ShardStateMachine.Assigned(assignment()));
        for (Shard shard : inPhase(ShardPhase.DRAINING)) {
            if (week.chatsOn(shard).anyMatch(WeekChat::isRunning)) {
                handle(new ShardStateMachine.Computed(shard.instance));
            }
        }
        handle(
                new ShardStateMachine.Tick(
                        shards.values().stream()
                                .filter(shard -> week.chatsOn(shard).noneMatch(WeekChat::isRunning))
                                .map(shard -> shard.instance)
                                .toList()));
        report();
    }

    private void updatePresence() {
        long now = week.nowMillis();
        LeaseTable leases = week.leases();
        absence = now >= absence.endMillis() ? absenceAfter(absence.endMillis()) : absence;
        ZonedDateTime time = Instant.ofEpochMilli(now).atZone(ZoneOffset.UTC);
        boolean absent = now >= absence.startMillis();
        boolean lends = !absent && machine.hours().isOpen(time);
        if (stream == 0 && lends) {
            week.onEvent(machine.id() + " connects");
            connections++;
            connectedAtMillis = now;
            host = new ShardStateMachine(DRAIN_MILLIS, RETRY, retryRandom.generator());
            stream = leases.attached(machine.id(), now);
            leases.setDiskBytes(machine.id(), stream, machine.diskBytes());
            leases.setGpuMemory(machine.id(), stream, machine.gpu());
        } else if (stream != 0 && absent && absence.departure() == Departure.POWER_LOSS) {
            stop("loses power");
        } else if (exitAtMillis != 0 && (host.hasLeft() || now >= exitAtMillis)) {
            leases.onStreamClosed(machine.id(), stream, now);
            stop("exits");
        } else if (isLending() && !lends) {
            boolean paused = absent && absence.departure() == Departure.PAUSE;
            week.onEvent(machine.id() + (paused ? " pauses" : " shuts down"));
            leases.updateDonor(
                    machine.id(),
                    stream,
                    old -> old.withPause(paused, paused ? absence.endMillis() : 0, false));
            leases.onLeaving(machine.id(), stream);
            exitAtMillis = now + DRAIN_MILLIS;
            handle(new ShardStateMachine.Leave());
        }
        boolean stopsSoon = !machine.hours().isOpen(time.plusSeconds(WorkerTraits.NOTICE_SECONDS));
        leases.setTraits(
                machine.id(),
                stream,
                TRAITS.withSchedule(stopsSoon, 0).withModels(machine.models()));
    }

    private void stop(String how) {
        week.onEvent(machine.id() + " " + how);
        shortConnections += week.nowMillis() - connectedAtMillis < SHORT_CONNECTION_MILLIS ? 1 : 0;
        stream = 0;
        exitAtMillis = 0;
        shards.clear();
    }

    /** A draining worker waits only for replacements that can exist. */
    private DesiredState assignment() {
        Placement placement = week.state().placement();
        return new DesiredState(
                placement.generation(),
                placement.of(machine.id()).stream()
                        .filter(shard -> isLending() || week.isPlaceable(shard.modelId()))
                        .map(VirtualCoordinator::desired)
                        .toList());
    }

    /**
     * Works on one file per step: an assigned shard if one is incomplete, and otherwise a prefetch.
     */
    private void fetch(int seconds, List<HeldShard> prefetches) {
        Set<ShardKey> pinned = new TreeSet<>(shards.keySet());
        List<ShardKey> wanted =
                prefetches.stream()
                        .map(shard -> new ShardKey(shard.modelId(), shard.span()))
                        .toList();
        for (ShardKey key : Iterables.concat(pinned, wanted)) {
            if (!machine.models().allows(key.modelId())) {
                throw new IllegalStateException(
                        "%s was told to download %s, which it refuses"
                                .formatted(machine.id(), key.description()));
            }
        }
        boolean busy = false;
        for (Shard shard : inPhase(ShardPhase.FETCHING)) {
            ShardKey key = shard.instance.key();
            ModelFootprint footprint = week.model(key.modelId()).footprint();
            if (!disk.reserve(key, footprint, pinned, wanted)) {
                if (inPhase(ShardPhase.DRAINING).isEmpty()) {
                    handle(new ShardStateMachine.Failed(shard.instance, "the disk is full"));
                }
                continue;
            }
            if (!busy && !disk.isComplete(key)) {
                disk.fetch(key, footprint, seconds);
                busy = true;
                if (disk.isComplete(key)) {
                    week.onEvent(machine.id() + " has fetched " + key.description());
                }
            }
            if (disk.isComplete(key)) {
                int cells = shard.instance.spec().kvCells();
                KvMode mode = footprint.modeFor(key.span(), cells, machine.lentBytes());
                handle(
                        new ShardStateMachine.Fetched(
                                shard.instance, footprint.memoryBytes(key.span(), cells, mode)));
            }
        }
        if (busy || !isLending()) {
            return;
        }

        pinned.addAll(wanted);
        for (ShardKey key : wanted) {
            ModelFootprint footprint = week.model(key.modelId()).footprint();
            if (!disk.isComplete(key) && disk.reserve(key, footprint, pinned, wanted)) {
                disk.fetch(key, footprint, seconds);
                if (disk.isComplete(key)) {
                    week.onEvent(machine.id() + " has prefetched " + key.description());
                }
                return;
            }
        }
    }

    private void load(int seconds) {
        long readableBytes = seconds * DonorDisk.BYTES_PER_SECOND;
        for (Shard shard : inPhase(ShardPhase.LOADING)) {
            long bytes = Math.min(readableBytes, shard.bytesToLoad);
            readableBytes -= bytes;
            shard.bytesToLoad -= bytes;
            if (shard.bytesToLoad == 0) {
                handle(new ShardStateMachine.Loaded(shard.instance));
            }
        }
    }

    private List<Shard> inPhase(ShardPhase phase) {
        return shards.values().stream().filter(shard -> shard.phase == phase).toList();
    }

    private void handle(ShardStateMachine.Event event) {
        List<ShardStateMachine.Effect> effects =
                host.handle(event, machine.lentBytes(), 0, week.nowMillis()).effects();
        if (effects.isEmpty() && event instanceof ShardStateMachine.Assigned) {
            return;
        }
        Map<ShardKey, Shard> previous = new TreeMap<>(shards);
        shards.clear();
        for (ShardStateMachine.Snapshot snapshot : host.shards()) {
            Instance instance = snapshot.shard();
            Shard shard = previous.get(instance.key());
            if (shard == null || !shard.instance.equals(instance)) {
                shard = new Shard(this, instance);
                shard.bytesToLoad =
                        week.model(instance.key().modelId())
                                .footprint()
                                .weightBytes(instance.key().span());
            }
            if (shard.phase != snapshot.phase()) {
                week.onEvent(
                        "%s %s %s %s"
                                .formatted(
                                        machine.id(),
                                        snapshot.phase(),
                                        instance.key().description(),
                                        snapshot.failure())
                                .strip());
            }
            shard.phase = snapshot.phase();
            shards.put(instance.key(), shard);
        }
        for (ShardStateMachine.Effect effect : effects) {
            if (effect instanceof ShardStateMachine.Unload) {
                handle(new ShardStateMachine.Unloaded(effect.shard()));
            }
        }
    }

    void report() {
        if (stream != 0) {
            var _ =
                    week.leases()
                            .onReport(
                                    machine.id(),
                                    stream,
                                    host.desired().generation(),
                                    shards.values().stream().map(this::status).toList(),
                                    disk.completeShards(),
                                    week.nowMillis());
        }
    }

    private ShardStatus status(Shard shard) {
        List<WeekChat> running = week.chatsOn(shard).filter(WeekChat::isRunning).toList();
        List<WeekChat> cached = week.chatsOn(shard).filter(chat -> !chat.isRunning()).toList();
        int cells = shard.instance.spec().kvCells();
        int reserved = running.stream().mapToInt(WeekChat::tokens).sum();
        int cachedCells =
                Math.min(
                        cached.stream().mapToInt(WeekChat::cachedTokens).sum(),
                        Math.max(0, cells - reserved));
        return new ShardStatus(
                shard.instance.key().modelId(),
                shard.instance.key().span(),
                VirtualShard.reported(shard.phase),
                0,
                1,
                "",
                cells,
                reserved,
                running.size(),
                0,
                0,
                shard.rowsComputed,
                ShardStatus.TokenTimings.UNKNOWN,
                new ShardStatus.RepairStats(0, 0, 0),
                new ShardStatus.PrefixCacheStats(cached.size(), cachedCells, 0),
                ShardStatus.Draft.NONE,
                ShardStatus.Projector.NONE,
                null,
                shard.turns,
                null,
                ShardStatus.Flex.NONE);
    }
}
