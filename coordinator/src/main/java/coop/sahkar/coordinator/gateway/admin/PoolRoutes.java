package coop.sahkar.coordinator.gateway.admin;

import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.gateway.http.VisibilityPolicy;
import coop.sahkar.coordinator.page.PageVisibility;
import coop.sahkar.proto.Problem;
import java.util.function.Function;

/** The HTTP endpoints behind the pool dashboard, also available to third-party pages. */
public final class PoolRoutes {

    private final PoolMonitor monitor;
    private final VisibilityPolicy visibilityRules;

    public PoolRoutes(PoolMonitor monitor, VisibilityPolicy visibilityRules) {
        this.monitor = monitor;
        this.visibilityRules = visibilityRules;
    }

    /** Returns a snapshot: totals, models, events and activity. */
    public HttpResponse pool(ServiceRequestContext context) {
        return withVisibility(context, monitor::snapshot);
    }

    /** Returns how well-known models would fit into the pool. */
    public HttpResponse capacity(ServiceRequestContext context) {
        return withVisibility(context, monitor::capacity);
    }

    /** Streams the snapshot whenever it changes. */
    public HttpResponse events(ServiceRequestContext context) {
        return withVisibility(
                context,
                visibility -> {
                    context.clearRequestTimeout();
                    return monitor.events(visibility);
                });
    }

    /** A page of machines: {@code ?first=0&count=50&search=}. */
    public HttpResponse machines(ServiceRequestContext context) {
        PageRequest page;
        try {
            page = PageRequest.parse(context);
        } catch (InvalidRequestException invalid) {
            return OpenAiErrors.response(invalid.problem());
        }
        return withVisibility(
                context,
                visibility ->
                        monitor.machines(visibility, page.first(), page.count(), page.search()));
    }

    private HttpResponse withVisibility(
            ServiceRequestContext context, Function<PageVisibility, HttpResponse> response) {
        PageVisibility visibility = visibilityRules.visibility(context);
        return visibility == PageVisibility.NOTHING
                ? OpenAiErrors.response(
                        Problem.of(
                                Problem.Kind.UNAUTHORIZED,
                                "This pool's status is visible to callers with an API key only."))
                : response.apply(visibility);
    }
}
