package coop.sahkar.coordinator.gateway.access;

import coop.sahkar.proto.Problem;

/** Why a request may not run. Each interceptor maps this to the statuses of its transport. */
public sealed interface Denial {
    /** The request needs a valid API key, or this coordinator cannot check keys now. */
    record Unauthenticated(Problem problem) implements Denial {}

    /**
     * The caller lacks the permission.
     *
     * @param asksForKey whether HTTP responds with 401 instead of 403
     */
    record Forbidden(String message, boolean asksForKey) implements Denial {}
}
