package coop.sahkar.coordinator.control;

import coop.sahkar.coordinator.limits.Budget;
import coop.sahkar.coordinator.limits.Limit;
import coop.sahkar.coordinator.limits.LimitDecision;
import coop.sahkar.coordinator.limits.QuotaRequest;
import coop.sahkar.coordinator.limits.Settlement;
import coop.sahkar.coordinator.limits.Workload;
import coop.sahkar.proto.v1.BudgetMessage;
import coop.sahkar.proto.v1.CoordinatorPass;
import coop.sahkar.proto.v1.SettleRequest;
import coop.sahkar.proto.v1.TakeReply;
import coop.sahkar.proto.v1.TakeRequest;

/** Converts the rate limit messages between coordinators to and from protobuf. */
final class LimitsAdapter {
    /** The maximum length of a request id or account id. */
    private static final int MAX_ID_LENGTH = 64;

    private LimitsAdapter() {}

    static TakeRequest toWire(QuotaRequest request, CoordinatorPass pass) {
        return TakeRequest.newBuilder()
                .setPass(pass)
                .setId(request.id())
                .setAccount(request.account())
                .setSessions(request.sessions())
                .setTokens(request.tokens())
                .setWorkload(
                        switch (request.workload()) {
                            case BATCH -> 0;
                            case INTERACTIVE -> 1;
                            case EMBEDDING -> 2;
                            case FLEX -> 3;
                        })
                .setSlot(request.slot())
                .setExtension(request.extension())
                .build();
    }

    static QuotaRequest fromWire(TakeRequest r) {
        return new QuotaRequest(
                checkId(r.getId()),
                checkId(r.getAccount()),
                Math.max(0, r.getSessions()),
                Math.max(0, r.getTokens()),
                switch (r.getWorkload()) {
                    case 1 -> Workload.INTERACTIVE;
                    case 2 -> Workload.EMBEDDING;
                    case 3 -> Workload.FLEX;
                    default -> Workload.BATCH;
                },
                r.getSlot(),
                r.getExtension());
    }

    static SettleRequest toWire(Settlement settlement, CoordinatorPass pass) {
        return SettleRequest.newBuilder()
                .setPass(pass)
                .setId(settlement.id())
                .setAccount(settlement.account())
                .setCounts(settlement.countsAsRequest())
                .setTokens(settlement.tokens())
                .build();
    }

    static Settlement fromWire(SettleRequest r) {
        return new Settlement(
                checkId(r.getId()),
                checkId(r.getAccount()),
                r.getCounts(),
                Math.max(0, r.getTokens()));
    }

    static TakeReply toWire(LimitDecision verdict) {
        TakeReply.Builder reply =
                TakeReply.newBuilder()
                        .setLeads(true)
                        .setRequests(toWire(verdict.requests()))
                        .setTokens(toWire(verdict.tokens()));
        if (verdict instanceof LimitDecision.Granted granted) {
            reply.setDeniedTokens(granted.deniedTokens());
        } else if (verdict instanceof LimitDecision.Refused refused) {
            int limit =
                    switch (refused.limit()) {
                        case REQUESTS_PER_MINUTE -> 1;
                        case TOKENS_PER_MINUTE -> 2;
                        case TOKENS_PER_DAY -> 3;
                        case CONCURRENT_SESSIONS -> 4;
                        case EMBEDDING_REQUESTS_PER_MINUTE -> 5;
                        case GUEST_TOKENS_PER_DAY -> 6;
                    };
            reply.setRefusedBy(limit).setRetryAfterMillis(refused.retryAfterMillis());
        }
        return reply.build();
    }

    static LimitDecision fromWire(TakeReply r) {
        Budget requests = fromWire(r.getRequests());
        Budget tokens = fromWire(r.getTokens());
        return switch (r.getRefusedBy()) {
            case 0 -> new LimitDecision.Granted(requests, tokens, r.getDeniedTokens());
            case 2 -> refused(Limit.TOKENS_PER_MINUTE, r, requests, tokens);
            case 3 -> refused(Limit.TOKENS_PER_DAY, r, requests, tokens);
            case 4 -> refused(Limit.CONCURRENT_SESSIONS, r, requests, tokens);
            case 5 -> refused(Limit.EMBEDDING_REQUESTS_PER_MINUTE, r, requests, tokens);
            case 6 -> refused(Limit.GUEST_TOKENS_PER_DAY, r, requests, tokens);
            default -> refused(Limit.REQUESTS_PER_MINUTE, r, requests, tokens);
        };
    }

    private static LimitDecision refused(Limit limit, TakeReply r, Budget requests, Budget tokens) {
        return new LimitDecision.Refused(limit, r.getRetryAfterMillis(), requests, tokens);
    }

    private static BudgetMessage toWire(Budget budget) {
        return BudgetMessage.newBuilder()
                .setLimit(budget.limit())
                .setRemaining(budget.remaining())
                .setResetMillis(budget.resetMillis())
                .build();
    }

    private static Budget fromWire(BudgetMessage budget) {
        return new Budget(budget.getLimit(), budget.getRemaining(), budget.getResetMillis());
    }

    private static String checkId(String id) {
        if (id.isEmpty() || id.length() > MAX_ID_LENGTH) {
            throw new IllegalArgumentException(
                    "an id must have 1 to %d characters".formatted(MAX_ID_LENGTH));
        }
        return id;
    }
}
