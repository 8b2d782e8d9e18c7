package coop.sahkar.coordinator.gateway;

import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.gateway.generation.HiddenRoutes;
import coop.sahkar.coordinator.gateway.page.AddressRedactor;
import coop.sahkar.coordinator.gateway.page.WorkerPseudonyms;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.ListModelsReply;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.RepairReply;
import coop.sahkar.proto.v1.RouteStageMessage;
import java.util.List;

/**
 * Removes workers' addresses from the gRPC responses to callers other than operators.
 *
 * @param named whether the caller sees workers' names; visitors, guests and their workers may not
 */
record GrpcRedactor(GatewayPool pool, WorkerPseudonyms names, boolean named) {

    /** Returns a message of the same type. */
    Object redact(Object message) {
        return switch (message) {
            case GenerationEvent event when !event.hasDelta() -> redactEvent(event.toBuilder());
            case ListModelsReply reply ->
                    reply.toBuilder()
                            .clearModels()
                            .addAllModels(reply.getModelsList().stream().map(this::redact).toList())
                            .build();
            case RepairReply reply when reply.hasRefused() ->
                    reply.toBuilder().setRefused(redact(reply.getRefused())).build();
            default -> message;
        };
    }

    private ModelStatus redact(ModelStatus model) {
        return named ? AddressRedactor.redact(model) : names.redact(model);
    }

    private String label(String workerId) {
        return named ? workerId : names.pseudonym(workerId);
    }

    private coop.sahkar.proto.v1.Problem redact(coop.sahkar.proto.v1.Problem wire) {
        Problem problem = Wire.fromWire(wire);
        return Wire.toWire(problem.reworded(MarkedText.of(names.redact(problem.marked()))));
    }

    private GenerationEvent redactEvent(GenerationEvent.Builder event) {
        if (event.hasStarted()) {
            var started = event.getStartedBuilder();
            redactRoute(started.getRouteBuilderList());
            if (started.hasResume()) {
                started.setResume(HiddenRoutes.hide(pool, started.getResume()));
            }
        } else if (event.hasRerouted()) {
            var rerouted = event.getReroutedBuilder().clearTicket();
            redactRoute(rerouted.getRouteBuilderList());
            if (rerouted.hasResume()) {
                rerouted.setResume(HiddenRoutes.hide(pool, rerouted.getResume()));
            }
        } else if (event.hasFailed()) {
            var failed = event.getFailedBuilder();

            if (!failed.getWorkerId().isEmpty()) {
                failed.setWorkerId(label(failed.getWorkerId()));
            }
            if (named) {
                Problem problem = Wire.fromWire(failed.getProblem());
                failed.setProblem(
                        Wire.toWire(problem.reworded(AddressRedactor.redact(problem.marked()))));
            }
        } else if (event.getPrefilled().hasHeartbeat()) {
            var heartbeat = event.getPrefilledBuilder().getHeartbeatBuilder();
            heartbeat.setReason(AddressRedactor.redact(heartbeat.getReason()));
        }
        return event.build();
    }

    private void redactRoute(List<RouteStageMessage.Builder> route) {
        route.forEach(stage ->
                stage.setWorkerId(label(stage.getWorkerId())).setEndpoint(HiddenRoutes.ENDPOINT));
    }
}
