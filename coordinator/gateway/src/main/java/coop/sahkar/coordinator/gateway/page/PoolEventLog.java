package coop.sahkar.coordinator.gateway.page;

import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.RepairStage;
import coop.sahkar.proto.v1.RepairStatus;
import coop.sahkar.proto.v1.RepairsStatus;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * Recent pool events, derived by comparing successive status snapshots at one coordinator. Soft
 * state that starts empty with the coordinator. Confined to one thread.
 */
public final class PoolEventLog {
    static final int MAX_EVENTS = 40;

    /** The same change on at least this many workers at once is reported as a single event. */
    static final int GROUP_THRESHOLD = 5;

    private final Deque<Event> events = new ArrayDeque<>();
    private SortedMap<String, StateSince> workerStates = new TreeMap<>();
    private boolean hasBaseline;
    private long repaired;
    private long failed;

    /** The kinds of event. The names appear in JSON. */
    public enum EventType {
        /** A worker came online. */
        JOINED,
        /** A worker went offline. */
        LEFT,
        /** A worker is handing over its shards before it shuts down. */
        LEAVING,
        /** A worker was excluded for computing wrong results. */
        EXCLUDED,
        /** A generation lost workers and continued on others. */
        REPAIRED,
        /** A generation lost workers and failed because there were no replacements. */
        BROKEN_OFF
    }

    /**
     * One entry of the log.
     *
     * @param atMillis Unix time
     * @param machines the ids of the affected workers; empty for a grouped event
     * @param count the number of workers
     */
    public record Event(long atMillis, EventType type, List<String> machines, int count) {}

    private enum State {
        HERE,
        LEAVING,
        AWAY,
        EXCLUDED
    }

    private record StateSince(State state, long sinceMillis) {}

    /** Adds events for the changes since the previous status. */
    public void update(PoolStatus status, long nowMillis) {
        SortedMap<String, StateSince> current = new TreeMap<>();
        SortedMap<EventType, List<String>> changes = new TreeMap<>();
        for (WorkerStatus worker : status.getWorkersList()) {
            String id = worker.getHello().getWorkerId();
            State state = stateOf(worker);
            StateSince previous = workerStates.get(id);
            State previousState = previous == null ? State.AWAY : previous.state();
            // A leaving worker keeps the time at which it came online.
            boolean unchanged = previousState == state || state == State.LEAVING;
            long since = previous != null && unchanged ? previous.sinceMillis() : nowMillis;
            current.put(id, new StateSince(state, since));
            if (hasBaseline && previousState != state) {
                changes.computeIfAbsent(eventType(state), _ -> new ArrayList<>()).add(id);
            }
        }
        changes.forEach((type, machines) -> addEvent(type, machines, nowMillis));
        boolean anyWorkerPresent =
                status.getWorkersList().stream().anyMatch(WorkerStatus::getPresent);
        addRepairEvents(status.getRepairs(), anyWorkerPresent, nowMillis);
        workerStates = current;
        hasBaseline = true;
    }

    private static State stateOf(WorkerStatus worker) {
        if (!worker.getExcluded().isEmpty()) {
            return State.EXCLUDED;
        }
        if (worker.getLeaving()) {
            return State.LEAVING;
        }
        return worker.getPresent() ? State.HERE : State.AWAY;
    }

    private static EventType eventType(State state) {
        return switch (state) {
            case HERE -> EventType.JOINED;
            case LEAVING -> EventType.LEAVING;
            case AWAY -> EventType.LEFT;
            case EXCLUDED -> EventType.EXCLUDED;
        };
    }

    private void addRepairEvents(RepairsStatus repairs, boolean anyWorkerPresent, long nowMillis) {
        if (hasBaseline) {
            List<RepairStatus> recent = repairs.getLastList();
            newest(recent, RepairStage.REPAIR_STAGE_FAILED, repairs.getFailed() - failed)
                    .forEach(repair -> addEvent(EventType.BROKEN_OFF, repair, nowMillis));
            newest(recent, RepairStage.REPAIR_STAGE_FINISHED, repairs.getFinished() - repaired)
                    .filter(_ -> anyWorkerPresent) // Skip if the replacement workers are gone too.
                    .forEach(repair -> addEvent(EventType.REPAIRED, repair, nowMillis));
        }
        repaired = repairs.getFinished();
        failed = repairs.getFailed();
    }

    private static Stream<RepairStatus> newest(
            List<RepairStatus> recent, RepairStage stage, long count) {
        return recent.stream()
                .filter(repair -> repair.getStage() == stage)
                .limit(Math.max(0, count));
    }

    private void addEvent(EventType type, RepairStatus repair, long nowMillis) {
        add(new Event(nowMillis, type, List.copyOf(repair.getLostWorkersList()), 1));
    }

    private void addEvent(EventType type, List<String> machines, long nowMillis) {
        if (machines.size() >= GROUP_THRESHOLD) {
            add(new Event(nowMillis, type, List.of(), machines.size()));
        } else {
            machines.forEach(id -> add(new Event(nowMillis, type, List.of(id), 1)));
        }
    }

    private void add(Event event) {
        events.addFirst(event);
        if (events.size() > MAX_EVENTS) {
            events.removeLast();
        }
    }

    /** Returns the recent events, newest first. */
    public List<Event> events() {
        return List.copyOf(events);
    }

    /** Returns the Unix time since which a worker has been online or offline; 0 if unknown. */
    public long sinceMillis(String workerId) {
        StateSince entry = workerStates.get(workerId);
        return entry == null ? 0 : entry.sinceMillis();
    }
}
