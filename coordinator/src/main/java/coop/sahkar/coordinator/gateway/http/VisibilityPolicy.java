package coop.sahkar.coordinator.gateway.http;

import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.page.PageVisibility;
import coop.sahkar.coordinator.page.WorkerPseudonyms;

/**
 * Decides how much of the pool a caller may see. Callers with an API key see what members see; all
 * others see what the operator allows visitors.
 */
public record VisibilityPolicy(
        ApiKeyAuthenticator authenticator,
        PageVisibility visitorVisibility,
        WorkerPseudonyms names) {
    /** Returns the visibility for a request to a public endpoint. */
    public PageVisibility visibility(ServiceRequestContext context) {
        return Callers.authenticate(authenticator, context)
                        instanceof ApiKeyAuthenticator.Result.Accepted(var caller)
                ? visibility(caller)
                : visitorVisibility;
    }

    public PageVisibility visibility(Caller caller) {
        return caller.authenticated() ? PageVisibility.NAMES : visitorVisibility;
    }
}
