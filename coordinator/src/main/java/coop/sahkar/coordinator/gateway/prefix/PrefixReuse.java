package coop.sahkar.coordinator.gateway.prefix;

import coop.sahkar.coordinator.gateway.prefix.PrefixCacheIndex.CachedSession;
import coop.sahkar.coordinator.routing.PreferredStage;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.v1.GenerationEvent;
import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Prefix caching for one request: finds the session that it can continue or the workers that hold
 * its prefix, and registers its own session for the next turn.
 */
public final class PrefixReuse {
    private final PrefixCacheIndex index;
    private final String owner;
    private final PrefixHasher hasher;
    private final SharedPrefix sharedPrefix;
    private final int cacheMillis;
    private final @Nullable CachedSession previousTurn;
    private final @Nullable List<PreferredStage> holders;

    /** The hash of the request alone, which a retry has too; null if it is too short. */
    private final @Nullable ByteBuffer requestHash;

    private boolean finished;

    private PrefixReuse(
            PrefixCacheIndex index,
            String owner,
            PrefixHasher hasher,
            SharedPrefix sharedPrefix,
            int cacheMillis,
            long nowMillis) {
        this.index = index;
        this.owner = owner;
        this.hasher = hasher;
        this.requestHash = hasher.prefixHashes().stream().findFirst().orElse(null);
        this.sharedPrefix = sharedPrefix;
        this.cacheMillis = cacheMillis;
        this.previousTurn = index.take(hasher, nowMillis);
        this.holders = index.holders(sharedPrefix, nowMillis);
    }

    /** Looks up the request and claims the cached session that it can continue, if any. */
    public static PrefixReuse of(
            PrefixCacheIndex index,
            String owner,
            PrefixHasher hasher,
            SharedPrefix sharedPrefix,
            int cacheMillis,
            long nowMillis) {
        return new PrefixReuse(index, owner, hasher, sharedPrefix, cacheMillis, nowMillis);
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
        finished = true;
        put(hasher.finish(), PrefixCacheIndex.toCachedSession(route, 0), nowMillis);
        onRoute(route, nowMillis);
    }

    /**
     * Registers what an interrupted request leaves cached, for its retry or the chat's next turn.
     *
     * @param route its last route; null if it had none, and so left the previous turn untouched
     * @param unseenEpochs how many epochs the head may have used without reporting them
     */
    public void onEnded(@Nullable Ticket route, int unseenEpochs, long nowMillis) {
        if (!finished) {
            put(
                    requestHash,
                    route == null
                            ? previousTurn
                            : PrefixCacheIndex.toCachedSession(route, unseenEpochs),
                    nowMillis);
        }
    }

    private void put(@Nullable ByteBuffer hash, @Nullable CachedSession cached, long nowMillis) {
        if (hash != null && cached != null) {
            index.put(hash, cached, owner, nowMillis, cacheMillis);
        }
    }

    /** The number of other chats that the account has cached. */
    public int cachedSessions() {
        return index.count(owner);
    }
}
