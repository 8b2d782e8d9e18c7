package coop.sahkar.coordinator.page;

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
 * What happened in a pool, as one coordinator saw it from one look to the next. Soft: it begins
 * anew with the coordinator. Owned by one thread.
 */
public final class PoolEventLog {
    static final int MOST_EVENTS = 40;

    /** Of so many machines that do the same at once, one event tells. */
    static final int CROWD = 5;

    private final Deque<Event> events = new ArrayDeque<>();
    private SortedMap<String, StateSince> stays = new TreeMap<>();
    private boolean begun;
    private long repaired;
    private long failed;

    /** What can happen. */
    public enum EventType {
        /** A machine came. */
        JOINED,
        /** It is gone. */
        LEFT,
        /** It will be gone soon, and hands over what it does. */
        LEAVING,
        /** It was found to compute wrongly, and is kept out. */
        EXCLUDED,
        /** An answer lost machines and went on with others. */
        REPAIRED,
        /** An answer lost machines, and there were no others to go on with. */
        BROKEN_OFF
    }

    /**
     * One line of the diary.
     *
     * @param atMillis Unix time
     * @param machines ids of whom it is about; the first few of a crowd
     * @param count how many there are
     */
    public record Event(long atMillis, EventType what, List<String> machines, int count) {}

    private enum State {
        HERE,
        LEAVING,
        AWAY,
        EXCLUDED
    }

    private record StateSince(State standing, long sinceMillis) {}

    /** Compares the pool with what it was. */
    public void look(PoolStatus status, long nowMillis) {
        SortedMap<String, StateSince> now = new TreeMap<>();
        SortedMap<EventType, List<String>> news = new TreeMap<>();
        for (WorkerStatus worker : status.getWorkersList()) {
            String id = worker.getHello().getWorkerId();
            State standing = standing(worker);
            StateSince before = stays.get(id);
            State was = before == null ? State.AWAY : before.standing();
            // Who is leaving has been here since it came.
            boolean goesOn = was == standing || standing == State.LEAVING;
            long since = before != null && goesOn ? before.sinceMillis() : nowMillis;
            now.put(id, new StateSince(standing, since));
            if (begun && was != standing) {
                news.computeIfAbsent(what(standing), _ -> new ArrayList<>()).add(id);
            }
        }
        news.forEach((what, machines) -> tell(what, machines, nowMillis));
        boolean anybody = status.getWorkersList().stream().anyMatch(WorkerStatus::getPresent);
        repairs(status.getRepairs(), anybody, nowMillis);
        stays = now;
        begun = true;
    }

    private static State standing(WorkerStatus worker) {
        if (!worker.getExcluded().isEmpty()) {
            return State.EXCLUDED;
        }
        if (worker.getLeaving()) {
            return State.LEAVING;
        }
        return worker.getPresent() ? State.HERE : State.AWAY;
    }

    private static EventType what(State is) {
        return switch (is) {
            case HERE -> EventType.JOINED;
            case LEAVING -> EventType.LEAVING;
            case AWAY -> EventType.LEFT;
            case EXCLUDED -> EventType.EXCLUDED;
        };
    }

    private void repairs(RepairsStatus repairs, boolean anybody, long nowMillis) {
        if (begun) {
            List<RepairStatus> last = repairs.getLastList();
            newest(last, RepairStage.REPAIR_STAGE_FAILED, repairs.getFailed() - failed)
                    .filter(repair -> last.stream().noneMatch(other -> follows(other, repair)))
                    .forEach(repair -> tell(EventType.BROKEN_OFF, repair, nowMillis));
            newest(last, RepairStage.REPAIR_STAGE_FINISHED, repairs.getFinished() - repaired)
                    .filter(_ -> anybody) // it went on, and those are gone too by now
                    .forEach(repair -> tell(EventType.REPAIRED, repair, nowMillis));
        }
        repaired = repairs.getFinished();
        failed = repairs.getFailed();
    }

    private static Stream<RepairStatus> newest(
            List<RepairStatus> last, RepairStage stage, long count) {
        return last.stream().filter(repair -> repair.getStage() == stage).limit(Math.max(0, count));
    }

    /** Whether the same answer may have been repaired once more, so that it went on. */
    private static boolean follows(RepairStatus later, RepairStatus repair) {
        return later.getEpoch() > repair.getEpoch()
                && later.getModelId().equals(repair.getModelId());
    }

    private void tell(EventType what, RepairStatus repair, long nowMillis) {
        add(new Event(nowMillis, what, List.copyOf(repair.getLostWorkersList()), 1));
    }

    private void tell(EventType what, List<String> machines, long nowMillis) {
        if (machines.size() >= CROWD) {
            add(new Event(nowMillis, what, List.of(), machines.size()));
        } else {
            machines.forEach(id -> add(new Event(nowMillis, what, List.of(id), 1)));
        }
    }

    private void add(Event event) {
        events.addFirst(event);
        if (events.size() > MOST_EVENTS) {
            events.removeLast();
        }
    }

    /** The newest events, newest first. */
    public List<Event> events() {
        return List.copyOf(events);
    }

    /** Unix time since which a machine is here or away; 0 when it is not known. */
    public long sinceMillis(String workerId) {
        StateSince stay = stays.get(workerId);
        return stay == null ? 0 : stay.sinceMillis();
    }
}
