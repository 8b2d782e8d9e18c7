package coop.sahkar.coordinator.gateway.completion;

import com.linecorp.armeria.common.HttpResponse;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.LimitProblems;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.coordinator.gateway.generation.ConcurrencyLimiter;
import coop.sahkar.coordinator.limits.LimitDecision;
import coop.sahkar.coordinator.limits.QuotaRequest;
import coop.sahkar.coordinator.limits.Workload;
import coop.sahkar.governance.Tier;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.GenerateRequest;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Function;

/**
 * Reserves a request's estimated usage against its account's rate limits before any work starts.
 * The tier's concurrency limit applies later, to each generation ({@link ConcurrencyLimiter}).
 *
 * <p>An account's request without streaming waits for a limit per minute. A stream is refused,
 * because a user is watching it, and so is a caller without a key, who may be a whole network.
 */
public final class RateLimiter {
    private static final int ID_BYTES = 16;

    private final GatewayPool pool;
    private final AccessControl accessControl;
    private final ConcurrencyLimiter queues;
    private final SecureRandom random = new SecureRandom();

    /** Whether a request may proceed. */
    public sealed interface Decision {
        /** Adds the headers that report the remaining limits, if they are known. */
        default HttpResponse withHeaders(HttpResponse response) {
            return switch (this) {
                case Granted(var _, var headers) -> headers.applyTo(response);
                case Rejected(var _, var headers) -> headers.applyTo(response);
                case Queued _ -> response;
            };
        }

        /**
         * Runs the request's remaining steps if it may proceed. The result fails with an {@link
         * InvalidRequestException} if it may not; a step that fails settles the permit.
         */
        default <T> CompletableFuture<T> proceed(Function<Permit, CompletableFuture<T>> steps) {
            return switch (this) {
                case Rejected(Problem problem, var _) ->
                        CompletableFuture.failedFuture(
                                new CompletionException(new InvalidRequestException(problem)));
                case Queued(var later, var _) ->
                        later.thenCompose(decision -> decision.proceed(steps));
                case Granted(Permit permit, var _) ->
                        CompletableFuture.completedFuture(permit)
                                .thenCompose(steps)
                                .whenComplete((_, failure) -> {
                                    if (failure != null) {
                                        permit.settleFailure(
                                                failure.getCause()
                                                                instanceof
                                                                InvalidRequestException refused
                                                        ? refused.problem()
                                                        : Problems.gatewayFailed());
                                    }
                                });
            };
        }

        /** The request may proceed; the permit counts its usage. */
        record Granted(Permit permit, RateLimitHeaders headers) implements Decision {}

        /**
         * The request waits in its account's queue.
         *
         * @param leave takes it out of the queue
         */
        record Queued(CompletableFuture<Decision> later, Runnable leave) implements Decision {}

        /** The request exceeds a limit. */
        record Rejected(Problem problem, RateLimitHeaders headers) implements Decision {}
    }

    public RateLimiter(GatewayPool pool, ConcurrencyLimiter queues) {
        this.queues = queues;
        this.pool = pool;
        this.accessControl = pool.accessControl();
    }

    /**
     * What a completion request is expected to use.
     *
     * @param first the request, or its first prompt
     * @param others its further prompts
     * @param contextLength no longer prompt is computed; 0 if unknown
     * @param cachedShare the share of the first prompt that is probably in the prefix cache
     */
    public record Demand(
            GenerateRequest first,
            List<GenerateRequest> others,
            int choices,
            int contextLength,
            double cachedShare) {

        /** The estimated tokens of all prompts, as they were sent. */
        long inputTokens() {
            return RequestRules.estimatePromptTokens(first) + sumOfPrompts(others, 0);
        }
    }

    /** Acquires a permit for completions. Call {@link #begin} once the request is prepared. */
    public CompletableFuture<Decision> acquire(Caller caller, Demand demand, boolean streams) {
        QuotaRequest quota =
                quota(caller, Workload.BATCH, demand.choices(), estimateTokens(caller, demand));
        return acquire(
                caller,
                new Permit(accessControl, quota, demand.inputTokens(), percent(caller)),
                !streams);
    }

    /** Tells a permit what its request has become, and reserves what that needs in addition. */
    public void begin(Permit permit, Caller caller, Demand prepared) {
        permit.begin(prepared, estimateTokens(caller, prepared), isUnlimited(prepared.first()));
    }

    private long estimateTokens(Caller caller, Demand demand) {
        GenerateRequest request = demand.first();
        // A resumed generation's head has the prompt, which another coordinator has reserved.
        boolean resumed =
                request.hasResume()
                        && pool.verifyTicket(request.getResume().getPoint().getTicket()) != null;
        return Permit.countedTokens(
                        sumOfPrompts(List.of(request), demand.contextLength()),
                        resumed ? 1 : demand.cachedShare())
                + sumOfPrompts(demand.others(), demand.contextLength())
                + estimateCompletionTokens(caller, request) * demand.choices();
    }

