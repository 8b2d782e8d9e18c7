package coop.sahkar.worker.ring;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The stages that this worker is of one session: one as a rule, several where the route has it so.
 * While a newer route is being opened, some are of the one before.
 */
record SessionStages(List<RingSession> all) {
    /** Whoever does not say which stage a message is for knows of one only. */
    static final int ANY = -1;

    static final SessionStages NONE = new SessionStages(List.of());

    SessionStages {
        all = List.copyOf(all);
    }

    /** The stage that begins with a block, if it is open in exactly this epoch. */
    @Nullable RingSession find(int epoch, int firstBlock) {
        RingSession found = null;
        for (RingSession session : all) {
            boolean meant = firstBlock == ANY || session.firstBlock() == firstBlock;
            if (meant && session.ticket.epoch() == epoch) {
                found = session;
            }
        }
        return found;
    }

    /** The newest route of which this worker is a stage; 0 for none. */
    int epoch() {
        return all.stream().mapToInt(session -> session.ticket.epoch()).max().orElse(0);
    }

    /**
     * With a stage of a route that is not older, in place of what that route does not have here.
     */
    SessionStages with(RingSession opened) {
        List<RingSession> kept = new ArrayList<>();
        for (RingSession session : all) {
            if (session.firstBlock() != opened.firstBlock() && staysIn(opened, session)) {
                kept.add(session);
            }
        }
        kept.add(opened);
        return new SessionStages(kept);
    }

    private static boolean staysIn(RingSession opened, RingSession session) {
        String self = opened.ticket.stages().get(opened.stage).workerId();
        Span span = session.shape.span();
        for (RouteStage stage : opened.ticket.stages()) {
            if (stage.workerId().equals(self) && stage.span().equals(span)) {
                return true;
            }
        }
        return false;
    }

    /** Without some; null when none is left. */
    @Nullable SessionStages without(Predicate<RingSession> gone) {
        List<RingSession> left = all.stream().filter(gone.negate()).toList();
        return left.isEmpty() ? null : new SessionStages(left);
    }
}
