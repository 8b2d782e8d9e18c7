package coop.sahkar.coordinator.gateway.admin;

import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;

/** The HTTP endpoints behind the pool dashboard, also available to third-party pages. */
public final class PoolRoutes {

    private final PoolMonitor monitor;

    public PoolRoutes(PoolMonitor monitor) {
        this.monitor = monitor;
    }

    /** Returns a snapshot: totals, models, events and activity. */
    public HttpResponse pool(ServiceRequestContext context) {
        return monitor.snapshot(Callers.visibility(context));
    }

    /** Returns how well-known models would fit into the pool. */
    public HttpResponse capacity(ServiceRequestContext context) {
        return monitor.capacity(Callers.visibility(context));
    }

    /** Streams the snapshot whenever it changes. */
    public HttpResponse events(ServiceRequestContext context) {
        context.clearRequestTimeout();
        return monitor.events(context);
    }

    /** A page of machines: {@code ?first=0&count=50&search=}. */
    public HttpResponse machines(ServiceRequestContext context) {
        PageRequest page;
        try {
            page = PageRequest.parse(context);
        } catch (InvalidRequestException invalid) {
            return OpenAiErrors.response(invalid.problem());
        }
        return monitor.machines(Callers.visibility(context), Callers.guestWorkers(context), page);
    }
}
