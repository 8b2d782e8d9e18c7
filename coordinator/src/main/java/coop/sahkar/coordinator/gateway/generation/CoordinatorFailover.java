package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.gateway.core.GatewayTimeouts;
import coop.sahkar.coordinator.routing.RepairQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.ResumePoint;
import org.jspecify.annotations.Nullable;

/**
 * Coordinator failover for one generation: resumes it from another coordinator, and gives the
 * client what it needs to resume elsewhere. Confined to one thread.
 */
final class CoordinatorFailover {
    private final GenerationRunner runner;
    private final GenerateRequest request;
    private final @Nullable Ticket resumedTicket;
    private final long requestedAtMillis;
    private @Nullable SealedTicket sealed;

    CoordinatorFailover(GenerationRunner runner, GenerateRequest request) {
        this.runner = runner;
        this.request = request;
        this.resumedTicket =
                request.hasResume()
                        ? runner.verifyTicket(request.getResume().getPoint().getTicket())
                        : null;
        this.requestedAtMillis =
                resumedTicket == null
                        ? runner.time().unixMillis()
                        : request.getResume().getPoint().getAskedAtMillis();
    }

    /** Creates the plan: a fresh one, or one that resumes after what the client has received. */
    ResumePlan createPlan(GatewayTimeouts timeouts, long nowMillis) {
        return resumedTicket == null
                ? new ResumePlan(timeouts)
                : ResumePlan.resuming(timeouts, request.getResume(), resumedTicket, nowMillis);
    }

    /** The Unix time of the original request. */
    long requestedAtMillis() {
        return requestedAtMillis;
    }

    /** Selects a replacement route for a session, and logs a failure to find one. */
    RouteResult repair(RepairQuery repairRequest) {
        RouteResult result = runner.repairs().repair(repairRequest);
        if (result instanceof RouteResult.NoRoute(var problem, var _)) {
            runner.repairLog()
                    .onNoRoute(
                            repairRequest.current().session(),
                            repairRequest.epoch(),
                            problem.message());
        }
        return result;
    }

    /** Returns the reason why the session has no route; empty if it has one. */
    String waitReason(@Nullable Ticket ticket) {
        return ticket == null ? "" : runner.repairLog().noRouteReason(ticket.session());
    }

    /** Records the current route. */
    void onRoute(SealedTicket ticket) {
        sealed = ticket;
    }

    /** Adds the resume point and the coordinators' addresses to the head's start event. */
    GenerationEvent withResumePoint(GenerationEvent event, ResumePlan plan) {
        return ResumePoints.addToStarted(event, resumePoint(plan), runner.coordinators());
    }

    /** Returns an event with the new route and its resume point. */
    GenerationEvent reroutedEvent(ResumePlan plan) {
        return ResumePoints.reroutedEvent(plan.epoch(), plan.route(), resumePoint(plan));
    }

    private @Nullable ResumePoint resumePoint(ResumePlan plan) {
        Ticket ticket = plan.ticket();
        SealedTicket current = sealed;
        if (ticket != null && (current == null || current.ticket().epoch() != ticket.epoch())) {
            current = runner.signTicket(ticket); // the head has repaired the route
            sealed = current;
        }
        return current == null
                ? null
                : ResumePoints.of(current, plan.firstEpoch(), requestedAtMillis);
    }
}
