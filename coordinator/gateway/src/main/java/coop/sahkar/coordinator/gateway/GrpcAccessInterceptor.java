package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.cluster.ClusterClient;
import coop.sahkar.coordinator.control.LedgerService;
import coop.sahkar.coordinator.gateway.access.AccessTable;
import coop.sahkar.coordinator.gateway.access.Denial;
import coop.sahkar.coordinator.gateway.access.Operation;
import coop.sahkar.coordinator.gateway.access.ReasonRule;
import coop.sahkar.coordinator.gateway.access.Requester;
import coop.sahkar.coordinator.gateway.access.VisitorView;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.forward.ForwardedCallers;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.Viewers;
import coop.sahkar.coordinator.gateway.page.AddressRedactor;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.coordinator.gateway.page.WorkerPseudonyms;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.PeerGate;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.CountTokensReply;
import coop.sahkar.proto.v1.EmbedReply;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.LedgerGrpc;
import coop.sahkar.proto.v1.LedgerRequest;
import coop.sahkar.proto.v1.PoolStatus;
import io.grpc.Context;
import io.grpc.Contexts;
import io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor.PrototypeMarshaller;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status;
import io.grpc.stub.ServerCalls;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Enforces the {@link AccessTable} on gRPC calls, and redacts the responses to all but operators.
 * It checks every call, so revoking a certificate also affects existing connections.
 */
final class GrpcAccessInterceptor implements ServerInterceptor {
    private final Requesters requesters;
    private final GatewayPool pool;
    private final AccountService accounts;
    private final GrpcRedactor redactor;
    private final Runnable onRefusedPeer;

    GrpcAccessInterceptor(Requesters requesters, Runnable onRefusedPeer) {
        this.requesters = requesters;
        this.pool = requesters.pool();
        this.accounts = pool.accessControl().accounts();
        this.redactor = new GrpcRedactor(pool, requesters.policy().names(), false);
        this.onRefusedPeer = onRefusedPeer;
    }

