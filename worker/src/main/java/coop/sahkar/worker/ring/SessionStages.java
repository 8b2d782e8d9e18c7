package coop.sahkar.worker.ring;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The stages of one session that run on this worker: usually one, but a route may assign several.
 * While a new route is being opened, some may still belong to the previous epoch.
 */
record SessionStages(List<RingSession> all) {
    /** Matches any stage; used when the sender does not specify the target stage. */
    static final int ANY = -1;

    static final SessionStages NONE = new SessionStages(List.of());

    SessionStages {
        all = List.copyOf(all);
    }

    /** Returns the stage that starts at the given block if it is open in exactly this epoch. */
    @Nullable RingSession find(int epoch, int firstBlock) {
        RingSession found = null;
        for (RingSession session : all) {
            boolean matches = firstBlock == ANY || session.firstBlock() == firstBlock;
            if (matches && session.ticket.epoch() == epoch) {
                found = session;
            }
        }
        return found;
    }

    /** Returns the highest epoch among the stages; 0 if there are none. */
    int epoch() {
        return all.stream().mapToInt(session -> session.ticket.epoch()).max().orElse(0);
    }

    /**
     * Returns a copy with a stage of the same or a newer epoch added, and without the stages that
     * its route does not assign to this worker.
     */
    SessionStages with(RingSession opened) {
        List<RingSession> kept = new ArrayList<>();
        for (RingSession session : all) {
            if (session.firstBlock() != opened.firstBlock() && isInRouteOf(opened, session)) {
                kept.add(session);
            }
        }
        kept.add(opened);
        return new SessionStages(kept);
    }

    private static boolean isInRouteOf(RingSession opened, RingSession session) {
        String self = opened.ticket.stages().get(opened.stage).workerId();
        Span span = session.shape.span();
        for (RouteStage stage : opened.ticket.stages()) {
            if (stage.workerId().equals(self) && stage.span().equals(span)) {
                return true;
            }
        }
        return false;
    }

    /** Returns a copy without the matching stages; null if none remain. */
    @Nullable SessionStages without(Predicate<RingSession> filter) {
        List<RingSession> remaining = all.stream().filter(filter.negate()).toList();
        return remaining.isEmpty() ? null : new SessionStages(remaining);
    }
}
