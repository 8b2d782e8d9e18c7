package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.proto.Capabilities;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.ReasoningBudgets;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.v1.GenerateRequest;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Routes requests with a reasoning budget while some workers are too old for one. Clients such as
 * Claude Code always send a budget, so it is no reason to refuse or delay a request. The first
 * route uses capable workers if they have room, and any others if not; {@code Started} then reports
 * that the budget is not applied. Later routes keep that decision.
 */
final class BudgetRouting {
    private BudgetRouting() {}

    /**
     * Returns the capabilities for a request's next route. The budget's names a parameter only
     * while the request may still do without it.
     *
     * @param last the request's last ticket; null before its first route
     */
    static Map<Capability, List<String>> needs(GenerateRequest request, @Nullable Ticket last) {
        Map<Capability, List<String>> needs = new EnumMap<>(Capability.class);
        needs.putAll(Capabilities.neededBy(request));
        if (last == null && ReasoningBudgets.mayApply(request)) {
            needs.put(Capability.REASONING_BUDGET, List.of(ReasoningBudgets.TOKENS_FIELD));
        } else if (last != null && last.required().contains(Capability.REASONING_BUDGET)) {
            needs.put(Capability.REASONING_BUDGET, List.of());
        }
        return needs;
    }

    /** Selects a route, without an optional budget if only that makes one available. */
    static RouteResult selectRoute(GatewayPool pool, RouteQuery query) {
        if (query.needs().getOrDefault(Capability.REASONING_BUDGET, List.of()).isEmpty()
                || pool.allWorkersHave(query.model(), Capability.REASONING_BUDGET)) {
            return AdmissionController.selectRoute(pool.routes(), query);
        }
        RouteResult capable = pool.routes().select(query);
        if (capable instanceof RouteResult.Found) {
            return capable;
        }
        RouteResult any = pool.routes().select(withoutBudget(query));
        if (!AdmissionController.isTooLong(any) || query.positions() == 0) {
            return any;
        }
        return selectRoute(pool, query.withPositions(0));
    }

    private static RouteQuery withoutBudget(RouteQuery query) {
        Map<Capability, List<String>> needs = new EnumMap<>(query.needs());
        needs.remove(Capability.REASONING_BUDGET);
        return new RouteQuery(
                query.model(),
                query.positions(),
                query.avoid(),
                query.prefer(),
                query.session(),
                query.epoch(),
                query.cacheScope(),
                needs,
                query.servedBy(),
                query.kv());
    }
}
