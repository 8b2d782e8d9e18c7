package coop.sahkar.deploy.simulate;

import coop.sahkar.coordinator.routing.RepairQuery;
import coop.sahkar.coordinator.routing.RouteOutlook;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.worker.head.RerouteResult;
import java.util.Iterator;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;

/** A head's question for another route: one coordinator after the other, until one has a word. */
final class VirtualRepairCall {
    private static final long ANSWER_MILLIS = 1_500;

    private final VirtualWorker worker;
    private final SealedTicket newest;
    private final Set<String> lost;
    private final Consumer<RerouteResult> answer;
    private final Iterator<ControlPath> left;

    VirtualRepairCall(
            VirtualWorker worker,
            SealedTicket newest,
            Set<String> lost,
            Consumer<RerouteResult> answer) {
        this.worker = worker;
        this.newest = newest;
        this.lost = lost;
        this.answer = answer;
        this.left = worker.paths().iterator();
    }

    void askNext() {
        if (!left.hasNext()) {
            none(Problem.of(Problem.Kind.NOT_LEADER, "No coordinator is reached."));
            return;
        }
        ControlPath path = left.next();
        if (!path.passes()) {
            worker.later(ANSWER_MILLIS, this::askNext);
        } else {
            worker.later(path.latencyMillis(), () -> arrived(path));
        }
    }

    private void arrived(ControlPath path) {
        VirtualCoordinator coordinator = path.coordinator;
        if (!coordinator.up()) {
            worker.later(path.latencyMillis(), this::askNext);
            return;
        }
        int epoch = newest.ticket().epoch() + 1;
        RepairQuery wish =
                new RepairQuery(newest.ticket(), lost, epoch, RepairQuery.HeadPolicy.STAYS);
        RouteResult found = coordinator.repairs().repair(wish);
        if (path.passes()) {
            worker.later(path.latencyMillis(), () -> answered(found));
        } else {
            worker.later(ANSWER_MILLIS, this::askNext);
        }
    }

    private void answered(RouteResult found) {
        switch (found) {
            case RouteResult.Found(var route) -> {
                SealedTicket next = route.ticket();
                Optional<Problem> denied = worker.ring().admitHead(next.ticket());
                if (denied.isPresent()) {
                    none(denied.get());
                } else {
                    answer.accept(new RerouteResult.Found(next));
                }
            }
            case RouteResult.NoRoute(Problem problem, RouteOutlook prospect) -> {
                if (prospect == RouteOutlook.ANOTHER_HEAD) {
                    answer.accept(new RerouteResult.NeedsNewHead(problem));
                } else if (problem.kind().retryable()) {
                    none(problem);
                } else {
                    answer.accept(new RerouteResult.Rejected(problem));
                }
            }
        }
    }

    private void none(Problem problem) {
        answer.accept(new RerouteResult.Unavailable(problem));
    }
}
