package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.DecoratingHttpServiceFunction;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.Server;
import com.linecorp.armeria.server.ServiceConfig;
import com.linecorp.armeria.server.ServiceRequestContext;
import com.linecorp.armeria.server.grpc.GrpcService;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.gateway.access.AccessTable;
import coop.sahkar.coordinator.gateway.access.Denial;
import coop.sahkar.coordinator.gateway.access.Location;
import coop.sahkar.coordinator.gateway.access.Operation;
import coop.sahkar.coordinator.gateway.access.Permission;
import coop.sahkar.coordinator.gateway.access.ReasonRule;
import coop.sahkar.coordinator.gateway.access.Requester;
import coop.sahkar.coordinator.gateway.admin.BrowserPages;
import coop.sahkar.coordinator.gateway.forward.Forwarder;
import coop.sahkar.coordinator.gateway.http.ApiDialect;
import coop.sahkar.coordinator.gateway.http.ApiPaths;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.HttpErrorHandler;
import coop.sahkar.coordinator.gateway.http.MethodRouter;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.gateway.ollama.OllamaModels;
import coop.sahkar.proto.Problem;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Enforces the {@link AccessTable} on HTTP requests, before their bodies are read. It looks up the
 * pattern of the route that matched, so no spelling of a path can select another row than its
 * handler's. A request without a row reaches no handler. Requests of both transports then go to the
 * {@link Forwarder}.
 */
record HttpAccessInterceptor(Requesters requesters, Forwarder forwarder)
        implements DecoratingHttpServiceFunction {
    /** The pattern of the route that takes all unknown paths. */
    private static final String CATCH_ALL = "/*";

    /**
     * Checks that every mounted route and gRPC method has a row.
     *
     * @throws IllegalStateException if one has none
     */
    static void requireRows(Server server) {
        List<String> missing =
                server.serviceConfigs().stream()
                        .flatMap(HttpAccessInterceptor::missingRows)
                        .toList();
        if (!missing.isEmpty()) {
            throw new IllegalStateException("add rows to AccessTable for " + missing);
        }
    }

    private static Stream<String> missingRows(ServiceConfig config) {
        String pattern = config.route().patternString();
        if (isGrpc(config)) {
            return Stream.of(pattern.substring(1))
                    .filter(method -> AccessTable.forGrpcMethod(method).isEmpty());
        }
        Map<HttpMethod, Operation> rows = AccessTable.forPath(pattern);
        MethodRouter router = config.service().as(MethodRouter.class);
        if (router != null) {
            return router.methods().stream()
                    .filter(method -> !rows.containsKey(method))
                    .map(method -> method + " " + pattern);
        }
        return Stream.of(pattern).filter(_ -> rows.isEmpty() && !pattern.equals(CATCH_ALL));
    }

    private static boolean isGrpc(ServiceConfig config) {
        return config.service().as(GrpcService.class) != null;
    }

    @Override
    public HttpResponse serve(
            HttpService delegate, ServiceRequestContext context, HttpRequest request)
            throws Exception {
        String pattern = context.config().route().patternString();
        Operation operation = AccessTable.find(pattern, request.method()).orElse(null);
        if (operation == null) {
            return refuseUndeclared(
                    context, requesters.identifyHttp(context), AccessTable.forPath(pattern));
        }
        HttpService next = (_, _) -> serve(operation, delegate, context, request);
        return operation.permission().checksKey() && requesters.hasUnknownKey(context)
                ? forwarder.serveAfterCatchUp(next, context, request)
                : next.serve(context, request);
    }

    private HttpResponse serve(
            Operation operation,
            HttpService delegate,
            ServiceRequestContext context,
            HttpRequest request)
            throws Exception {
        if (isGrpc(context.config())) {
            // GrpcAccessInterceptor follows, but forwarding and memory shares need the caller
            // first.
            if (operation.location() != Location.LOCAL
                    || operation.permission() == Permission.USER) {
                var _ = requesters.identifyGrpc(context);
            }
            return forwarder.serve(operation.location(), delegate, context, request);
        }
        Requester requester = requesters.identifyHttp(context);
        Optional<Denial> denial =
                operation.check(requester, requesters.pool().accessControl().accounts());
        if (denial.isPresent()) {
            return response(ApiDialect.of(context.path()), denial.get());
        }
        if (operation.reason() != ReasonRule.NONE) {
            Callers.setReason(context, context.queryParams().get("reason", ""));
        }
        return forwarder.serve(operation.location(), delegate, context, request);
    }

    private static HttpResponse response(ApiDialect dialect, Denial denial) {
        return switch (denial) {
            case Denial.Unauthenticated(Problem problem) -> dialect.errorResponse(problem);
            case Denial.Forbidden(String message, boolean asksForKey) ->
                    asksForKey
                            ? dialect.errorResponse(Problem.of(Problem.Kind.UNAUTHORIZED, message))
                            : OpenAiErrors.forbidden(message, "");
        };
    }

    /** Responds with 404 or 405. Under the API's paths, a bad key is reported first. */
    private static HttpResponse refuseUndeclared(
            ServiceRequestContext context, Requester requester, Map<HttpMethod, Operation> rows) {
        ApiDialect dialect = ApiDialect.of(context.path());
        if (requester.authentication() instanceof ApiKeyAuthenticator.Result.Refused(var problem)
                && ApiPaths.isApi(ApiPaths.canonical(context.path()))
                && AccessTable.forPath(context.path()).values().stream()
                        .noneMatch(row -> row.permission() == Permission.ANYONE)) {
            return dialect.errorResponse(problem);
        }
        if (rows.isEmpty()) {
            return notFound(context);
        }
        List<String> allowed = rows.keySet().stream().map(HttpMethod::name).sorted().toList();
        String message =
                "This path takes %s, not %s."
                        .formatted(String.join(" or ", allowed), context.method());
        return dialect.httpError(405, message, null)
                .mapHeaders(headers ->
                        headers.withMutations(
                                h -> h.set(HttpHeaderNames.ALLOW, String.join(", ", allowed))));
    }

    static HttpResponse notFound(ServiceRequestContext context) {
        if (context.path().startsWith("/api/")) {
            return OllamaModels.unsupported();
        }
        if (Stream.of("/v1/batches", "/v1/files", "/v1/messages/batches")
                .anyMatch(context.path()::startsWith)) {
            return ApiDialect.of(context.path())
                    .httpError(
                            404,
                            "A pool stores no prompts, so it has no batches or files; run 'sahkar batch FILE' on your own computer, which takes OpenAI's batch format.",
                            "unknown_path");
        }
        return BrowserPages.repairInvitation(context)
                .orElseGet(() ->
                        ApiDialect.of(context.path())
                                .httpError(
                                        404, HttpErrorHandler.NOT_FOUND_MESSAGE, "unknown_path"));
    }
}
