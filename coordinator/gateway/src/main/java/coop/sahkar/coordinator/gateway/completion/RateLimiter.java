package coop.sahkar.coordinator.gateway.completion;

import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.LimitProblems;
import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.coordinator.gateway.generation.ConcurrencyLimiter;
import coop.sahkar.coordinator.gateway.request.OpenAiRequest;
import coop.sahkar.coordinator.limits.LimitDecision;
import coop.sahkar.coordinator.limits.QuotaRequest;
import coop.sahkar.coordinator.limits.Settlement;
import coop.sahkar.coordinator.limits.Workload;
import coop.sahkar.governance.Tier;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.GenerateRequest;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * Reserves a request's estimated usage against its account's rate limits before any work starts.
 * The tier's concurrency limit applies later, to each generation ({@link ConcurrencyLimiter}).
 */
public final class RateLimiter {
    private static final int ID_BYTES = 16;

    private final GatewayPool pool;
    private final AccessControl accessControl;
    private final SecureRandom random = new SecureRandom();

    /** Whether a request may proceed. */
    public sealed interface Decision {
        /** Returns the headers that report the remaining limits. */
        RateLimitHeaders headers();

        /** The request may proceed; the permit counts its usage. */
        record Granted(Permit permit, RateLimitHeaders headers) implements Decision {}

        /** The request exceeds a limit. */
        record Rejected(Problem problem, RateLimitHeaders headers) implements Decision {}
    }

    public RateLimiter(GatewayPool pool) {
        this.pool = pool;
        this.accessControl = pool.accessControl();
    }

    /** Acquires a permit for a completion request. */
    CompletableFuture<Decision> acquire(Caller caller, OpenAiRequest request, double cachedShare) {
        List<GenerateRequest> otherPrompts = request.prompts().others();
        long otherPromptTokens =
                otherPrompts.stream().mapToLong(RequestRules::estimatePromptTokens).sum();
        return acquire(
                caller,
                request.generate(),
                request.choices(),
                otherPromptTokens,
                !otherPrompts.isEmpty(),
                otherPrompts.isEmpty() ? cachedShare : 0);
    }

    /**
     * Acquires a permit for completions of one prompt.
     *
     * @param request what to generate
     * @param choices the number of completions
     * @param cachedShare the share of the prompt that is probably in the prefix cache
     */
    public CompletableFuture<Decision> acquire(
            Caller caller, GenerateRequest request, int choices, double cachedShare) {
        return acquire(caller, request, choices, 0, false, cachedShare);
    }

    private CompletableFuture<Decision> acquire(
            Caller caller,
            GenerateRequest request,
            int choices,
            long otherPromptTokens,
            boolean multiplePrompts,
            double share) {
        // A resumed generation's head has the prompt, which another coordinator has reserved.
        boolean resumed =
                request.hasResume()
                        && pool.verifyTicket(request.getResume().getPoint().getTicket()) != null;
        long promptTokens =
                Permit.countedTokens(
                                RequestRules.estimatePromptTokens(request), resumed ? 1 : share)
                        + otherPromptTokens;
        long tokens = promptTokens + estimateCompletionTokens(caller.tier(), request) * choices;
        return acquire(
                caller,
                Workload.BATCH,
                choices,
                tokens,
                multiplePrompts,
                share,
                isUnlimited(request));
    }

    private boolean isUnlimited(GenerateRequest request) {
        return request.getMaxTokens() == 0 && pool.defaultMaxTokens() == 0;
    }

    /**
     * Coding agents send a {@code max_tokens} far above what they use, so at most the pool's
     * default, or one time slice, is reserved. A tier without a concurrency limit reserves all of
     * it, because nothing else bounds how far its requests can together exceed a token limit.
     *
     * <p>A response without a limit reserves its tokens as it goes, so it may start with the last
     * of the day's. The per-minute limit is checked only now, so it gets an estimate.
     */
    private long estimateCompletionTokens(Tier tier, GenerateRequest request) {
        if (isUnlimited(request)) {
            return tier.tokensPerMinute() == 0 ? 1 : Permit.EXTENSION_TOKENS;
        }
        int defaultTokens =
                pool.defaultMaxTokens() > 0
                        ? pool.defaultMaxTokens()
                        : GatewayLimits.TIME_SLICE_TOKENS;
        int maxTokens = RequestRules.withDefaultMaxTokens(request, defaultTokens).getMaxTokens();
        int tokens =
                tier.concurrentSessions() == 0 ? maxTokens : Math.min(maxTokens, defaultTokens);
        return tier.contextTokens() == 0 ? tokens : Math.min(tokens, tier.contextTokens());
    }

    /** Acquires a permit for inputs that are processed a few at a time and generate no tokens. */
    CompletableFuture<Decision> acquireForInputs(Caller caller, List<GenerateRequest> texts) {
        long tokens = texts.stream().mapToLong(RequestRules::estimatePromptTokens).sum();
        return acquire(caller, Workload.EMBEDDING, texts.size(), tokens, false, 0, false);
    }

    /** Counts a request that needs no session, such as tokenization, and settles it immediately. */
    public CompletableFuture<Decision> acquireWithoutSession(Caller caller) {
        return acquire(caller, Workload.BATCH, 0, 0, false, 0, false)
                .thenApply(decision -> {
                    if (decision instanceof Decision.Granted(Permit permit, var _)) {
                        permit.settle(new Settlement(permit.id(), caller.account(), true, 0));
                    }
                    return decision;
                });
    }

    private CompletableFuture<Decision> acquire(
            Caller caller,
            Workload workload,
            int choices,
            long tokens,
            boolean multiplePrompts,
            double share,
            boolean unlimited) {
        // A tier with a concurrency limit counts its sessions by their slots.
        int sessions =
                caller.tier().concurrentSessions() == 0
                        ? Math.min(choices, GatewayLimits.MAX_CONCURRENT_RUNS)
                        : 0;
        byte[] bytes = new byte[ID_BYTES];
        random.nextBytes(bytes);
        String id = HexFormat.of().formatHex(bytes);
        QuotaRequest quota = new QuotaRequest(id, caller.account(), sessions, tokens, workload);
        Permit permit =
                new Permit(accessControl, quota, choices, multiplePrompts, share, unlimited);
        return accessControl
                .allowances()
                .acquire(quota)
                .thenApply(verdict -> toDecision(permit, caller, verdict));
    }

    private Decision toDecision(Permit permit, Caller caller, LimitDecision verdict) {
        RateLimitHeaders headers = new RateLimitHeaders(verdict);
        return switch (verdict) {
            case LimitDecision.Granted _ -> new Decision.Granted(permit, headers);
            case LimitDecision.Refused refused ->
                    new Decision.Rejected(
                            LimitProblems.rateLimited(pool, caller, refused), headers);
        };
    }
}
