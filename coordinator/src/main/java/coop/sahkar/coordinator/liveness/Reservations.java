package coop.sahkar.coordinator.liveness;

import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * What sessions routed over one worker from here take, as far as its last report does not say it
 * yet: those drawn since are added, and those ended since are taken off. Owned by the table's lock.
 */
final class Reservations {
    /** A session drawn this long before a report had reached the worker when it was written. */
    static final long SETTLE_MILLIS = 300;

    /** Sessions remembered; the oldest are in every report already. */
    private static final int MAX_SESSIONS = 4096;

    private final Map<SessionId, Reservation> drawn = new LinkedHashMap<>();
    private final Map<ShardKey, UnreportedLoad> ended = new HashMap<>();

    private static final class Reservation {
        final int epoch;
        final List<ShardKey> shards;
        final int positions;
        final long drawnMillis;
        boolean reported;

        Reservation(Ticket ticket, String workerId, long drawnMillis) {
            this.epoch = ticket.epoch();
            this.shards =
                    ticket.stages().stream()
                            .filter(stage -> stage.workerId().equals(workerId))
                            .map(stage -> new ShardKey(ticket.modelId(), stage.span()))
                            .toList();
            this.positions = ticket.maxPositions();
            this.drawnMillis = drawnMillis;
        }
    }

    void drawn(Ticket ticket, String workerId, long nowMillis) {
        released(ticket);
        drawn.put(ticket.session(), new Reservation(ticket, workerId, nowMillis));
        if (drawn.size() > MAX_SESSIONS) {
            drawn.remove(drawn.keySet().iterator().next());
        }
    }

    /** Whatever a newer route of the session has taken stays taken. */
    void released(Ticket ticket) {
        Reservation room = drawn.get(ticket.session());
        if (room == null || room.epoch > ticket.epoch()) {
            return;
        }
        drawn.remove(ticket.session());
        if (room.reported) {
            UnreportedLoad less = new UnreportedLoad(-1, -room.positions);
            room.shards.forEach(shard -> ended.merge(shard, less, UnreportedLoad::plus));
        }
    }

    /** A report arrived. */
    void reported(long nowMillis) {
        ended.clear();
        for (Reservation room : drawn.values()) {
            room.reported |= nowMillis - room.drawnMillis >= SETTLE_MILLIS;
        }
    }

    /** The worker's stream is a new one: it holds no session of ours. */
    void clear() {
        drawn.clear();
        ended.clear();
    }

    /** KV positions that a session has in a shard already. */
    int held(SessionId session, ShardKey shard) {
        Reservation room = drawn.get(session);
        return room != null && room.shards.contains(shard) ? room.positions : 0;
    }

    /** By shard. */
    Map<ShardKey, UnreportedLoad> unreported() {
        if (drawn.isEmpty() && ended.isEmpty()) {
            return Map.of();
        }
        Map<ShardKey, UnreportedLoad> all = new HashMap<>(ended);
        for (Reservation room : drawn.values()) {
            if (!room.reported) {
                UnreportedLoad more = new UnreportedLoad(1, room.positions);
                room.shards.forEach(shard -> all.merge(shard, more, UnreportedLoad::plus));
            }
        }
        return all;
    }
}
