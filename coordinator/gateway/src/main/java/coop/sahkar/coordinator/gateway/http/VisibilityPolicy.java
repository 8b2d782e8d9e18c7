package coop.sahkar.coordinator.gateway.http;

import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.coordinator.gateway.page.WorkerPseudonyms;

/**
 * Decides how much of the pool a caller may see. Callers with an API key see what members see; all
 * others see what the operator allows visitors.
 */
public record VisibilityPolicy(PageVisibility visitorVisibility, WorkerPseudonyms names) {
    /** Returns the visibility that the interceptor determined for a request. */
    public PageVisibility visibility(ServiceRequestContext context) {
        return Callers.visibility(context);
    }

    public PageVisibility visibility(Caller caller) {
        return caller.authenticated() ? PageVisibility.NAMES : visitorVisibility;
    }
}
