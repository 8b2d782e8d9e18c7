package coop.sahkar.coordinator.dashboard;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.PacedScan;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.routing.RepairLog;
import coop.sahkar.coordinator.state.DashboardState;
import coop.sahkar.coordinator.state.PoolEvent;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.proto.time.Time;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Records the dashboard's events. The leader reports each worker whose liveness differs from its
 * recorded state, and every coordinator reports its own route repairs, at most once. Without a
 * change, the leader writes only when the workers' time online is due to be counted. Confined to
 * one thread.
 */
public final class PoolEventLoop implements AutoCloseable {
    private static final int TICK_MILLIS = 2_000;

    /** How long after the gateway's start a worker may take to reconnect without an event. */
    static final int RECONNECT_TICKS = 60_000 / TICK_MILLIS;

    /** Further changes follow on the next tick. */
    private static final int MAX_WORKERS_PER_ENTRY = 4096;

    private final ReplicatedLog log;
    private final Dashboard dashboard;
    private final Liveness liveness;
    private final RepairLog repairLog;
    private final Time time;
    private final PeriodicTask loop;
    private long servingTicks;
    private long reportedFinished;
    private long reportedFailed;

    public PoolEventLoop(
            ReplicatedLog log,
            Dashboard dashboard,
            Liveness liveness,
            RepairLog repairLog,
            Time time) {
        this.log = log;
        this.dashboard = dashboard;
        this.liveness = liveness;
        this.repairLog = repairLog;
        this.time = time;
        this.loop = new PeriodicTask("sahkar-events", time);
    }

    public void start() {
        loop.start(new PacedScan(liveness, 1, this::tick), TICK_MILLIS);
    }

    void tick() {
        SortedMap<String, WorkerPresence> workers = liveness.snapshot();
        // Checked after the snapshot, so that it cannot include the effects of a shutdown.
        if (!dashboard.isServing() || log.leaderId().isEmpty()) {
            return;
        }
        servingTicks++;

        Command.RecordEvents events =
                new Command.RecordEvents(
                        time.unixMillis(),
                        log.isLeader() ? changes(workers) : new TreeMap<>(),
                        endedRepairs(workers));
        boolean countsTime = log.isLeader() && dashboard.state().isCountDue(events.atMillis());

        if (events.workers().isEmpty() && events.repairs().isEmpty() && !countsTime) {
            return;
        }
        var _ = log.propose(events); // never refused
    }

    private SortedMap<String, PoolEvent.Type> changes(SortedMap<String, WorkerPresence> workers) {
        DashboardState recorded = dashboard.state();
        WorkerStandings standings = liveness.standings(log.state());
        SortedMap<String, PoolEvent.Type> changes = new TreeMap<>();
        workers.forEach((id, worker) -> {
            PoolEvent.Type previous = recorded.worker(id).lastEvent();
            boolean excluded = standings.refusal(id).or(() -> standings.quarantine(id)).isPresent();
            PoolEvent.Type current =
                    excluded ? PoolEvent.Type.EXCLUDED : eventFor(worker, previous);
            if (current != previous && changes.size() < MAX_WORKERS_PER_ENTRY) {
                changes.put(id, current);
            }
        });
        return changes;
    }

    /** A worker keeps its state while it has time to reconnect to a restarted coordinator. */
    private PoolEvent.Type eventFor(WorkerPresence worker, PoolEvent.Type previous) {
        boolean reconnecting = worker.lastHeardMillis() == 0 && servingTicks <= RECONNECT_TICKS;
        return switch (worker.state()) {
            case CONNECTED -> PoolEvent.Type.JOINED;
            case LEAVING -> PoolEvent.Type.LEAVING;
            case DISCONNECTED, GONE -> reconnecting ? previous : PoolEvent.Type.LEFT;
            case AWAITED -> previous;
        };
    }

    private List<PoolEvent> endedRepairs(SortedMap<String, WorkerPresence> workers) {
        RepairLog.View repairs = repairLog.view();
        List<PoolEvent> events =
                new ArrayList<>(
                        newest(
                                repairs,
                                RepairLog.Status.FAILED,
                                repairs.failed() - reportedFailed));
        // A repair is no success if the replacement workers are gone too.
        if (workers.values().stream()
                .anyMatch(worker -> worker.state() == WorkerPresence.State.CONNECTED)) {
            events.addAll(
                    newest(
                            repairs,
                            RepairLog.Status.FINISHED,
                            repairs.finished() - reportedFinished));
        }
        reportedFailed = repairs.failed();
        reportedFinished = repairs.finished();
        return events;
    }

    private List<PoolEvent> newest(RepairLog.View repairs, RepairLog.Status status, long count) {
        PoolEvent.Type type =
                status == RepairLog.Status.FAILED
                        ? PoolEvent.Type.BROKEN_OFF
                        : PoolEvent.Type.REPAIRED;
        return repairs.recent().stream()
                .filter(repair -> repair.status() == status)
                .limit(Math.min(count, DashboardState.MAX_EVENTS))
                .map(repair -> new PoolEvent(time.unixMillis(), type, lostWorkers(repair), 1))
                .toList();
    }

    /** A head reports these ids, so only those of registered workers enter the log. */
    private List<String> lostWorkers(RepairLog.Entry repair) {
        return repair.lost().stream().filter(id -> log.state().workers().containsKey(id)).toList();
    }

    @Override
    public void close() {
        loop.close();
    }
}
