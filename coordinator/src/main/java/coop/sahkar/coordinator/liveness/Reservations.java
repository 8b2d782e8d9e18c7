package coop.sahkar.coordinator.liveness;

import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.stream.Stream;

/**
 * Corrects one worker's last load report for sessions that this coordinator routed to it: adds
 * those routed since the report and subtracts those that ended since. Guarded by the {@link
 * LeaseTable} lock.
 */
final class Reservations {
    /**
     * A session routed at least this long before a report arrives is assumed to be included in it.
     */
    static final long REPORT_LAG_MILLIS = 300;

    /** Beyond this the oldest session is dropped; reports already include it. */
    private static final int MAX_SESSIONS = 4096;

    /** A close travels down the route, so this many reports may still include an ended session. */
    private static final int STALE_REPORTS = 3;

    private final Map<SessionId, Reservation> active = new LinkedHashMap<>();
    private final Map<ShardKey, UnreportedLoad> ended = new HashMap<>();

    /** Sessions that were rerouted, or ended since the last {@link #STALE_REPORTS} reports. */
    private final SequencedMap<SessionId, Reservation> released = new LinkedHashMap<>();

    /** By external engine, the part of its last report that this coordinator has routed. */
    private final Map<ShardKey, UnreportedLoad> ownInReport = new HashMap<>();

    private static final class Reservation {
        final int epoch;
        final List<ShardKey> shards;
        final int positions;
        final boolean flex;
        final long routedAtMillis;
        boolean reported;
        int reportsSinceRelease;

        /** The old route of a handover runs on until its successors have caught up. */
        boolean mayStillRun;

        Reservation(Ticket ticket, String workerId, long routedAtMillis) {
            this.epoch = ticket.epoch();
            this.shards =
                    ticket.stages().stream()
                            .filter(stage -> stage.workerId().equals(workerId))
                            .map(stage -> new ShardKey(ticket.modelId(), stage.span()))
                            .toList();
            this.positions = ticket.reservation(ticket.kv().expectedTokens());
            this.flex = ticket.kv().flex();
            this.routedAtMillis = routedAtMillis;
        }

        /** Returns the change in load as this many such sessions start; negative if they end. */
        UnreportedLoad times(int sessions) {
            long total = (long) sessions * positions;
            return new UnreportedLoad(sessions, total, flex ? sessions : 0, flex ? total : 0);
        }
    }

    void onRouted(Ticket ticket, String workerId, long nowMillis) {
        onReleased(ticket);
        released.remove(ticket.session());
        active.put(ticket.session(), new Reservation(ticket, workerId, nowMillis));
        if (active.size() > MAX_SESSIONS) {
            active.remove(active.keySet().iterator().next());
        }
    }

    /** Releases a session's reservation, unless it belongs to a newer epoch than the ticket. */
    void onReleased(Ticket ticket) {
        Reservation reservation = active.get(ticket.session());
        if (reservation == null || reservation.epoch > ticket.epoch()) {
            return;
        }
        active.remove(ticket.session());
        released.put(ticket.session(), reservation);
        if (released.size() > MAX_SESSIONS) {
            released.pollFirstEntry();
        }
        if (reservation.reported) {
            UnreportedLoad delta = reservation.times(-1);
            reservation.shards.forEach(shard -> ended.merge(shard, delta, UnreportedLoad::plus));
        }
    }

    /**
     * Releases the reservation of a route for which another has been signed, unless that one has
     * replaced it here.
     */
    void onRerouted(Ticket previous) {
        onReleased(previous);
        SessionId session = previous.session();
        Reservation reservation = active.getOrDefault(session, released.get(session));
        if (reservation != null) {
            reservation.mayStillRun = true;
        }
    }

    void onReport(List<ShardStatus> shards, long nowMillis) {
        ended.clear();
        ownInReport.clear();
        shards.stream()
                .filter(ShardStatus::isEngine)
                .forEach(engine -> ownInReport.put(engine.key(), ownLoad(engine)));
        released.values()
                .removeIf(old -> ++old.reportsSinceRelease > STALE_REPORTS && !old.mayStillRun);
        for (Reservation reservation : active.values()) {
            reservation.reported |= nowMillis - reservation.routedAtMillis >= REPORT_LAG_MILLIS;
        }
    }

    /**
     * Counts every session that a report may include. An engine has few slots, so none may stay
     * taken by a session that has ended; if the count is too high, the head reports that it is
     * full.
     */
    private UnreportedLoad ownLoad(ShardStatus engine) {
        UnreportedLoad own =
                Stream.concat(
                                active.values().stream(),
                                released.values().stream()
                                        .filter(old -> old.reportsSinceRelease == 0))
                        .filter(reservation -> reservation.shards.contains(engine.key()))
                        .map(reservation -> reservation.times(1))
                        .reduce(UnreportedLoad.NONE, UnreportedLoad::plus);
        return new UnreportedLoad(
                Math.min(own.sessions(), engine.sessions()),
                0,
                Math.min(own.flexSessions(), engine.flex().sessions()),
                0);
    }

    /** Drops all reservations: a worker that reattached holds none of these sessions. */
    void clear() {
        active.clear();
        released.clear();
        ended.clear();
        ownInReport.clear();
    }

    /**
     * Returns the KV positions that a session has reserved in a shard, or that the last report may
     * still count for its previous turn. A long chat would otherwise find its own stage full, and
     * move.
     */
    int reservedPositions(SessionId session, ShardKey shard) {
        Reservation reservation = active.get(session);
        Reservation previous = released.get(session);
        // A report may also count a turn that was rerouted just before its end, as in a handover.
        if (previous != null && (previous.reportsSinceRelease > 0 || !previous.reported)) {
            reservation = previous;
        }
        return reservation != null && reservation.shards.contains(shard)
                ? reservation.positions
                : 0;
    }

    /** Returns the load that the last report does not reflect yet, by shard. */
    Map<ShardKey, UnreportedLoad> unreported() {
        if (active.isEmpty() && ended.isEmpty() && ownInReport.isEmpty()) {
            return Map.of();
        }
        Map<ShardKey, UnreportedLoad> all = new HashMap<>(ended);
        ownInReport.forEach((engine, own) ->
                all.put(engine, new UnreportedLoad(-own.sessions(), 0, -own.flexSessions(), 0)));
        for (Reservation reservation : active.values()) {
            if (!reservation.reported
                    || reservation.shards.stream().anyMatch(ownInReport::containsKey)) {
                UnreportedLoad delta = reservation.times(1);
                reservation.shards.forEach(shard -> all.merge(shard, delta, UnreportedLoad::plus));
            }
        }
        return all;
    }
}