    /** Each prompt counts with at most {@code maxTokens}, unless that is 0. */
    private static long sumOfPrompts(List<GenerateRequest> requests, int maxTokens) {
        return requests.stream()
                .mapToLong(request ->
                        Math.min(
                                RequestRules.estimatePromptTokens(request),
                                maxTokens == 0 || request.hasBatch()
                                        ? Integer.MAX_VALUE
                                        : maxTokens))
                .sum();
    }

    private boolean isUnlimited(GenerateRequest request) {
        return request.getMaxTokens() == 0 && pool.defaultMaxTokens() == 0;
    }

    /**
     * Coding agents send a {@code max_tokens} far above what they use, so at most the pool's
     * default, or one time slice, is reserved. A request without a concurrency limit reserves all
     * of it, because nothing else bounds how far its requests can together exceed a token limit.
     *
     * <p>A response without a limit reserves its tokens as it goes, so it may start with the last
     * of the day's. The per-minute limit is checked only now, so it gets an estimate.
     */
    private long estimateCompletionTokens(Caller caller, GenerateRequest request) {
        Tier tier = caller.tier();
        if (isUnlimited(request)) {
            return tier.tokensPerMinute() == 0 ? 1 : Permit.EXTENSION_TOKENS;
        }
        int defaultTokens =
                pool.defaultMaxTokens() > 0
                        ? pool.defaultMaxTokens()
                        : GatewayLimits.TIME_SLICE_TOKENS;
        int maxTokens = RequestRules.withDefaultMaxTokens(request, defaultTokens).getMaxTokens();
        int tokens =
                tier.concurrentSessions() == 0 || caller.hasFlexLimits()
                        ? maxTokens
                        : Math.min(maxTokens, defaultTokens);
        return tier.contextTokens() == 0 ? tokens : Math.min(tokens, tier.contextTokens());
    }

    /** Acquires a permit for inputs that are processed a few at a time and generate no tokens. */
    CompletableFuture<Decision> acquireForInputs(
            Caller caller, List<GenerateRequest> texts, int contextLength) {
        QuotaRequest quota =
                quota(caller, Workload.EMBEDDING, texts.size(), sumOfPrompts(texts, contextLength));
        return acquire(
                caller,
                new Permit(accessControl, quota, sumOfPrompts(texts, 0), percent(caller)),
                true);
    }

    /** Acquires a permit for a request that only tokenizes; see {@link Permit#settleTokenized}. */
    public CompletableFuture<Decision> acquireWithoutSession(Caller caller) {
        QuotaRequest quota = quota(caller.withFlex(false), Workload.BATCH, 0, 0);
        return acquire(caller, new Permit(accessControl, quota, 0, 100), true);
    }

    /** How much of a request's tokens counts against the limits. */
    private int percent(Caller caller) {
        return caller.hasFlexLimits() ? pool.access().flexPercent() : 100;
    }

    private QuotaRequest quota(Caller caller, Workload workload, int choices, long tokens) {
        // A tier with a concurrency limit counts its sessions by their slots.
        int sessions =
                caller.tier().concurrentSessions() == 0
                        ? Math.min(choices, GatewayLimits.MAX_CONCURRENT_RUNS)
                        : 0;
        byte[] bytes = new byte[ID_BYTES];
        random.nextBytes(bytes);
        String id = HexFormat.of().formatHex(bytes);
        return new QuotaRequest(
                id,
                caller.account(),
                sessions,
                tokens,
                caller.hasFlexLimits() ? Workload.FLEX : workload);
    }

    private CompletableFuture<Decision> acquire(Caller caller, Permit permit, boolean mayWait) {
        boolean waits =
                mayWait
                        && caller.authenticated()
                        && permit.quota().workload() != Workload.FLEX
                        && pool.maxWaitingGenerations() > 0;
        if (waits && queues.isAwaitingQuota(caller.account())) {
            return CompletableFuture.completedFuture(enqueue(caller, permit));
        }
        return accessControl
                .allowances()
                .acquire(permit.quota())
                .thenApply(verdict ->
                        waits
                                        && verdict instanceof LimitDecision.Refused refused
                                        && !refused.limit().isDaily()
                                ? enqueue(caller, permit)
                                : toDecision(permit, caller, verdict));
    }

    /** The request's later steps must not run on the thread that serves all queues. */
    private Decision enqueue(Caller caller, Permit permit) {
        CompletableFuture<LimitDecision> verdict = queues.awaitQuota(caller, permit.quota());
        return new Decision.Queued(
                verdict.thenApplyAsync(
                                later -> toDecision(permit, caller, later),
                                Thread::startVirtualThread)
                        .exceptionally(thrown ->
                                new Decision.Rejected(
                                        InvalidRequestException.unwrap(thrown),
                                        RateLimitHeaders.NONE)),
                () -> verdict.cancel(false));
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
