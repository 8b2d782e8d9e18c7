package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.accounts.ServedBy;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Rerouted;
import coop.sahkar.proto.v1.Resume;
import coop.sahkar.proto.v1.ResumePoint;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Creates and validates resume points, with which a client resumes a generation through another
 * coordinator.
 */
public final class ResumePoints {
    private ResumePoints() {}

    public static ResumePoint of(
            SealedTicket ticket, int firstEpoch, long requestedAtMillis, String defaults) {
        return ResumePoint.newBuilder()
                .setTicket(Tickets.toWire(ticket))
                .setTurn(firstEpoch)
                .setAskedAtMillis(requestedAtMillis)
                .setDefaults(defaults)
                .build();
    }

    /** Adds the resume point and the coordinators' addresses to the head's start event. */
    static GenerationEvent addToStarted(
            GenerationEvent event,
            @Nullable ResumePoint point,
            boolean guests,
            ShardStatus.Engine engine,
            List<String> coordinators) {
        GenerationEvent.Builder builder = event.toBuilder();
        builder.getStartedBuilder()
                .addAllCoordinators(coordinators)
                .setGuestWorkers(guests)
                .setEngine(engine.product())
                .setOwnWeights(engine.ownWeights());
        if (point != null) {
            builder.getStartedBuilder().setResume(point);
        }
        return builder.build();
    }

    /** Returns the event that announces a new route to a client. */
    static GenerationEvent reroutedEvent(Ticket ticket) {
        return GenerationEvent.newBuilder()
                .setRerouted(
                        Rerouted.newBuilder()
                                .setEpoch(ticket.epoch())
                                .addAllRoute(ticket.stages().stream().map(Wire::toWire).toList()))
                .build();
    }

    static GenerationEvent addToRerouted(
            GenerationEvent event,
            @Nullable ResumePoint point,
            boolean guests,
            ShardStatus.Engine engine) {
        GenerationEvent.Builder builder = event.toBuilder();
        builder.getReroutedBuilder()
                .setGuestWorkers(guests)
                .setEngine(engine.product())
                .setOwnWeights(engine.ownWeights());
        if (point != null) {
            builder.getReroutedBuilder().setResume(point);
        }
        return builder.build();
    }

    /**
     * Returns the problem with a resume request, or null if it is valid.
     *
     * @param ticket the request's ticket; null unless a coordinator of the pool signed it
     */
    static @Nullable Problem validate(
            Resume resume, List<String> servedBy, @Nullable Ticket ticket) {
        if (ticket == null) {
            return Problem.of(
                    Problem.Kind.UNAUTHORIZED,
                    "The resume ticket was not signed by a coordinator of this pool, or it is too old.");
        }
        if (!ticket.servedBy().equals(servedBy)) {
            return Problem.inField(
                    ServedBy.FIELD,
                    "served_by differs from that of the original request; resume with the same list and API key.");
        }
        boolean valid =
                resume.getCommittedCount() <= ticket.maxPositions()
                        && resume.getAttempt() >= 0
                        && resume.getAttempt() <= GatewayLimits.MAX_RESUME_ATTEMPTS;
        return valid
                ? null
                : Problem.inField(
                        "resume",
                        "resume has too many committed tokens or an invalid attempt number.");
    }
}
