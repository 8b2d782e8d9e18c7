package coop.sahkar.coordinator.gateway.http;

import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.coordinator.gateway.page.WorkerPseudonyms;

/**
 * Decides how much of the pool a caller may see. Members, operators and services see names. Guests
 * see what the operator allows visitors, and their own data ({@link Callers#guest}).
 */
public record VisibilityPolicy(PageVisibility visitorVisibility, WorkerPseudonyms names) {
    /** Returns the visibility that the interceptor determined for a request. */
    public PageVisibility visibility(ServiceRequestContext context) {
        return Callers.visibility(context);
    }

    public PageVisibility visibility(Caller caller) {
        return caller.isVouched() ? PageVisibility.NAMES : visitorVisibility;
    }
}
