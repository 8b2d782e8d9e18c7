package coop.sahkar.coordinator.gateway.access;

import com.linecorp.armeria.common.HttpMethod;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator.Result;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.proto.Problem;
import io.grpc.MethodDescriptor;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * One row of the {@link AccessTable}.
 *
 * @param title what the operation does, for the documentation
 * @param forbiddenMessage the error for a caller without the permission; {@code {caller}} stands
 *     for the caller's name and role
 * @param hiddenMessage the error for a visitor who may not see the response
 * @param location which coordinator runs it
 * @param despiteSuspension whether a suspended caller may use it
 */
public record Operation(
        String title,
        List<Route> routes,
        List<MethodDescriptor<?, ?>> grpcMethods,
        Permission permission,
        String forbiddenMessage,
        VisitorView visitors,
        String hiddenMessage,
        ReasonRule reason,
        Location location,
        boolean despiteSuspension) {

    private static final String KEY_REQUIRED =
            "This pool shows this only to callers with a member's API key.";

    /** The error for a guest who asks for what visitors may not see. */
    public static final String MEMBERS_ONLY =
            "This pool shows this only to its members; ask an operator to admit you.";

    /** An HTTP method and a canonical path, with parameters in braces. */
    public record Route(HttpMethod method, String path) {
        @Override
        public String toString() {
            return method + " " + path;
        }
    }

    /** Checks the API key, the role and the visibility, in that order. */
    public Optional<Denial> check(Requester requester, AccountService accounts) {
        return checkPermission(requester, accounts)
                .or(() ->
                        visitors.refuses(requester)
                                ? Optional.of(hidden(requester))
                                : Optional.empty());
    }

    private Optional<Denial> checkPermission(Requester requester, AccountService accounts) {
        if (permission == Permission.ANYONE) {
            return Optional.empty();
        }
        if (permission == Permission.MONITORING) {
            return requester.poolHasPublicName() && requester.lacksValidKey()
                    ? Optional.of(hidden(requester))
                    : Optional.empty();
        }
        return switch (requester.authentication()) {
            case Result.Refused(Problem problem) ->
                    Optional.of(new Denial.Unauthenticated(problem));
            case Result.Accepted(Caller caller)
                    when !caller.suspension().isEmpty() && !despiteSuspension ->
                    Optional.of(new Denial.Forbidden(caller.suspension(), false));
            case Result.Accepted(Caller caller) ->
                    permission.allows(caller, accounts)
                            ? Optional.empty()
                            : Optional.of(forbidden(caller));
        };
    }

    /** A caller whose key is revoked or unknown is told that, and not to send a key. */
    private Denial hidden(Requester requester) {
        if (requester.lacksValidKey()
                && requester.authentication() instanceof Result.Refused refused
                && !refused.equals(ApiKeyAuthenticator.KEY_MISSING)) {
            return new Denial.Unauthenticated(refused.problem());
        }
        return requester.guest()
                ? new Denial.Forbidden(MEMBERS_ONLY, false)
                : new Denial.Unauthenticated(Problem.of(Problem.Kind.UNAUTHORIZED, hiddenMessage));
    }

    private Denial forbidden(Caller caller) {
        if (permission == Permission.VOTER && caller.canVote()) {
            return new Denial.Forbidden(
                    "Another account issued this API key for %s, so it neither votes nor proposes. Use a key of your own; 'sahkar member --help' says how to replace lost ones."
                            .formatted(caller.name()),
                    false);
        }
        if (permission == Permission.ACCOUNT_HOLDER && caller.canManageOwnKeys()) {
            return new Denial.Forbidden(
                    "Another account issued this API key for %s, so it cannot speak for them. Use a key of your own."
                            .formatted(caller.name()),
                    false);
        }
        String description =
                (permission == Permission.PERSON || permission == Permission.ACCOUNT_HOLDER)
                                && caller.isHost()
                        ? "the coordinator's own key has no account"
                        : caller.describe();
        // GET /v1/fit was released with 403 for visitors.
        boolean asksForKey = !caller.authenticated() && permission != Permission.MEMBER_OR_HOST;
        return new Denial.Forbidden(forbiddenMessage.replace("{caller}", description), asksForKey);
    }

    /** Builds a row. By default, visitors see labels, and no reason is needed. */
    static final class Builder {
        private final String title;
        private final Permission permission;
        private final List<Route> routes = new ArrayList<>();
        private final List<MethodDescriptor<?, ?>> grpcMethods = new ArrayList<>();
        private String forbiddenMessage;
        private VisitorView visitors = VisitorView.LABELS;
        private String hiddenMessage = KEY_REQUIRED;
        private ReasonRule reason = ReasonRule.NONE;
        private Location location = Location.LOCAL;
        private boolean despiteSuspension;

        Builder(String title, Permission permission) {
            this.title = title;
            this.permission = permission;
            this.forbiddenMessage =
                    switch (permission) {
                        case PERSON, ACCOUNT_HOLDER ->
                                "This needs the API key of a personal account; {caller}.";
                        case VOTER ->
                                "Only members can vote, each with their own key (SAHKAR_API_KEY); {caller}.";
                        default -> "This is only for " + permission.description() + "; {caller}.";
                    };
        }

        Builder get(String... paths) {
            return http(HttpMethod.GET, paths);
        }

        Builder post(String... paths) {
            return http(HttpMethod.POST, paths);
        }

        Builder delete(String... paths) {
            return http(HttpMethod.DELETE, paths);
        }

        private Builder http(HttpMethod method, String... paths) {
            for (String path : paths) {
                routes.add(new Route(method, path));
            }
            return this;
        }

        Builder grpc(MethodDescriptor<?, ?>... methods) {
            grpcMethods.addAll(List.of(methods));
            return this;
        }

        Builder forbidden(String message) {
            forbiddenMessage = message;
            return this;
        }

        Builder visitors(VisitorView view) {
            visitors = view;
            return this;
        }

        Builder visitors(VisitorView view, String message) {
            hiddenMessage = message;
            return visitors(view);
        }

        Builder reason(ReasonRule rule) {
            reason = rule;
            return this;
        }

        Builder at(Location where) {
            location = where;
            return this;
        }

        /** Keeps the operation open to suspended callers, who retain their rights as members. */
        Builder despiteSuspension() {
            despiteSuspension = true;
            return this;
        }

        Operation build() {
            return new Operation(
                    title,
                    List.copyOf(routes),
                    List.copyOf(grpcMethods),
                    permission,
                    forbiddenMessage,
                    visitors,
                    hiddenMessage,
                    reason,
                    location,
                    despiteSuspension);
        }
    }
}
