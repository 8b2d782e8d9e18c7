package coop.sahkar.coordinator.placement;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/** The workers during planning, in the orders that the planner needs. */
final class WorkerRoster {
    /** Most free memory first; ties in id order. */
    static final Comparator<WorkerAllocation> MOST_FREE_FIRST =
            Comparator.comparingLong((WorkerAllocation l) -> -l.freeBytes())
                    .thenComparingInt(WorkerAllocation::index);

    private final List<WorkerAllocation> active = new ArrayList<>();
    private final List<WorkerAllocation> leaving = new ArrayList<>();
    private final Set<String> ids = new LinkedHashSet<>();
    private final Set<String> leavingIds = new LinkedHashSet<>();

    /** Creates a roster with no shards assigned. */
    WorkerRoster(PlanInput input) {
        List<PlanWorker> sorted = new ArrayList<>(input.workers());
        sorted.sort(Comparator.comparing(PlanWorker::id));
        for (PlanWorker worker : sorted) {
            active.add(new WorkerAllocation(worker, active.size(), input.spareDiskBytes(worker)));
            ids.add(worker.id());
        }
        for (PlanWorker worker : input.leaving()) {
            leaving.add(new WorkerAllocation(worker, active.size() + leaving.size()));
            leavingIds.add(worker.id());
        }
    }

    /** Returns the leaving workers, which the other lists exclude. */
    List<WorkerAllocation> leaving() {
        return leaving;
    }

    /** Returns the active workers, sorted by id. */
    List<WorkerAllocation> all() {
        return active;
    }

    /** True if the worker is present and not leaving. */
    boolean isActive(String id) {
        return ids.contains(id);
    }

    boolean isLeaving(String id) {
        return leavingIds.contains(id);
    }
}
