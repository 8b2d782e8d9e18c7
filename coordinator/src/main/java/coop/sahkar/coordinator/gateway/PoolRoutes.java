package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.page.PageVisibility;
import coop.sahkar.proto.Problem;
import java.util.function.Function;

/** What the page of the pool is drawn from, open to pages that others build. */
final class PoolRoutes {
    static final String POOL = "/v1/pool";
    static final String MACHINES = "/v1/pool/machines";
    static final String EVENTS = "/v1/pool/events";

    private final PoolMonitor watch;
    private final VisibilityPolicy onlookers;

    PoolRoutes(PoolMonitor watch, VisibilityPolicy onlookers) {
        this.watch = watch;
        this.onlookers = onlookers;
    }

    /** Totals, models, events and activity. */
    HttpResponse pool(ServiceRequestContext context) {
        return seen(context, watch::picture);
    }

    /** The same, again whenever it has changed. */
    HttpResponse events(ServiceRequestContext context) {
        return seen(
                context,
                sight -> {
                    context.clearRequestTimeout();
                    return watch.events(sight);
                });
    }

    /** A page of machines: {@code ?first=0&count=50&search=}. */
    HttpResponse machines(ServiceRequestContext context) {
        PageRequest wish;
        try {
            wish = PageRequest.read(context);
        } catch (InvalidRequestException wrong) {
            return OpenAiErrors.response(wrong.problem());
        }
        return seen(
                context, sight -> watch.machines(sight, wish.first(), wish.count(), wish.search()));
    }

    private HttpResponse seen(
            ServiceRequestContext context, Function<PageVisibility, HttpResponse> response) {
        PageVisibility sight = onlookers.sight(context);
        return sight == PageVisibility.NOTHING
                ? OpenAiErrors.response(
                        Problem.of(
                                Problem.Kind.UNAUTHORIZED,
                                "This pool shows itself to callers with an API key only."))
                : response.apply(sight);
    }
}
