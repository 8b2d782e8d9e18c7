package coop.sahkar.coordinator.gateway.prefix;

import coop.sahkar.coordinator.gateway.prefix.PrefixCacheIndex.CachedSession;
import coop.sahkar.coordinator.routing.PreferredStage;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.v1.GenerationEvent;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Prefix caching for one request: finds the session that it can continue or the workers that hold
 * its prefix, and registers its own session for the next turn.
 */
public final class PrefixReuse {
    private final PrefixCacheIndex index;
    private final PrefixHasher hasher;
    private final SharedPrefix sharedPrefix;
    private final int cacheMillis;
    private final @Nullable CachedSession previousTurn;
    private final @Nullable List<PreferredStage> holders;

    private PrefixReuse(
            PrefixCacheIndex index,
            PrefixHasher hasher,
            SharedPrefix sharedPrefix,
            int cacheMillis,
            long nowMillis) {
        this.index = index;
        this.hasher = hasher;
        this.sharedPrefix = sharedPrefix;
        this.cacheMillis = cacheMillis;
        this.previousTurn = index.take(hasher, nowMillis);
        this.holders = index.holders(sharedPrefix, nowMillis);
    }

    /** Looks up the request and claims the cached session that it can continue, if any. */
    public static PrefixReuse of(
            PrefixCacheIndex index,
            PrefixHasher hasher,
            SharedPrefix sharedPrefix,
            int cacheMillis,
            long nowMillis) {
        return new PrefixReuse(index, hasher, sharedPrefix, cacheMillis, nowMillis);
    }

    /**
     * Adjusts the first route request to continue the cached session, or to prefer the workers that
     * hold the shared prefix.
     */
    public RouteQuery applyTo(RouteQuery request) {
        CachedSession cached = previousTurn;
        if (request.session() != null) {
            return request;
        }
        if (cached != null) {
            return request.withCacheScope(cached.cacheScope())
                    .resuming(cached.session(), cached.epoch(), cached.holders());
        }
        RouteQuery scoped = request.withCacheScope(sharedPrefix.cacheScope());
        return holders == null ? scoped : scoped.withSharedPrefix(holders);
    }

    /** Registers the route, so that other requests can reuse this prefix. */
    public void onRoute(Ticket route, long nowMillis) {
        index.putSharedPrefix(sharedPrefix, route, nowMillis, cacheMillis);
    }

    /** How long the workers may cache the session. */
    public int cacheMillis() {
        return cacheMillis;
    }

    /** Hashes the generated text. */
    public void onEvent(GenerationEvent event) {
        if (event.hasStarted()) {
            hasher.onStarted(event.getStarted());
        }
        hasher.appendOutput(event.getDelta().getText());
    }

    /** Registers the finished session as cached along this route. */
    public void onFinished(Ticket route, long nowMillis) {
        index.put(hasher, route, nowMillis, cacheMillis);
        onRoute(route, nowMillis);
    }
}
