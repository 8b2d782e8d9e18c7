package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpHeaderNames;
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
import coop.sahkar.proto.v1.AccountsGrpc;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.LedgerGrpc;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.PublicRecordGrpc;
import coop.sahkar.proto.v1.RestrictedGenerationGrpc;
import io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status;
import io.netty.util.NetUtil;
import java.net.InetAddress;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Applies {@code --public-visibility} to gRPC, and in a pool with a public name to {@code /status}
 * and {@code /metrics}. Callers with an API key or a node certificate see everything.
 *
 * <p>A pool without TLS has no certificates, and its node services are open to every direct caller.
 * There, callers on the machine of this coordinator or of a worker count as nodes, unless visitors
 * see nothing.
 */
final class VisibilityGate implements ServerInterceptor {
    private static final String KEY_REQUIRED =
            "This pool shows this only to callers with an API key.";

    /** Methods whose responses name accounts, workers or internal addresses. */
    private static final Set<String> NAMING_METHODS =
            Set.of(
                    LedgerGrpc.getReadMethod().getFullMethodName(),
                    PublicRecordGrpc.getGetEntriesMethod().getFullMethodName(),
                    AccountsGrpc.getListProposalsMethod().getFullMethodName(),
                    ClusterGrpc.getGroupMethod().getFullMethodName());

    /** Services whose responses are redacted instead. */
    private static final Set<String> REDACTED_SERVICES =
            Set.of(
                    PoolGrpc.SERVICE_NAME,
                    ModelsGrpc.SERVICE_NAME,
                    GenerationGrpc.SERVICE_NAME,
                    RestrictedGenerationGrpc.SERVICE_NAME);

    private final GatewayPool pool;
    private final @Nullable PublicAddress address;
    private final VisibilityPolicy visibility;
    private final GrpcRedactor redactor;

    private VisibilityGate(
            GatewayPool pool, @Nullable PublicAddress address, VisibilityPolicy visibility) {
        this.pool = pool;
        this.address = address;
        this.visibility = visibility;
        this.redactor = new GrpcRedactor(pool, visibility.names());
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

        VisibilityGate gate = new VisibilityGate(pool, address, visibility);
        if (address != null) {
            builder.decorator(gate::serve);
        }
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
        return isNode || isOnNodeMachine(context)
                ? PageVisibility.NAMES
                : visibility.visibility(context);
    }

    private boolean isDirectPlaintext(ServiceRequestContext context) {
        return address == null
                && pool.transport().tls().isEmpty()
                && !context.request().headers().contains(HttpHeaderNames.X_FORWARDED_FOR);
    }

    private boolean isOnNodeMachine(ServiceRequestContext context) {
        if (!isDirectPlaintext(context)
                || visibility.visitorVisibility() == PageVisibility.NOTHING) {
            return false;
        }
        InetAddress peer = context.remoteAddress().getAddress();
        return peer.isLoopbackAddress()
                || peer.equals(context.localAddress().getAddress())
                || pool.accessControl().accounts().localState().workers().values().stream()
                        .map(worker ->
                                worker.endpoint().substring(0, worker.endpoint().lastIndexOf(':')))
                        .anyMatch(host ->
                                peer.equals(NetUtil.createInetAddressFromIpAddressString(host)));
    }

    @Override
    public <Q, A> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, A> call, Metadata headers, ServerCallHandler<Q, A> next) {
        String method = call.getMethodDescriptor().getFullMethodName();
        ServiceRequestContext context = ServiceRequestContext.current();
        if (method.equals(ClusterGrpc.getGroupMethod().getFullMethodName())
                && isDirectPlaintext(context)) {
            return next.startCall(call, headers); // a joining coordinator has no credentials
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
        boolean redacted =
                REDACTED_SERVICES.contains(
                        String.valueOf(call.getMethodDescriptor().getServiceName()));
        return next.startCall(redacted ? filter(call, context) : call, headers);
    }

    private <Q, A> ServerCall<Q, A> filter(ServerCall<Q, A> call, ServiceRequestContext context) {
        PageVisibility level = visibilityOf(context);
        return new SimpleForwardingServerCall<>(call) {
            @Override
            @SuppressWarnings("unchecked") // redaction preserves the type
            public void sendMessage(A message) {
                if (message instanceof PoolStatus status) {
                    super.sendMessage((A) visibleStatus(status, level, context));
                } else {
                    super.sendMessage(
                            level == PageVisibility.NAMES ? message : (A) redactor.redact(message));
                }
            }
        };
    }

    private PoolStatus visibleStatus(
            PoolStatus status, PageVisibility level, ServiceRequestContext context) {
        PoolStatus.Builder visible =
                switch (level) {
                    case NAMES ->
                            status.toBuilder()
                                    .addAllGateways(
                                            address == null ? List.of() : pool.coordinators());
                    case POOL -> redactor.redactStatus(status).toBuilder();
                    case NOTHING ->
                            PoolStatus.newBuilder()
                                    .setCoordinatorId(status.getCoordinatorId())
                                    .setLeaderId(status.getLeaderId())
                                    .setSoftware(status.getSoftware())
                                    .setUnixMillis(status.getUnixMillis());
                };
        if (level == PageVisibility.NOTHING && isDirectPlaintext(context)) {
            // A publisher has no credentials either, and waits until its model is served.
            visible.addAllModels(redactor.redactStatus(status).getModelsList());
        }
        return visible.setAnonymized(level != PageVisibility.NAMES)
                .setPublicAddress(address == null ? "" : address.endpoint())
                .build();
    }
}
