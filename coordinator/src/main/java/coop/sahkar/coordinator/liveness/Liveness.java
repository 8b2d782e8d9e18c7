package coop.sahkar.coordinator.liveness;

import coop.sahkar.coordinator.liveness.LeaseTable.Absence;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.governance.Policy;
import java.util.List;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;

/** Reports worker liveness by applying the current policy's timeouts to the lease table. */
public final class Liveness {
    /** How long after its last report requests wait for an absent worker. */
    public static final long MAX_OUTAGE_MILLIS = 10 * 60_000;

    private final PoolView pool;
    private final LeaseTable leases;
    private final LongSupplier clockMillis;
    private final PlannedPrefetches prefetches = new PlannedPrefetches();

    /**
     * Creates a view of the given leases.
     *
     * @param clockMillis the monotonic clock that the lease table uses
     */
    public Liveness(PoolView pool, LeaseTable leases, LongSupplier clockMillis) {
        this.pool = pool;
        this.leases = leases;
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

    /**
     * Returns the status of the workers that serve or are preparing a shard of the model, by id.
     */
    public SortedMap<String, WorkerPresence> holders(String modelId) {
        Policy policy = pool.state().policy();
        return leases.holders(
                modelId, policy.leaseMillis(), policy.detachGraceMillis(), clockMillis.getAsLong());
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

    /** Returns the ids of the models of which a registered worker fell silent within this time. */
    public SortedSet<String> modelsInOutage(long maxMillis) {
        return absences(maxMillis).stream()
                .filter(Absence::silent)
                .flatMap(absence -> absence.modelIds().stream())
                .collect(Collectors.toCollection(TreeSet::new));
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

    /** Returns the current time on the lease clock. */
    public long clockMillis() {
        return clockMillis.getAsLong();
    }
}
