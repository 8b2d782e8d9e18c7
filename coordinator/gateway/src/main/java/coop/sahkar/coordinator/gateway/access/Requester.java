package coop.sahkar.coordinator.gateway.access;

import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.proto.Problem;

/**
 * What an interceptor knows about a request before its body is read.
 *
 * @param authentication the result of checking the API key, or its absence
 * @param visibility how much of the pool the caller may see
 * @param hasCertificate whether the caller presented the valid certificate of a node other than a
 *     guest's worker
 * @param guest whether the caller presented a guest's API key, or the certificate of a guest's
 *     worker
 * @param directPlaintext whether the pool has neither TLS nor a public name, and no proxy forwarded
 *     the request
 * @param poolHasPublicName whether the coordinator runs with a public name
 */
public record Requester(
        ApiKeyAuthenticator.Result authentication,
        PageVisibility visibility,
        boolean hasCertificate,
        boolean guest,
        boolean directPlaintext,
        boolean poolHasPublicName) {

    /**
     * Whether the key is invalid, or missing although the pool requires one. False on a coordinator
     * without a quorum, which cannot tell.
     */
    boolean lacksValidKey() {
        return authentication instanceof ApiKeyAuthenticator.Result.Refused(Problem problem)
                && problem.kind() == Problem.Kind.UNAUTHORIZED;
    }
}
