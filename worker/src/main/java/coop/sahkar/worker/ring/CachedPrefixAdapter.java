package coop.sahkar.worker.ring;

import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.v1.OpenSession;
import coop.sahkar.proto.v1.SharedBeginning;
import coop.sahkar.worker.engine.CachedPrefix;
import coop.sahkar.worker.engine.SharedPrefix;

/** What an {@link OpenSession} says of positions that a stage holds already. */
final class CachedPrefixAdapter {
    private CachedPrefixAdapter() {}

    static void write(CachedPrefix keep, OpenSession.Builder wire) {
        wire.setKeep(keep.positions())
                .setTurn(keep.turn())
                .setPriorTurn(keep.priorTurn())
                .setPriorKeep(keep.priorPositions());
        SharedPrefix beginning = keep.beginning();
        if (beginning != null) {
            wire.getBeginningBuilder()
                    .setSessionHigh(beginning.session().high())
                    .setSessionLow(beginning.session().low())
                    .setEpoch(beginning.epoch())
                    .setPositions(beginning.positions());
        }
    }

    /** Reads it, no position being beyond what the ticket allows. */
    static CachedPrefix read(OpenSession wire, Ticket ticket) {
        return new CachedPrefix(
                Math.max(1, wire.getTurn()),
                positions(wire.getKeep(), ticket),
                Math.max(0, wire.getPriorTurn()),
                positions(wire.getPriorKeep(), ticket),
                wire.hasBeginning() ? beginning(wire.getBeginning(), ticket) : null);
    }

    private static SharedPrefix beginning(SharedBeginning wire, Ticket ticket) {
        return new SharedPrefix(
                new SessionId(wire.getSessionHigh(), wire.getSessionLow()),
                wire.getEpoch(),
                positions(wire.getPositions(), ticket));
    }

    private static int positions(int unsigned, Ticket ticket) {
        return Math.clamp(Integer.toUnsignedLong(unsigned), 0, ticket.maxPositions());
    }
}
