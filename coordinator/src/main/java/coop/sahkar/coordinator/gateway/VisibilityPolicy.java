package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.page.PageVisibility;
import coop.sahkar.coordinator.page.WorkerPseudonyms;

/**
 * Who may see how much of the pool: whoever shows a key sees what its members see, everybody else
 * what the operator lets visitors see.
 */
record VisibilityPolicy(
        ApiKeyAuthenticator doorkeeper, PageVisibility visitors, WorkerPseudonyms names) {
    /** What the sender of a request may see, on pages that are open to all. */
    PageVisibility sight(ServiceRequestContext context) {
        return Callers.identify(doorkeeper, context)
                        instanceof ApiKeyAuthenticator.Result.Accepted(var caller)
                ? sight(caller)
                : visitors;
    }

    /** What a caller may see. */
    PageVisibility sight(Caller caller) {
        return caller.keyed() ? PageVisibility.NAMES : visitors;
    }
}
