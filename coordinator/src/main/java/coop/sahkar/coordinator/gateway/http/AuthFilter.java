package coop.sahkar.coordinator.gateway.http;

import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.ServiceRequestContext;
import com.linecorp.armeria.server.SimpleDecoratingHttpService;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.proto.Problem;
import java.util.Set;

/**
 * Rejects API requests with an invalid key, or with no key if one is required. It covers every API
 * path by default, except the public status endpoints. gRPC services authenticate on their own
 * because their errors have another format.
 */
public final class AuthFilter extends SimpleDecoratingHttpService {
    private static final Set<String> PUBLIC_PATHS =
            Set.of(
                    "/v1/policy",
                    "/api/version",
                    ApiPaths.INSTALLER,
                    ApiPaths.POOL,
                    ApiPaths.MACHINES,
                    ApiPaths.EVENTS,
                    ApiPaths.CAPACITY,
                    ApiPaths.ABOUT,
                    ApiPaths.SIGNUP,
                    ApiPaths.SIGNUP_CHECK,
                    ApiPaths.SIGNING_KEY_LOOKUP,
                    ApiPaths.STATEMENTS);

    private final ApiKeyAuthenticator authenticator;

    public AuthFilter(ApiKeyAuthenticator authenticator, HttpService delegate) {
        super(delegate);
        this.authenticator = authenticator;
    }

    @Override
    public HttpResponse serve(ServiceRequestContext context, HttpRequest request) throws Exception {
        String path = ApiPaths.canonical(context.path());
        if (!ApiPaths.isApi(path) || PUBLIC_PATHS.contains(path)) {
            return unwrap().serve(context, request);
        }
        return switch (Callers.authenticate(authenticator, context)) {
            case ApiKeyAuthenticator.Result.Accepted _ -> unwrap().serve(context, request);
            case ApiKeyAuthenticator.Result.Refused(Problem problem) ->
                    ApiDialect.of(path).errorResponse(problem);
        };
    }
}
