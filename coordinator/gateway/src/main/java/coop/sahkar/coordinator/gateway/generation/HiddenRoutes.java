package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.v1.ResumePoint;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Hides the workers in the resume points of callers that may not see addresses. A ticket is signed
 * but not encrypted, so each stage gets a hash that any coordinator can recompute from the
 * replicated state.
 */
public final class HiddenRoutes {
    /** Replaces a worker's address; clients require a well-formed one. */
    public static final String ENDPOINT = "hidden.invalid:1";

    private static final int ALIAS_CHARS = 16;

    private HiddenRoutes() {}

    /** Returns the resume point without worker names and addresses. */
    public static ResumePoint hide(GatewayPool pool, ResumePoint point) {
        Ticket ticket = pool.verifyTicket(point.getTicket());
        SealedTicket hidden = ticket == null ? null : pool.signTicket(hide(state(pool), ticket));
        return hidden == null
                ? ResumePoint.getDefaultInstance()
                : point.toBuilder().setTicket(Tickets.toWire(hidden)).build();
    }

    private static Ticket hide(PoolState state, Ticket ticket) {
        return ticket.withRoute(
                ticket.epoch(),
                ticket.stages().stream()
                        .map(stage ->
                                new RouteStage(
                                        alias(state, ticket, stage.workerId()),
                                        ENDPOINT,
                                        stage.span()))
                        .toList());
    }

    /**
     * Restores the names and registered addresses in a hidden route; the repair updates those of
     * attached workers. A worker that is no longer registered keeps its alias, and is replaced.
     */
    static Ticket reveal(GatewayPool pool, Ticket ticket) {
        if (!ticket.head().endpoint().equals(ENDPOINT)) {
            return ticket;
        }
        PoolState state = state(pool);
        Map<String, WorkerRecord> byAlias = new HashMap<>();
        state.workers().forEach((id, worker) -> byAlias.put(alias(state, ticket, id), worker));
        List<RouteStage> route =
                ticket.stages().stream()
                        .map(stage -> {
                            WorkerRecord worker = byAlias.get(stage.workerId());
                            return worker == null
                                    ? stage
                                    : new RouteStage(worker.id(), worker.endpoint(), stage.span());
                        })
                        .toList();
        return ticket.withRoute(ticket.epoch(), route);
    }

    /**
     * Salted with the worker's key and registration time, which visitors do not know, so that they
     * cannot test a guessed name.
     */
    private static String alias(PoolState state, Ticket ticket, String workerId) {
        NodeRecord node = state.members().nodes().get(NodeRecord.key(Role.WORKER, workerId));
        WorkerRecord worker = state.workers().get(workerId);
        String text =
                String.join(
                        " ",
                        workerId,
                        Long.toString(ticket.session().low()),
                        worker == null ? "" : Long.toString(worker.registeredAtMillis()),
                        node == null
                                ? ""
                                : Base64.getEncoder().encodeToString(node.nodeKey().bytes()));
        return Sha256.hexOf(text.getBytes(StandardCharsets.UTF_8)).substring(0, ALIAS_CHARS);
    }

    private static PoolState state(GatewayPool pool) {
        return pool.accessControl().accounts().localState();
    }
}
