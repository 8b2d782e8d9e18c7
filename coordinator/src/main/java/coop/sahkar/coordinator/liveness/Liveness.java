package coop.sahkar.coordinator.liveness;

import coop.sahkar.coordinator.liveness.LeaseTable.Absence;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.governance.Policy;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Reports worker liveness by applying the current policy's timeouts to the lease table. */
public final class Liveness {
    /** How long after its last report requests wait for an absent worker. */
    public static final long MAX_OUTAGE_MILLIS = 10 * 60_000;

    /** A pool has reconnected once no more than this share of its workers with shards is absent. */
    private static final double MAX_ABSENT_SHARE = 0.05;

    private final PoolView pool;
    private final LeaseTable leases;
    private final AvailabilityHistory availability;
    private final LongSupplier clockMillis;
    private final PlannedPrefetches prefetches = new PlannedPrefetches();
    private final CheckBoard checks = new CheckBoard();
    private volatile Map<String, List<ShardKey>> outgoing = Map.of();
    private volatile WorkerStandings standings = new WorkerStandings(PoolState.EMPTY);

    /**
     * Creates a view of the given leases.
     *
     * @param clockMillis the monotonic clock that the lease table uses
     */
    public Liveness(PoolView pool, LeaseTable leases, LongSupplier clockMillis) {
        this.pool = pool;
        this.leases = leases;
        this.availability = new AvailabilityHistory(leases);
        this.clockMillis = clockMillis;
    }

    /** Returns the current status of every registered worker, by id. */
    public SortedMap<String, WorkerPresence> snapshot() {
        PoolState state = pool.state();
        Policy policy = state.policy();
        return leases.presence(
                state.workers().keySet(),
                policy.leaseMillis(),
                policy.detachGraceMillis(),
                clockMillis.getAsLong());
    }

    /** Like {@link #snapshot}, without the models that external engines serve. */
    public SortedMap<String, WorkerPresence> snapshotWithoutEngines() {
        SortedMap<String, WorkerPresence> workers = snapshot();
        workers.replaceAll((_, worker) -> worker.withoutEngines());
        return workers;
    }

    /**
     * Returns the status of the workers that serve or are preparing a shard of the model, by id. A
     * guest is left out if it claims to serve a model that it is not assigned.
     */
    public SortedMap<String, WorkerPresence> holders(String modelId) {
        PoolState state = pool.state();
        Policy policy = state.policy();
        SortedMap<String, WorkerPresence> holders =
                leases.holders(
                        modelId,
                        policy.leaseMillis(),
                        policy.detachGraceMillis(),
                        clockMillis.getAsLong());
        holders.values()
                .removeIf(worker ->
                        state.placement().of(worker.workerId()).stream()
                                        .noneMatch(shard -> shard.modelId().equals(modelId))
                                && worker.shards().stream()
                                        .anyMatch(shard ->
                                                shard.serving() && shard.modelId().equals(modelId))
                                && standings(state).isStranger(worker.workerId()));
        return holders;
    }

    /** Returns the status of these workers, by id. */
    public SortedMap<String, WorkerPresence> of(Stream<String> workerIds) {
        SortedMap<String, WorkerPresence> some = new TreeMap<>();
        workerIds.forEach(id -> some.put(id, of(id)));
        return some;
    }

    /** Returns the status of one worker, registered or not. */
    public WorkerPresence of(String workerId) {
        Policy policy = pool.state().policy();
        return leases.presence(
                workerId,
                policy.leaseMillis(),
                policy.detachGraceMillis(),
                clockMillis.getAsLong());
    }

    /** True if this coordinator has just started, and the worker cannot be routed to yet. */
    public boolean isReconnecting(String workerId) {
        WorkerPresence worker = of(workerId);
        boolean usable = worker.generation() > 0 && worker.isReachable();
        return (worker.state() == WorkerPresence.State.AWAITED
                        && !pool.state().placement().of(workerId).isEmpty())
                || (worker.isReporting()
                        && !usable
                        && leases.isAwaitPeriod(
                                pool.state().policy().leaseMillis(), clockMillis()));
    }

    /** Returns the registered workers that are absent and were heard within this time. */
    public List<Absence> absences(long maxMillis) {
        return leases.absences(pool.state().policy().leaseMillis(), clockMillis()).stream()
                .filter(absence -> isRecent(absence, maxMillis))
                .toList();
    }

    /** True if the worker is still registered, and was heard within this time. */
    public boolean isRecent(Absence absence, long maxMillis) {
        return pool.state().workers().containsKey(absence.workerId())
                && clockMillis() - absence.lastHeardMillis() < maxMillis;
    }