    @Override
    public <Q, A> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, A> call, Metadata headers, ServerCallHandler<Q, A> next) {
        Operation operation =
                AccessTable.forGrpcMethod(call.getMethodDescriptor().getFullMethodName())
                        .orElse(null);
        if (operation == null) {
            return close(
                    call, Status.UNIMPLEMENTED.withDescription("this method has no access rule"));
        }
        ServiceRequestContext context = ServiceRequestContext.current();
        PeerRule nodes = operation.permission().nodes();
        if (nodes != null) {
            NodeName peer = ForwardedCallers.certificate(context).orElse(null);
            Status refusal = checkNode(context, peer, nodes);

            if (refusal != null) {
                return close(call, refusal);
            }
            boolean seesNames = peer == null || !requesters.isGuestWorker(peer);
            Callers.setVisibility(
                    context,
                    seesNames ? PageVisibility.NAMES : requesters.policy().visitorVisibility());
            return PeerGate.startCall(
                    peer, seesNames ? call : mapped(call, redactor::redact), headers, next);
        }
        Requester requester = requesters.identifyGrpc(context);
        Optional<Denial> denial = operation.check(requester, accounts);
        if (denial.isPresent()) {
            return refuse(call, headers, denial.get());
        }
        if (operation.reason() != ReasonRule.NONE) {
            String reason = context.request().headers().get(Wire.REASON_HEADER, "");
            try {
                Callers.setReason(context, URLDecoder.decode(reason, StandardCharsets.UTF_8));
            } catch (IllegalArgumentException malformed) {
                return close(call, Status.INVALID_ARGUMENT.withDescription(malformed.getMessage()));
            }
        }
        Context grpcContext =
                LedgerGrpc.SERVICE_NAME.equals(call.getMethodDescriptor().getServiceName())
                        ? Context.current().withValue(LedgerService.VIEWER, Viewers.of(context))
                        : Context.current();
        ServerCall.Listener<Q> listener =
                Contexts.interceptCall(
                        grpcContext,
                        mapped(call, message -> visible(message, requester, context)),
                        headers,
                        next);
        return operation.visitors() == VisitorView.NAMES_OR_OWN
                        && requester.visibility() != PageVisibility.NAMES
                ? ownAccountOnly(call, listener, Callers.guest(context).orElseThrow().account())
                : listener;
    }

    /** Refuses a guest's request for more of the ledger than the guest's account. */
    private static <Q, A> ServerCall.Listener<Q> ownAccountOnly(
            ServerCall<Q, A> call, ServerCall.Listener<Q> listener, String account) {
        return new SimpleForwardingServerCallListener<>(listener) {
            private boolean permitted = true;

            @Override
            public void onMessage(Q message) {
                permitted &=
                        message instanceof LedgerRequest request
                                && request.getAccount().equals(account);
                super.onMessage(message);
            }

            @Override
            public void onHalfClose() {
                if (permitted) {
                    super.onHalfClose();
                } else {
                    call.close(
                            Status.PERMISSION_DENIED.withDescription(
                                    "This pool shows the ledger only to its members; 'sahkar ledger statement %s' shows your account."
                                            .formatted(account)),
                            new Metadata());
                }
            }
        };
    }

    /**
     * A pool without TLS cannot authenticate nodes and relies on its port being private, which a
     * proxy would undo.
     *
     * @return null if the call may proceed
     */
    private @Nullable Status checkNode(
            ServiceRequestContext context, @Nullable NodeName peer, PeerRule rule) {
        NodeTls tls = pool.transport().tls().orElse(null);
        if (tls == null) {
            return ForwardedRequests.isForwarded(context)
                    ? Status.PERMISSION_DENIED.withDescription(
                            "a proxy is in the way, and a pool without TLS accepts this call only directly: connect to the coordinator's own port")
                    : null;
        }
        Status refusal = PeerGate.authorize(tls, peer, rule);
        if (refusal != null) {
            onRefusedPeer.run();
        }
        return refusal;
    }

    /** The generation services report a bad key as a message, like every other problem. */
    @SuppressWarnings("unchecked") // the reply has the prototype's type
    private <Q, A> ServerCall.Listener<Q> refuse(
            ServerCall<Q, A> call, Metadata headers, Denial denial) {
        if (denial instanceof Denial.Unauthenticated(Problem problem)
                && call.getMethodDescriptor().getResponseMarshaller()
                        instanceof PrototypeMarshaller<A> marshaller) {
            Object reply =
                    switch (marshaller.getMessagePrototype()) {
                        case GenerationEvent _ -> Problems.failedEvent(problem, "");
                        case CountTokensReply _ -> GenerationService.countFailure(problem);
                        case EmbedReply _ -> RetrievalCalls.failure(problem);
                        case null, default -> null;
                    };
            if (reply != null) {
                return ServerCalls.<Q, A>asyncServerStreamingCall(
                                (_, out) -> {
                                    out.onNext((A) reply);
                                    out.onCompleted();
                                })
                        .startCall(call, headers);
            }
        }
        Metadata trailers = new Metadata();
        if (call.getMethodDescriptor()
                .getFullMethodName()
                .equals(ClusterGrpc.getGroupMethod().getFullMethodName())) {
            // A former coordinator whose certificate is revoked must still learn of a recovery.
            pool.groupId().ifPresent(id -> trailers.put(ClusterClient.GROUP_ID, id.toString()));
        }
        call.close(status(denial), trailers);
        return new ServerCall.Listener<>() {};
    }

    private Status status(Denial denial) {
        return switch (denial) {
            case Denial.Unauthenticated(Problem problem) ->
                    (problem.kind() == Problem.Kind.UNAUTHORIZED
                                    ? Status.UNAUTHENTICATED
                                    : Status.UNAVAILABLE)
                            .withDescription(problem.message());
            case Denial.Forbidden(String message, var _) ->
                    Status.PERMISSION_DENIED.withDescription(message);
        };
    }

    private static <Q, A> ServerCall.Listener<Q> close(ServerCall<Q, A> call, Status status) {
        call.close(status, new Metadata());
        return new ServerCall.Listener<>() {};
    }

    private static <Q, A> ServerCall<Q, A> mapped(
            ServerCall<Q, A> call, UnaryOperator<Object> redaction) {
        return new SimpleForwardingServerCall<>(call) {
            @Override
            @SuppressWarnings("unchecked") // redaction preserves the type
            public void sendMessage(A message) {
                super.sendMessage((A) redaction.apply(message));
            }
        };
    }

    private Object visible(Object message, Requester requester, ServiceRequestContext context) {
        if (message instanceof PoolStatus status) {
            return visibleStatus(status, requester, context);
        }
        if (requester.visibility() != PageVisibility.NAMES) {
            return redactor.redact(message);
        }
        return Viewers.of(context).seesAll()
                ? message
                : new GrpcRedactor(pool, redactor.names(), true).redact(message);
    }

    private PoolStatus visibleStatus(
            PoolStatus status, Requester requester, ServiceRequestContext context) {
        WorkerPseudonyms names = redactor.names().except(Callers.guestWorkers(context));
        PublicAddress address = requesters.options().publicAddress();
        PageVisibility level = requester.visibility();
        PoolStatus.Builder visible =
                switch (level) {
                    case NAMES ->
                            AddressRedactor.redact(status, Viewers.of(context)).toBuilder()
                                    .addAllGateways(
                                            address == null ? List.of() : pool.coordinators());
                    case POOL -> names.redact(status).toBuilder();
                    case NOTHING ->
                            PoolStatus.newBuilder()
                                    .setCoordinatorId(status.getCoordinatorId())
                                    .setLeaderId(status.getLeaderId())
                                    .setSoftware(status.getSoftware())
                                    .setUnixMillis(status.getUnixMillis())
                                    .addAllWorkers(names.ownWorkers(status));
                };
        if (level == PageVisibility.NOTHING && requester.directPlaintext()) {
            // A publisher has no credentials either, and waits until its model is served.
            visible.addAllModels(names.redact(status).getModelsList());
        }
        return visible.setAnonymized(level != PageVisibility.NAMES)
                .setPublicAddress(address == null ? "" : address.endpoint())
                .build();
    }
}
