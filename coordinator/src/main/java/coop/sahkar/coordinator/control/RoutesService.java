package coop.sahkar.coordinator.control;

import coop.sahkar.coordinator.routing.EngineCriteria;
import coop.sahkar.coordinator.routing.RepairQuery;
import coop.sahkar.coordinator.routing.RepairTracker;
import coop.sahkar.coordinator.routing.RouteOutlook;
import coop.sahkar.coordinator.routing.RouteRepairer;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.tls.PeerGate;
import coop.sahkar.proto.v1.RepairReply;
import coop.sahkar.proto.v1.RepairRequest;
import coop.sahkar.proto.v1.RoutesGrpc;
import io.grpc.stub.StreamObserver;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The gRPC service that gives heads replacement routes for their sessions. The ticket proves that a
 * session belongs to this pool, so any coordinator can serve the request without per-session state.
 */
public final class RoutesService extends RoutesGrpc.RoutesImplBase {
    private static final Logger LOG = LoggerFactory.getLogger(RoutesService.class);

    private final TicketVerifier tickets;
    private final RouteRepairer repairs;
    private final RepairTracker repairLog;

    /**
     * Creates the service.
     *
     * @param repairLog records every repair
     */
    public RoutesService(TicketVerifier tickets, RouteRepairer repairs, RepairTracker repairLog) {
        this.tickets = tickets;
        this.repairs = repairs;
        this.repairLog = repairLog;
    }

    @Override
    public void repair(RepairRequest request, StreamObserver<RepairReply> out) {
        out.onNext(reply(request));
        out.onCompleted();
    }

    private RepairReply reply(RepairRequest request) {
        return switch (tickets.verify(request.getCurrent())) {
            case Tickets.Refused refused -> refused(refused.problem());
            case Tickets.Valid(SealedTicket sealed) -> nextRoute(request, sealed.ticket());
            case Tickets.Expired expired -> refused(expired.problem());
        };
    }

    private RepairReply nextRoute(RepairRequest request, Ticket current) {
        if (PeerGate.caller()
                .filter(caller -> !caller.id().equals(current.head().workerId()))
                .isPresent()) {
            // The reply names workers and their addresses, and every stage and caller has a ticket.
            return refused(
                    Problem.of(
                            Problem.Kind.UNAUTHORIZED,
                            "Only a session's head can have its route repaired."));
        }
        if (request.getLostWorkersCount() > Limits.MAX_STAGES) {
            return tooMany("lost", request.getLostWorkersCount());
        }
        if (request.getPreferredWorkersCount() > Limits.MAX_STAGES) {
            return tooMany("preferred", request.getPreferredWorkersCount());
        }
        if (repairLog.isSuperseded(current.session(), current.epoch() + 1)) {
            // This head was replaced but does not know it; the workers it reports as lost may be
            // healthy.
            return refused(
                    Problem.of(Problem.Kind.CANCELLED, "Another head has taken the session over."));
        }
        Set<String> lost = new TreeSet<>(request.getLostWorkersList());
        Problem cause = Wire.fromWire(request.getWhy());
        LOG.info("session {}: rerouting without {} ({})", current.session(), lost, cause.kind());
        int epoch = current.epoch() + 1;
        repairLog.onStarted(
                current.session(), current.modelId(), epoch, List.copyOf(lost), cause.message());
        Set<String> preferred = Set.copyOf(request.getPreferredWorkersList());
        return switch (repairs.repair(
                new RepairQuery(
                        current,
                        lost,
                        epoch,
                        RepairQuery.HeadPolicy.KEEP,
                        preferred,
                        EngineCriteria.NONE))) {
            case RouteResult.Found(var route) ->
                    RepairReply.newBuilder().setNext(Tickets.toWire(route.ticket())).build();
            case RouteResult.NoRoute(Problem problem, RouteOutlook prospect) -> {
                repairLog.onNoRoute(current.session(), epoch, problem.message());
                yield RepairReply.newBuilder()
                        .setRefused(Wire.toWire(problem))
                        .setAnotherHead(prospect == RouteOutlook.ANOTHER_HEAD)
                        .build();
            }
        };
    }

    private static RepairReply tooMany(String kind, int count) {
        return refused(
                Problem.inField(
                        kind + "_workers",
                        "The request lists %d %s workers; at most %d are allowed."
                                .formatted(count, kind, Limits.MAX_STAGES)));
    }

    private static RepairReply refused(Problem problem) {
        return RepairReply.newBuilder().setRefused(Wire.toWire(problem)).build();
    }
}
