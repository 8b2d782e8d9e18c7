package coop.sahkar.coordinator.control;

import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.v1.SignedTicket;
import java.util.function.LongSupplier;

/**
 * Verifies the tickets of running sessions, whichever coordinator signed them; the replicated state
 * has all public keys.
 */
public final class TicketVerifier {
    /** An expired ticket cannot open a session, but its session may keep running for this long. */
    private static final long EXPIRY_GRACE_MILLIS = 24 * 60 * 60 * 1000L;

    private final PoolView pool;
    private final LongSupplier unixMillis;

    /**
     * Creates the verifier.
     *
     * @param unixMillis the clock for ticket expiry
     */
    public TicketVerifier(PoolView pool, LongSupplier unixMillis) {
        this.pool = pool;
        this.unixMillis = unixMillis;
    }

    /**
     * Returns the ticket as valid if its session may still be running, or else the reason for
     * refusing it.
     */
    public Tickets.Opened verify(SignedTicket signed) {
        long now = unixMillis.getAsLong();
        return switch (Tickets.open(signed, pool.state()::ticketKey, now)) {
            case Tickets.Expired(SealedTicket sealed, var problem) ->
                    now - sealed.ticket().expiresAtMillis() < EXPIRY_GRACE_MILLIS
                            ? new Tickets.Valid(sealed)
                            : new Tickets.Refused(problem);
            case Tickets.Valid valid -> valid;
            case Tickets.Refused refused -> refused;
        };
    }
}
