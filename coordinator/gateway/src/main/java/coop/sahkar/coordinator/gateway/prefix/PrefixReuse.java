package coop.sahkar.coordinator.gateway.prefix;

import coop.sahkar.coordinator.gateway.prefix.PrefixCacheIndex.CachedSession;
import coop.sahkar.coordinator.gateway.prefix.PrefixCacheIndex.Claim;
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
    private final @Nullable Claim previousTurn;

    /** The session whose prefix a new session copies; null if none, or if one is continued. */
    private final @Nullable CachedSession source;

    /** The hash of the request alone, which a retry has too; null if it is too short. */
    private final @Nullable ByteBuffer requestHash;

    private int outputBytes;
    private int outputTokens;

    /** 0 until the head has counted them. */
    private int promptTokens;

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
        this.previousTurn = index.take(hasher, sharedPrefix, nowMillis);
        this.source = previousTurn == null ? index.longestMatch(sharedPrefix, nowMillis) : null;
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

    /** Returns what {@link #cachedShare()} would be for a request, without claiming a session. */
    public static double cachedShare(
            PrefixCacheIndex index, PrefixHasher hasher, SharedPrefix request, long nowMillis) {
        Claim claim = index.find(hasher, request, nowMillis);
        return share(request, claim, claim == null ? index.longestMatch(request, nowMillis) : null);
    }

    /** The fraction of the prompt that workers are expected to have cached, from 0 to 1. */
    public double cachedShare() {
        return share(sharedPrefix, previousTurn, source);
    }

    private static double share(
            SharedPrefix request, @Nullable Claim claim, @Nullable CachedSession source) {
        int cachedBytes = 0;
        if (claim != null) {
            cachedBytes = claim.cached().bytes();
        } else if (source != null) {
            cachedBytes = request.commonBytes(source.request());
        }
        return Math.min(1, (double) cachedBytes / Math.max(1, request.bytes()));
    }

    /**
     * Adjusts the first route request to continue the cached session, or to join the cache scope
     * and prefer the workers of the session with the longest common prefix.
     */
    public RouteQuery applyTo(RouteQuery request) {
        if (request.session() != null) {
            return request;
        }
        if (previousTurn != null) {
            CachedSession cached = previousTurn.cached();
            Ticket route = cached.route();
            List<PreferredStage> holders = PreferredStage.fromRoute(route, cached.tokens());
            RouteQuery scoped = request.withCacheScope(route.account());
            return previousTurn.own()
                    ? scoped.resuming(route.session(), cached.epoch(), holders)
                    : scoped.withSharedPrefix(holders);
        }
        if (source == null) {
            return request.withCacheScope(index.usableScope(sharedPrefix.cacheScope()));
        }
        int common = sharedPrefix.commonBytes(source.request());
        return request.withCacheScope(source.route().account())
                .withSharedPrefix(
                        common < SharedPrefix.LONG_BYTES ? List.of() : source.holders(common));
    }

    /** Registers the route, so that other requests can reuse this prefix. */
    public void onRoute(Ticket route, long nowMillis) {
        index.putSharedPrefix(cachedAlong(route, 0), owner, nowMillis, cacheMillis);
    }

    /** How long the workers may cache the session. */
    public int cacheMillis() {
        return cacheMillis;
    }

    /** Hashes and counts the generated text. */
    public void onEvent(GenerationEvent event) {
        if (event.hasStarted()) {
            hasher.onStarted(event.getStarted());
            promptTokens = event.getStarted().getPromptTokens();
        }
        hasher.appendOutput(event.getDelta().getText());
        outputBytes += event.getDelta().getTextBytes().size();
        outputTokens += event.getDelta().getTokensCount();
    }

    /** Registers the finished session as cached along this route. */
    public void onFinished(Ticket route, long nowMillis) {
        finished = true;
        register(hasher.finish(), cachedAlong(route, 0), nowMillis);
    }

    /**
     * Registers what an interrupted request leaves cached, for its retry or the chat's next turn.
     *
     * @param route its last route; null if it had none, and so left the previous turn untouched
     * @param unseenEpochs how many epochs the head may have used without reporting them
     */
    public void onEnded(@Nullable Ticket route, int unseenEpochs, long nowMillis) {
        if (finished) {
            return;
        }
        if (route != null) {
            register(requestHash, cachedAlong(route, unseenEpochs), nowMillis);
        } else if (previousTurn != null && previousTurn.own()) {
            register(previousTurn.hash(), previousTurn.cached(), nowMillis);
        }
    }

    private CachedSession cachedAlong(Ticket route, int unseenEpochs) {
        return new CachedSession(
                route,
                route.epoch() + unseenEpochs,
                sharedPrefix,
                sharedPrefix.bytes() + outputBytes,
                promptTokens > 0 ? promptTokens + outputTokens : route.kv().expectedTokens());
    }

    private void register(@Nullable ByteBuffer hash, CachedSession cached, long nowMillis) {
        if (hash != null) {
            index.put(hash, cached, owner, nowMillis, cacheMillis);
        }
        index.putSharedPrefix(cached, owner, nowMillis, cacheMillis);
    }

    /** The number of other chats that the account has cached. */
    public int cachedSessions() {
        return index.count(owner);
    }
}
