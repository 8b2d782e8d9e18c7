package coop.sahkar.coordinator.gateway.forward;

import com.google.protobuf.UnsafeByteOperations;
import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpHeaders;
import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpObject;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.QueryParams;
import com.linecorp.armeria.common.RequestHeaders;
import com.linecorp.armeria.common.ResponseHeaders;
import com.linecorp.armeria.server.ServiceConfig;
import com.linecorp.armeria.server.ServiceRequestContext;
import com.linecorp.armeria.server.ServiceRequestContextWrapper;
import com.linecorp.armeria.server.grpc.GrpcService;
import coop.sahkar.coordinator.control.status.CoordinatorPeers;
import coop.sahkar.coordinator.gateway.access.AccessTable;
import coop.sahkar.coordinator.gateway.access.Location;
import coop.sahkar.coordinator.gateway.http.HttpErrorHandler;
import coop.sahkar.proto.v1.CoordinatorPass;
import coop.sahkar.proto.v1.DescribePeerRequest;
import coop.sahkar.proto.v1.ForwardFrame;
import coop.sahkar.proto.v1.ForwardRequest;
import coop.sahkar.proto.v1.ForwardingGrpc;
import coop.sahkar.proto.v1.PeerDescription;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.net.UnknownHostException;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Subscriber;
import org.reactivestreams.Subscription;

/**
 * Serves the requests that other coordinators forward. Each passes through the gateway's
 * interceptors like any other, with its {@linkplain ForwardedCallers original caller}.
 */
final class ForwardingService extends ForwardingGrpc.ForwardingImplBase {
    private final CoordinatorPeers peers;

    ForwardingService(CoordinatorPeers peers) {
        this.peers = peers;
    }

    @Override
    public void describe(DescribePeerRequest request, StreamObserver<PeerDescription> out) {
        if (admit(request.getPass(), out)) {
            out.onNext(peers.self());
            out.onCompleted();
        }
    }

    /** Without TLS, the pass is the only proof that the sender is a coordinator. */
    private boolean admit(CoordinatorPass pass, StreamObserver<?> out) {
        boolean valid = peers.passes().isValid(pass);
        if (!valid) {
            out.onError(
                    Status.PERMISSION_DENIED
                            .withDescription("Only coordinators of this pool forward requests.")
                            .asException());
        }
        return valid;
    }

    @Override
    public void forward(ForwardRequest request, StreamObserver<ForwardFrame> out) {
        if (!admit(request.getPass(), out)) {
            return;
        }
        ServiceRequestContext carrier = ServiceRequestContext.current();
        RequestHeaders headers;
        try {
            headers = RequestHeaders.of(HeadersAdapter.fromWire(request.getHeaders()));
            ForwardedCallers.attach(carrier, request.getCaller());
        } catch (UnknownHostException | IllegalArgumentException | IllegalStateException _) {
            out.onError(
                    Status.INVALID_ARGUMENT
                            .withDescription("the request is malformed")
                            .asException());
            return;
        }
        ServiceConfig route = findRoute(carrier, request.getRoute(), headers).orElse(null);
        if (route == null) {
            out.onError(
                    Status.UNIMPLEMENTED
                            .withDescription("this operation is not forwarded")
                            .asException());
            return;
        }
        ServiceRequestContext context =
                new RoutedContext(carrier, route, request.getPathParametersMap());
        Relay relay = new Relay(context, (ServerCallStreamObserver<ForwardFrame>) out);
        RequestReplay.serve(
                        route.service(),
                        context,
                        AggregatedHttpRequest.of(
                                headers, HttpData.wrap(request.getBody().toByteArray())))
                .subscribe(relay, context.eventLoop());
    }

    /** The gRPC server selects its method by the path, so there the path must be the pattern. */
    private static Optional<ServiceConfig> findRoute(
            ServiceRequestContext carrier, String pattern, RequestHeaders headers) {
        return AccessTable.find(pattern, headers.method())
                .filter(row -> row.location() != Location.LOCAL)
                .flatMap(_ ->
                        carrier.config().server().serviceConfigs().stream()
                                .filter(config -> config.route().patternString().equals(pattern))
                                .findFirst())
                .filter(config ->
                        config.service().as(GrpcService.class) == null
                                || pattern.equals(headers.path()));
    }

    /**
     * The context of the {@code Forward} call, with the route of the request inside it. Attributes,
     * cancellation and the request itself are shared with that call.
     */
    private static final class RoutedContext extends ServiceRequestContextWrapper {
        private final ServiceConfig route;
        private final Map<String, String> pathParams;

        RoutedContext(
                ServiceRequestContext carrier,
                ServiceConfig route,
                Map<String, String> pathParams) {
            super(carrier);
            this.route = route;
            this.pathParams = pathParams;
        }

        @Override
        public ServiceConfig config() {
            return route;
        }

        @Override
        public HttpMethod method() {
            return request().method();
        }

        @Override
        public String mappedPath() {
            return path();
        }

        @Override
        public Map<String, String> pathParams() {
            return pathParams;
        }

        @Override
        public QueryParams queryParams() {
            return QueryParams.fromQueryString(query());
        }
    }

    /**
     * Sends a response's parts as fast as the other coordinator reads. Confined to the event loop.
     */
    private final class Relay implements Subscriber<HttpObject> {
        private final ServiceRequestContext context;
        private final ServerCallStreamObserver<ForwardFrame> out;
        private @Nullable Subscription subscription;
        private boolean requested;
        private boolean started;

        Relay(ServiceRequestContext context, ServerCallStreamObserver<ForwardFrame> out) {
            this.context = context;
            this.out = out;
            Runnable wake = () -> context.eventLoop().execute(this::requestIfReady);
            out.setOnReadyHandler(wake);
            out.setOnCancelHandler(wake);
        }

        @Override
        public void onSubscribe(Subscription parts) {
            subscription = parts;
            requested = false;
            requestIfReady();
        }

        private void requestIfReady() {
            if (subscription == null) {
                return;
            }
            if (out.isCancelled()) {
                subscription.cancel();
            } else if (!requested && out.isReady()) {
                requested = true;
                subscription.request(1);
            }
        }

        @Override
        public void onNext(HttpObject part) {
            ForwardFrame.Builder frame = ForwardFrame.newBuilder();
            if (part instanceof HttpData data) {
                frame.setData(UnsafeByteOperations.unsafeWrap(data.array()));
            } else if (part instanceof ResponseHeaders headers) {
                HttpHeaders all =
                        headers.toBuilder().set(context.additionalResponseHeaders()).build();
                frame.setHeaders(HeadersAdapter.toWire(all))
                        .setAppliedIndex(peers.self().getAppliedIndex());
            } else {
                frame.setHeaders(HeadersAdapter.toWire((HttpHeaders) part));
            }
            out.onNext(frame.build());
            started = true;
            requested = false;
            requestIfReady();
        }

        @Override
        public void onError(Throwable failure) {
            HttpResponse error =
                    started || out.isCancelled()
                            ? null
                            : new HttpErrorHandler().onServiceException(context, failure);
            started = true;
            if (error == null) {
                out.onError(Status.ABORTED.withDescription("the response broke off").asException());
            } else {
                error.subscribe(this, context.eventLoop());
            }
        }

        @Override
        public void onComplete() {
            out.onCompleted();
        }
    }
}
