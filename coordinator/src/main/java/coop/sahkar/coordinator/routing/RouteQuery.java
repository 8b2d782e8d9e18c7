package coop.sahkar.coordinator.routing;

import coop.sahkar.proto.Capability;
import coop.sahkar.proto.KvTerms;
import coop.sahkar.proto.SessionId;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * A request for a route.
 *
 * @param model a model id, or a name that only one model has
 * @param positions the session's maximum prompt and completion tokens; 0 if unknown, meaning as
 *     many as the model, policy and KV caches allow
 * @param minPositions the fewest that a paused session can continue with; 0 for any other
 * @param avoid the ids of workers not to use
 * @param prefer workers to keep unless a route without them is clearly faster, because they hold
 *     the session or its shared prefix
 * @param session the session to reroute; null for a new one
 * @param epoch the epoch of that session's last route, which the new route increments; 0 for a new
 *     session
 * @param cacheScope identifies the session's owner in tickets; empty for none. Workers share cached
 *     prefixes among sessions with the same value
 * @param needs the capabilities that every worker must have
 * @param servedBy whose workers may be used; see {@code WorkerStandings.allows}
 * @param kv how the session competes for KV cache
 * @param engines the external engines that may serve it
 */
public record RouteQuery(
        String model,
        int positions,
        int minPositions,
        Set<String> avoid,
        List<PreferredStage> prefer,
        @Nullable SessionId session,
        int epoch,
        String cacheScope,
        Set<Capability> needs,
        List<String> servedBy,
        KvTerms kv,
        EngineCriteria engines) {

    /**
     * The bonus for keeping a stage that holds the session, in microseconds per token, so that
     * jitter and passing load move no chat. {@link StageCost} adds the rows to recompute.
     */
    static final long AFFINITY_BONUS_MICROS = 50_000;

    /** Encoding an image again takes seconds. */
    private static final long IMAGE_AFFINITY_BONUS_MICROS = 1_000_000;

    /** More than any route takes for a token. */
    static final long REQUIRED_BONUS_MICROS = 3_600_000_000L;

    public RouteQuery {
        avoid = Set.copyOf(avoid);
        prefer = List.copyOf(prefer);
        needs = Set.copyOf(needs);
        servedBy = List.copyOf(servedBy);
    }

    /** Returns a request for the first route of a new session. */
    public static RouteQuery newSession(String model, int positions) {
        return new RouteQuery(
                model,
                positions,
                0,
                Set.of(),
                List.of(),
                null,
                0,
                "",
                Set.of(),
                List.of(),
                KvTerms.FIXED,
                EngineCriteria.ANY);
    }

    /** Returns a copy that resumes a session cached on {@code holders}. */
    public RouteQuery resuming(
            SessionId cachedSession, int lastEpoch, List<PreferredStage> holders) {
        return with(holders, cachedSession, lastEpoch, needs, kv);
    }

    /**
     * Returns a copy that starts from a prefix which {@code holders} have cached for other
     * sessions. It skips epoch 1, at which workers assume that nothing is cached.
     */
    public RouteQuery withSharedPrefix(List<PreferredStage> holders) {
        return with(holders, session, epoch + 1, needs, kv);
    }

    public RouteQuery withCacheScope(String scope) {
        return new RouteQuery(
                model,
                positions,
                minPositions,
                avoid,
                prefer,
                session,
                epoch,
                scope,
                needs,
                servedBy,
                kv,
                engines);
    }

    public RouteQuery withKv(KvTerms terms) {
        return with(prefer, session, epoch, needs, terms);
    }

    public RouteQuery withPositions(int length) {
        return withPositions(minPositions, length);
    }

    /** Returns a copy for a paused session, which needs at least {@code least} positions. */
    public RouteQuery withPositions(int least, int length) {
        return new RouteQuery(
                model,
                length,
                least,
                avoid,
                prefer,
                session,
                epoch,
                cacheScope,
                needs,
                servedBy,
                kv,
                engines);
    }

    boolean isPaused() {
        return minPositions > 0;
    }

    public RouteQuery withServedBy(List<String> accounts) {
        return new RouteQuery(
                model,
                positions,
                minPositions,
                avoid,
                prefer,
                session,
                epoch,
                cacheScope,
                needs,
                accounts,
                kv,
                engines);
    }

    long affinityBonusMicros() {
        if (prefer.stream().anyMatch(PreferredStage::isRequired)) {
            return REQUIRED_BONUS_MICROS;
        }
        return images() ? IMAGE_AFFINITY_BONUS_MICROS : AFFINITY_BONUS_MICROS;
    }

    public boolean images() {
        return needs.contains(Capability.IMAGE_ROWS);
    }

    public RouteQuery withNeeds(Set<Capability> capabilities) {
        return with(prefer, session, epoch, capabilities, kv);
    }

    private RouteQuery with(
            List<PreferredStage> stages,
            @Nullable SessionId id,
            int last,
            Set<Capability> newNeeds,
            KvTerms terms) {
        return new RouteQuery(
                model,
                positions,
                minPositions,
                avoid,
                stages,
                id,
                last,
                cacheScope,
                newNeeds,
                servedBy,
                terms,
                engines);
    }
}
