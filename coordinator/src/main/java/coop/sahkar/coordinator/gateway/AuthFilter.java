package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.ServiceRequestContext;
import com.linecorp.armeria.server.SimpleDecoratingHttpService;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.proto.Problem;
import java.util.Set;

/**
 * Lets nobody through to the API whose key is wrong, or who shows none where one is asked for.
 * Every path of the API is behind it, those to come included; open are the pages that say how the
 * pool fares. gRPC services ask for themselves, since they refuse in another form.
 */
final class AuthFilter extends SimpleDecoratingHttpService {
    private static final Set<String> OPEN =
            Set.of(
                    "/v1/policy",
                    "/api/version",
                    PoolRoutes.POOL,
                    PoolRoutes.MACHINES,
                    PoolRoutes.EVENTS);

    private final ApiKeyAuthenticator doorkeeper;

    AuthFilter(ApiKeyAuthenticator doorkeeper, HttpService delegate) {
        super(delegate);
        this.doorkeeper = doorkeeper;
    }

    @Override
    public HttpResponse serve(ServiceRequestContext context, HttpRequest request) throws Exception {
        String path = ApiPaths.plain(context.path());
        if (!ApiPaths.isApi(path) || OPEN.contains(path)) {
            return unwrap().serve(context, request);
        }
        return switch (Callers.identify(doorkeeper, context)) {
            case ApiKeyAuthenticator.Result.Accepted _ -> unwrap().serve(context, request);
            case ApiKeyAuthenticator.Result.Refused(Problem problem) ->
                    ApiDialect.of(path).refused(problem);
        };
    }
}
