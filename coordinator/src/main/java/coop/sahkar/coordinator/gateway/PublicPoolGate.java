package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.ServerBuilder;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.gateway.core.GatewayPool;
import coop.sahkar.coordinator.gateway.core.PublicAddress;
import coop.sahkar.coordinator.gateway.http.ApiPaths;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.gateway.http.VisibilityPolicy;
import coop.sahkar.coordinator.page.PageVisibility;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.LedgerGrpc;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.PublicRecordGrpc;
import io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status;
import java.util.List;
import java.util.Set;

/**
 * Restricts what a pool with a public name shows to callers that have neither an API key nor a node
 * certificate. Other pools serve their status, metrics and ledger to anyone who can reach the port.
 */
final class PublicPoolGate implements ServerInterceptor {
    private static final String KEY_REQUIRED =
            "This pool shows this only to callers with an API key.";

    /** Methods whose responses name accounts, workers or internal addresses. */
    private static final Set<String> NAMING_METHODS =
            Set.of(
                    LedgerGrpc.getReadMethod().getFullMethodName(),
                    PublicRecordGrpc.getGetEntriesMethod().getFullMethodName(),
                    ClusterGrpc.getGroupMethod().getFullMethodName());

    private final GatewayPool pool;
    private final PublicAddress address;
    private final VisibilityPolicy visibility;

    private PublicPoolGate(GatewayPool pool, PublicAddress address, VisibilityPolicy visibility) {
        this.pool = pool;
        this.address = address;
        this.visibility = visibility;
    }

    /**
     * Guards the server's HTTP routes if the pool has a public name.
     *
     * @return the interceptors for its gRPC services
     */
    static List<ServerInterceptor> install(
            ServerBuilder builder,
            GatewayPool pool,
            GatewayOptions options,
            VisibilityPolicy visibility) {
        PublicAddress address = options.publicAddress();
        if (address == null) {
            return List.of();
        }
        PublicPoolGate gate = new PublicPoolGate(pool, address, visibility);
        builder.decorator(gate::serve);
        return List.of(gate);
    }

    /** Guards {@code /metrics} and {@code /status}, which are outside the API's paths. */
    private HttpResponse serve(
            HttpService delegate, ServiceRequestContext context, HttpRequest request)
            throws Exception {
        String path = ApiPaths.canonical(context.path());
        boolean hidden =
                switch (path) {
                    case "/metrics" -> requiresKey(context) || isHidden(context);
                    case "/status" -> isHidden(context);
                    default -> false;
                };
        return hidden
                ? OpenAiErrors.response(Problem.of(Problem.Kind.UNAUTHORIZED, KEY_REQUIRED))
                : delegate.serve(context, request);
    }

    /** A coordinator without a quorum cannot check keys, and must still report its metrics. */
    private boolean requiresKey(ServiceRequestContext context) {
        return Callers.authenticate(visibility.authenticator(), context)
                        instanceof ApiKeyAuthenticator.Result.Refused(Problem problem)
                && problem.kind() == Problem.Kind.UNAUTHORIZED;
    }

    private boolean isHidden(ServiceRequestContext context) {
        return visibilityOf(context) == PageVisibility.NOTHING;
    }

    private PageVisibility visibilityOf(ServiceRequestContext context) {
        boolean isNode =
                NodeTls.peer(context.sslSession())
                        .flatMap(peer ->
                                pool.transport().tls().filter(t -> !t.revocations().revoked(peer)))
                        .isPresent();
        return isNode ? PageVisibility.NAMES : visibility.visibility(context);
    }

    @Override
    public <Q, A> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, A> call, Metadata headers, ServerCallHandler<Q, A> next) {
        String method = call.getMethodDescriptor().getFullMethodName();
        ServiceRequestContext context = ServiceRequestContext.current();
        if (method.equals(PoolGrpc.getStatusMethod().getFullMethodName())) {
            return next.startCall(filterStatus(call, visibilityOf(context)), headers);
        }
        boolean refused =
                NAMING_METHODS.contains(method)
                        ? visibilityOf(context) != PageVisibility.NAMES
                        : method.equals(ModelsGrpc.getListMethod().getFullMethodName())
                                && isHidden(context)
                                && requiresKey(context);
        if (refused) {
            call.close(Status.UNAUTHENTICATED.withDescription(KEY_REQUIRED), new Metadata());
            return new ServerCall.Listener<>() {};
        }
        return next.startCall(call, headers);
    }

    private <Q, A> ServerCall<Q, A> filterStatus(ServerCall<Q, A> call, PageVisibility level) {
        return new SimpleForwardingServerCall<>(call) {
            @Override
            @SuppressWarnings("unchecked") // A is PoolStatus for this method
            public void sendMessage(A message) {
                super.sendMessage((A) visibleStatus((PoolStatus) message, level));
            }
        };
    }

    private PoolStatus visibleStatus(PoolStatus status, PageVisibility level) {
        PoolStatus.Builder visible =
                switch (level) {
                    case NAMES -> status.toBuilder().addAllGateways(pool.coordinators());
                    case POOL -> visibility.names().redact(status).toBuilder();
                    case NOTHING ->
                            PoolStatus.newBuilder()
                                    .setCoordinatorId(status.getCoordinatorId())
                                    .setLeaderId(status.getLeaderId())
                                    .setSoftware(status.getSoftware())
                                    .setUnixMillis(status.getUnixMillis());
                };
        return visible.setAnonymized(level != PageVisibility.NAMES)
                .setPublicAddress(address.endpoint())
                .build();
    }
}