    /** Returns the ids of the models of which a member's worker fell silent within this time. */
    public SortedSet<String> modelsInOutage(long maxMillis) {
        return absences(maxMillis).stream()
                .filter(absence ->
                        absence.cause() == Absence.Cause.SILENCE
                                && !standings(pool.state()).isStranger(absence.workerId()))
                .flatMap(absence -> absence.modelIds().stream())
                .collect(Collectors.toCollection(TreeSet::new));
    }

    PoolState state() {
        return pool.state();
    }

    public PoolScale scale() {
        return PoolScale.of(pool.state());
    }

    /** Gives the workers that have not contacted this coordinator yet the time to do so. */
    public void awaitWorkers() {
        leases.restartAwaitPeriod(clockMillis() + scale().reconnectMillis());
    }

    /**
     * True while more than a few workers reconnect. Their reports are then too incomplete to plan
     * by, and planning would take CPU time from the handshakes. A large pool does not wait for
     * workers without shards, since many of those are offline.
     */
    public boolean isPoolReconnecting() {
        PoolState state = pool.state();
        if (scale().reconnectMillis() == 0
                || !leases.isAwaitPeriod(state.policy().leaseMillis(), clockMillis())) {
            return false;
        }
        Set<String> expected =
                scale().isLarge()
                        ? state.placement().assignments().keySet()
                        : state.workers().keySet();
        long absent = expected.stream().filter(id -> !of(id).isReporting()).count();
        return absent > MAX_ABSENT_SHARE * expected.size();
    }

    /** Sets the shards, by worker id, that placement removes as soon as no session uses them. */
    public void setOutgoing(Map<String, List<ShardKey>> shards) {
        outgoing = shards;
    }

    public boolean isOutgoing(String workerId, ShardKey shard) {
        return outgoing.getOrDefault(workerId, List.of()).contains(shard);
    }

    public LeaseTable leases() {
        return leases;
    }

    /** Returns the announced Unix time at which a worker's pause ends; 0 if there is none. */
    public long resumesAtMillis(String workerId) {
        return leases.donor(workerId).resumesAtMillis();
    }

    public PlannedPrefetches prefetches() {
        return prefetches;
    }

    public AvailabilityHistory availability() {
        return availability;
    }

    public CheckBoard checks() {
        return checks;
    }

    /**
     * Returns the workers' standings, which are computed again only when accounts or members
     * change.
     */
    public WorkerStandings standings(PoolState state) {
        WorkerStandings current = standings;
        if (!current.holdFor(state)) {
            current = new WorkerStandings(state);
            standings = current;
        }
        return current;
    }

    /**
     * True if a worker gets no layers before it has passed a check. One that has layers has passed,
     * and without a model there is no check.
     */
    public boolean isOnProbation(PoolState state, WorkerPresence worker) {
        String id = worker.workerId();
        if (!state.auditsWorkers() || state.models().isEmpty()) {
            return false;
        }
        return state.placement().of(id).isEmpty()
                && !worker.traits().lendsEngine()
                && !checks.findings(id).cleared()
                && standings(state).needsFirstCheck(id);
    }

    /**
     * True if requests should avoid a shard: a witness disagrees with its worker, or none has seen
     * this stranger's layers.
     */
    public boolean isDoubtful(PoolState state, String workerId, ShardKey shard) {
        CheckBoard.Findings findings = checks.findings(workerId);
        return findings.doubted()
                || (state.auditsWorkers()
                        && standings(state).isStranger(workerId)
                        && findings.checked().stream()
                                .noneMatch(layers ->
                                        layers.modelId().equals(shard.modelId())
                                                && layers.span().overlaps(shard.span())));
    }

    /**
     * Returns the ids of those of the workers that must get no layers: the excluded ones, those on
     * probation, and unreachable newcomers.
     */
    public Set<String> barred(PoolState state, Collection<WorkerPresence> workers) {
        return workers.stream()
                .filter(worker ->
                        state.members().excluded().containsKey(worker.workerId())
                                || standings(state).refusal(worker.workerId()).isPresent()
                                || standings(state).isLockedOut(worker.workerId())
                                || isOnProbation(state, worker)
                                || isUnreachableNewcomer(state, worker))
                .map(WorkerPresence::workerId)
                .collect(Collectors.toSet());
    }

    /** A small pool may need the worker, so it downloads while the status asks for its repair. */
    private boolean isUnreachableNewcomer(PoolState state, WorkerPresence worker) {
        return scale().isLarge()
                && !worker.isReachable()
                && state.placement().of(worker.workerId()).isEmpty();
    }

    /** Returns the current time on the lease clock. */
    public long clockMillis() {
        return clockMillis.getAsLong();
    }
}
