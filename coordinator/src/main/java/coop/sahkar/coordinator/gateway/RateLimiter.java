package coop.sahkar.coordinator.gateway;

import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.limits.LimitDecision;
import coop.sahkar.coordinator.limits.QuotaRequest;
import coop.sahkar.coordinator.limits.Settlement;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.GenerateRequest;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** Takes from an account's limits what a request may need, before anything is done for it. */
final class RateLimiter {
    private static final int ID_BYTES = 16;

    private final GatewayPool pool;
    private final AccessControl gate;
    private final SecureRandom random = new SecureRandom();

    /** Whether a request may go on. */
    sealed interface Decision {
        /** What is left of the limits. */
        RateLimitHeaders headers();

        /** It may; what it uses is counted on the way. */
        record Granted(Permit passage, RateLimitHeaders headers) implements Decision {}

        /** It may not now. */
        record Rejected(Problem problem, RateLimitHeaders headers) implements Decision {}
    }

    RateLimiter(GatewayPool pool) {
        this.pool = pool;
        this.gate = pool.gate();
    }

    /** A request for answers. */
    CompletableFuture<Decision> enter(Caller caller, OpenAiRequest request) {
        List<GenerateRequest> others = request.prompts().others();
        long more = others.stream().mapToLong(RequestRules::likelyPrompt).sum();
        return enter(caller, request.generate(), request.choices(), more, !others.isEmpty());
    }

    /**
     * The same for answers to one prompt.
     *
     * @param request what to generate
     * @param choices how many answers
     */
    CompletableFuture<Decision> enter(Caller caller, GenerateRequest request, int choices) {
        return enter(caller, request, choices, 0, false);
    }

    private CompletableFuture<Decision> enter(
            Caller caller, GenerateRequest request, int choices, long more, boolean several) {
        long answer = RequestRules.bounded(request, pool.defaultAnswerTokens()).getMaxTokens();
        int most = caller.tier().contextTokens();
        long each = most == 0 ? answer : Math.min(answer, most);
        long prompts = RequestRules.likelyPrompt(request) + more;
        return enter(caller, choices, prompts + each * choices, several);
    }

    /** Texts that are computed a few at a time, and nothing written. */
    CompletableFuture<Decision> texts(Caller caller, List<GenerateRequest> texts) {
        long tokens = texts.stream().mapToLong(RequestRules::likelyPrompt).sum();
        return enter(caller, texts.size(), tokens, false);
    }

    /** A question that is answered without a session; it counts as a request. */
    CompletableFuture<Decision> question(Caller caller) {
        return enter(caller, 0, 0, false)
                .thenApply(turn -> {
                    if (turn instanceof Decision.Granted(Permit passage, var _)) {
                        passage.settle(new Settlement(passage.id(), caller.account(), true, 0));
                    }
                    return turn;
                });
    }

    private CompletableFuture<Decision> enter(
            Caller caller, int answers, long tokens, boolean several) {
        int sessions = Math.min(answers, GatewayLimits.RUNS_AT_ONCE);
        byte[] bytes = new byte[ID_BYTES];
        random.nextBytes(bytes);
        String id = HexFormat.of().formatHex(bytes);
        return gate.allowances()
                .take(new QuotaRequest(id, caller.account(), sessions, tokens))
                .thenApply(verdict -> turn(id, caller, answers, several, verdict));
    }

    private Decision turn(
            String id, Caller caller, int choices, boolean several, LimitDecision verdict) {
        RateLimitHeaders headers = new RateLimitHeaders(verdict);
        return switch (verdict) {
            case LimitDecision.Granted _ ->
                    new Decision.Granted(new Permit(gate, id, caller, choices, several), headers);
            case LimitDecision.Refused refused ->
                    new Decision.Rejected(Problems.limited(caller.tier(), refused), headers);
        };
    }
}
