package coop.sahkar.coordinator.gateway;

import coop.sahkar.coordinator.gateway.PrefixCacheIndex.CachedSession;
import coop.sahkar.coordinator.routing.PreferredStage;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.v1.GenerationEvent;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One chat's turn: the session it can go on in, or the workers that hold what it begins with, and
 * where its own will be found by the next.
 */
final class PrefixReuse {
    private final PrefixCacheIndex conversations;
    private final PrefixHasher trail;
    private final SharedPrefix opening;
    private final int restMillis;
    private final @Nullable CachedSession before;
    private final @Nullable List<PreferredStage> holders;

    private PrefixReuse(
            PrefixCacheIndex conversations,
            PrefixHasher trail,
            SharedPrefix opening,
            int restMillis,
            long nowMillis) {
        this.conversations = conversations;
        this.trail = trail;
        this.opening = opening;
        this.restMillis = restMillis;
        this.before = conversations.take(trail, nowMillis);
        this.holders = conversations.holders(opening, nowMillis);
    }

    /** Takes out the session that the chat can go on in, if one rests. */
    static PrefixReuse of(
            PrefixCacheIndex conversations,
            PrefixHasher trail,
            SharedPrefix opening,
            int restMillis,
            long nowMillis) {
        return new PrefixReuse(conversations, trail, opening, restMillis, nowMillis);
    }

    /**
     * What is wanted of the turn's first route: to go on in the session that rests, or to begin
     * where others began alike.
     */
    RouteQuery wish(RouteQuery fresh) {
        CachedSession rested = before;
        if (fresh.session() != null) {
            return fresh;
        }
        if (rested != null) {
            return fresh.marked(rested.mark())
                    .goingOnIn(rested.session(), rested.epoch(), rested.holders());
        }
        RouteQuery marked = fresh.marked(opening.mark());
        return holders == null ? marked : marked.beginningAt(holders);
    }

    /** It has a route: others may begin with what it begins with. */
    void drawn(Ticket route, long nowMillis) {
        conversations.begun(opening, route, nowMillis, restMillis);
    }

    /** How long the workers may keep the session. */
    int restMillis() {
        return restMillis;
    }

    /** The answer goes on. */
    void heard(GenerationEvent event) {
        if (event.hasStarted()) {
            trail.started(event.getStarted());
        }
        trail.answer(event.getDelta().getText());
    }

    /** The answer is complete, and the session rests along this route. */
    void finished(Ticket route, long nowMillis) {
        conversations.put(trail, route, nowMillis, restMillis);
        drawn(route, nowMillis);
    }
}
