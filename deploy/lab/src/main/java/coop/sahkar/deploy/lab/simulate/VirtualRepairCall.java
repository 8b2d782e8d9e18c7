package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.routing.EngineCriteria;
import coop.sahkar.coordinator.routing.RepairQuery;
import coop.sahkar.coordinator.routing.RouteOutlook;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.head.RerouteResult;
import coop.sahkar.worker.head.RouteRequest;
import java.util.Iterator;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;

/** A head's request for a repaired route. Tries the coordinators in turn until one responds. */
final class VirtualRepairCall {
    private static final long TIMEOUT_MILLIS = 1_500;

    private final VirtualWorker worker;
    private final RouteRequest request;
    private final Consumer<RerouteResult> callback;
    private final Iterator<ControlPath> remaining;

    VirtualRepairCall(
            VirtualWorker worker, RouteRequest request, Consumer<RerouteResult> callback) {
        this.worker = worker;
        this.request = request;
        this.callback = callback;
        this.remaining = worker.paths().iterator();
    }

    void tryNextCoordinator() {
        if (!remaining.hasNext()) {
            reportNoRoute(Problem.of(Problem.Kind.NOT_LEADER, "No coordinator is reachable."));
            return;
        }
        ControlPath path = remaining.next();
        if (!path.isConnected()) {
            worker.schedule(TIMEOUT_MILLIS, this::tryNextCoordinator);
        } else {
            worker.schedule(path.latencyMillis(), () -> onRequestArrived(path));
        }
    }

    private void onRequestArrived(ControlPath path) {
        VirtualCoordinator coordinator = path.coordinator;
        if (!coordinator.isUp()) {
            worker.schedule(path.latencyMillis(), this::tryNextCoordinator);
            return;
        }
        Ticket current = request.newest().ticket();
        RouteResult response =
                coordinator
                        .repairs()
                        .repair(
                                new RepairQuery(
                                        current,
                                        request.lost(),
                                        current.epoch() + 1,
                                        RepairQuery.HeadPolicy.KEEP,
                                        Set.copyOf(request.preferred()),
                                        EngineCriteria.NONE));
        if (path.isConnected()) {
            worker.schedule(path.latencyMillis(), () -> onResponse(response));
        } else {
            worker.schedule(TIMEOUT_MILLIS, this::tryNextCoordinator);
        }
    }

    private void onResponse(RouteResult response) {
        switch (response) {
            case RouteResult.Found(var route) -> {
                SealedTicket next = route.ticket();
                Optional<Problem> denied =
                        request.standby() ? Optional.empty() : worker.directory().admitHead(next);
                if (denied.isPresent()) {
                    reportNoRoute(denied.get());
                } else {
                    callback.accept(new RerouteResult.Found(next));
                }
            }
            case RouteResult.NoRoute(Problem problem, RouteOutlook prospect) -> {
                if (prospect == RouteOutlook.ANOTHER_HEAD) {
                    callback.accept(new RerouteResult.NeedsNewHead(problem));
                } else if (problem.kind().retryable()) {
                    reportNoRoute(problem);
                } else {
                    callback.accept(new RerouteResult.Rejected(problem));
                }
            }
        }
    }

    private void reportNoRoute(Problem problem) {
        callback.accept(new RerouteResult.Unavailable(problem));
    }
}
