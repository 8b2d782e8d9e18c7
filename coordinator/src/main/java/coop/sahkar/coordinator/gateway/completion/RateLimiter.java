package coop.sahkar.coordinator.gateway.completion;

import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.GatewayPool;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.coordinator.gateway.request.OpenAiRequest;
import coop.sahkar.coordinator.limits.LimitDecision;
import coop.sahkar.coordinator.limits.QuotaRequest;
import coop.sahkar.coordinator.limits.Settlement;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.GenerateRequest;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * Reserves a request's estimated usage against its account's rate limits before any work starts.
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
    CompletableFuture<Decision> acquire(Caller caller, OpenAiRequest request) {
        List<GenerateRequest> otherPrompts = request.prompts().others();
        long otherPromptTokens =
                otherPrompts.stream().mapToLong(RequestRules::estimatePromptTokens).sum();
        return acquire(
                caller,
                request.generate(),
                request.choices(),
                otherPromptTokens,
                !otherPrompts.isEmpty());
    }

    /**
     * Acquires a permit for completions of one prompt.
     *
     * @param request what to generate
     * @param choices the number of completions
     */
    public CompletableFuture<Decision> acquire(
            Caller caller, GenerateRequest request, int choices) {
        return acquire(caller, request, choices, 0, false);
    }

    private CompletableFuture<Decision> acquire(
            Caller caller,
            GenerateRequest request,
            int choices,
            long otherPromptTokens,
            boolean multiplePrompts) {
        long maxTokens =
                RequestRules.withDefaultMaxTokens(request, pool.defaultMaxTokens()).getMaxTokens();
        int tierLimit = caller.tier().contextTokens();
        long tokensPerChoice = tierLimit == 0 ? maxTokens : Math.min(maxTokens, tierLimit);
        long promptTokens = RequestRules.estimatePromptTokens(request) + otherPromptTokens;
        return acquire(caller, choices, promptTokens + tokensPerChoice * choices, multiplePrompts);
    }

    /** Acquires a permit for inputs that are processed a few at a time and generate no tokens. */
    CompletableFuture<Decision> acquireForInputs(Caller caller, List<GenerateRequest> texts) {
        long tokens = texts.stream().mapToLong(RequestRules::estimatePromptTokens).sum();
        return acquire(caller, texts.size(), tokens, false);
    }

    /** Counts a request that needs no session, such as tokenization, and settles it immediately. */
    public CompletableFuture<Decision> acquireWithoutSession(Caller caller) {
        return acquire(caller, 0, 0, false)
                .thenApply(decision -> {
                    if (decision instanceof Decision.Granted(Permit permit, var _)) {
                        permit.settle(new Settlement(permit.id(), caller.account(), true, 0));
                    }
                    return decision;
                });
    }

    private CompletableFuture<Decision> acquire(
            Caller caller, int choices, long tokens, boolean multiplePrompts) {
        int sessions = Math.min(choices, GatewayLimits.MAX_CONCURRENT_RUNS);
        byte[] bytes = new byte[ID_BYTES];
        random.nextBytes(bytes);
        String id = HexFormat.of().formatHex(bytes);
        return accessControl
                .allowances()
                .acquire(new QuotaRequest(id, caller.account(), sessions, tokens))
                .thenApply(verdict -> toDecision(id, caller, choices, multiplePrompts, verdict));
    }

    private Decision toDecision(
            String id, Caller caller, int choices, boolean multiplePrompts, LimitDecision verdict) {
        RateLimitHeaders headers = new RateLimitHeaders(verdict);
        return switch (verdict) {
            case LimitDecision.Granted _ ->
                    new Decision.Granted(
                            new Permit(accessControl, id, caller, choices, multiplePrompts),
                            headers);
            case LimitDecision.Refused refused ->
                    new Decision.Rejected(Problems.rateLimited(caller.tier(), refused), headers);
        };
    }
}
