package coop.sahkar.coordinator.gateway.forward;

import com.google.protobuf.UnsafeByteOperations;
import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpHeaders;
import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpObject;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.HttpResponseWriter;
import com.linecorp.armeria.common.RequestHeaders;
import com.linecorp.armeria.common.RequestHeadersBuilder;
import com.linecorp.armeria.common.ResponseHeaders;
import com.linecorp.armeria.common.grpc.GrpcSerializationFormats;
import com.linecorp.armeria.common.stream.ClosedStreamException;
import com.linecorp.armeria.server.ServiceRequestContext;
import com.linecorp.armeria.server.grpc.GrpcService;
import coop.sahkar.coordinator.control.status.CoordinatorPeers;
import coop.sahkar.coordinator.control.status.CoordinatorPeers.Peer;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.http.ApiDialect;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.RequestIds;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.ForwardFrame;
import coop.sahkar.proto.v1.ForwardRequest;
import coop.sahkar.proto.v1.ForwardedCaller;
import coop.sahkar.proto.v1.ForwardingGrpc;
import io.grpc.CallOptions;
import io.grpc.Status;
import io.grpc.StatusException;
import io.grpc.stub.BlockingClientCall;
import io.grpc.stub.ClientCalls;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Sends one request to another coordinator, and relays its response with backpressure. */
final class ForwardedCall {
    /**
     * How long the other coordinator may be silent, or the caller may not read. It exceeds {@link
     * GatewayLimits#BUFFERED_HEADERS_MILLIS}, after which every response sends keep-alives.
     */
    private static final int IDLE_TIMEOUT_MILLIS = 60_000;

    /** The first coordinator has acted on these, and the second must not do so again. */
    private static final List<String> CONSUMED_HEADERS =
            List.of("x-forwarded-for", "origin", "expect", "grpc-timeout");

    private static final Logger LOG = LoggerFactory.getLogger(ForwardedCall.class);

    private final CoordinatorPeers peers;
    private final ServiceRequestContext context;
    private final Time time;
    private final HttpMethod method;
    private final ForwardRequest request;

    enum Outcome {
        /** The caller got the response, or the start of it. */
        RESPONDED,
        NOT_RUN,
        /** No response came, but the request may have run. */
        UNKNOWN
    }

    ForwardedCall(
            CoordinatorPeers peers,
            ServiceRequestContext context,
            AggregatedHttpRequest request,
            Time time) {
        this(peers, context, context.config().route().patternString(), request, time);
    }

    private ForwardedCall(
            CoordinatorPeers peers,
            ServiceRequestContext context,
            String route,
            AggregatedHttpRequest original,
            Time time) {
        this.peers = peers;
        this.context = context;
        this.time = time;
        this.method = original.method();
        ForwardedCaller caller = ForwardedCallers.describe(context);
        RequestHeadersBuilder headers = original.headers().toBuilder();
        headers.set(RequestIds.HEADER, RequestIds.of(context));
        CONSUMED_HEADERS.forEach(headers::remove);
        Callers.replaceKey(
                headers, caller.getHostKey() ? "" : Callers.key(context.request().headers()));
        this.request =
                ForwardRequest.newBuilder()
                        .setCaller(caller)
                        .setRoute(route)
                        .putAllPathParameters(context.pathParams())
                        .setHeaders(HeadersAdapter.toWire(headers.build()))
                        .setBody(UnsafeByteOperations.unsafeWrap(original.content().array()))
                        .build();
        context.clearRequestTimeout();
    }

    /** Creates {@code GET path} with the credentials of the context's request. */
    static ForwardedCall get(
            CoordinatorPeers peers, ServiceRequestContext context, String path, Time time) {
        RequestHeaders headers =
                context.request().headers().toBuilder()
                        .method(HttpMethod.GET)
                        .path(path)
                        .removeAndThen(HttpHeaderNames.CONTENT_ENCODING)
                        .build();
        return new ForwardedCall(peers, context, path, AggregatedHttpRequest.of(headers), time);
    }

    boolean isRead() {
        return method == HttpMethod.GET || method == HttpMethod.HEAD;
    }

    /** Whether the caller has gone, or the gateway is stopping. */
    boolean isCancelled() {
        return context.log().isComplete() || Thread.currentThread().isInterrupted();
    }

    /** Returns the body of a successful response. Blocks. */
    Optional<byte[]> fetch(Peer peer) {
        CompletableFuture<HttpResponse> response = new CompletableFuture<>();
        CompletableFuture<Optional<byte[]>> body =
                response.thenCompose(HttpResponse::aggregate)
                        .thenApply(whole ->
                                Optional.of(whole.content().array())
                                        .filter(_ -> whole.status().isSuccess()))
                        .exceptionally(_ -> Optional.empty());
        return send(peer, response::complete) == Outcome.RESPONDED ? body.join() : Optional.empty();
    }

    /** Passes the response to {@code respond} once it starts, and blocks until it has ended. */
    Outcome send(Peer peer, Consumer<HttpResponse> respond) {
        BlockingClientCall<ForwardRequest, ForwardFrame> call =
                ClientCalls.blockingV2ServerStreamingCall(
                        peer.channel(),
                        ForwardingGrpc.getForwardMethod(),
                        CallOptions.DEFAULT.withMaxInboundMessageSize(
                                GatewayLimits.MAX_GRPC_MESSAGE_BYTES),
                        request.toBuilder().setPass(peers.passes().current()).build());
        var _ =
                context.log()
                        .whenComplete()
                        .thenRun(() -> call.cancel("the caller has gone", null));
        long timeout = time.stretch(IDLE_TIMEOUT_MILLIS);
        HttpResponseWriter response = HttpResponse.streaming();
        Outcome outcome = Outcome.UNKNOWN;
        try {
            ForwardFrame frame;
            while ((frame = call.read(timeout, TimeUnit.MILLISECONDS)) != null) {
                if (outcome != Outcome.RESPONDED) {
                    if (!isRead()) {
                        peers.catchUp(
                                frame.getAppliedIndex()); // so that the caller reads its write
                    }
                    outcome = Outcome.RESPONDED;
                    respond.accept(response);
                }
                if (!response.tryWrite(toPart(frame))) {
                    break;
                }
                if (frame.hasData()) {
                    response.whenConsumed().get(timeout, TimeUnit.MILLISECONDS);
                }
            }
            response.close();
        } catch (StatusException | TimeoutException | ExecutionException e) {
            LOG.debug("forwarding {} to {} failed", request.getRoute(), peer.id(), e);
            if (Status.fromThrowable(e).getCode() == Status.Code.UNIMPLEMENTED) {
                outcome = Outcome.NOT_RUN;
            }
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        } finally {
            call.cancel("the response has ended", null);
            if (response.isOpen()) {
                response.close(ClosedStreamException.get());
            }
        }
        return outcome;
    }

    /** The headers of a gRPC error are also its trailers, and must end the stream. */
    private static HttpObject toPart(ForwardFrame frame) {
        if (frame.hasData()) {
            return HttpData.wrap(frame.getData().toByteArray());
        }
        HttpHeaders headers = HeadersAdapter.fromWire(frame.getHeaders());
        return headers.contains(HttpHeaderNames.STATUS)
                ? ResponseHeaders.builder()
                        .add(headers)
                        .endOfStream(headers.contains("grpc-status"))
                        .build()
                : headers;
    }

    /** Returns a temporary error in the caller's protocol. The message must be plain ASCII. */
    HttpResponse error(Problem problem) {
        if (context.config().service().as(GrpcService.class) == null) {
            return ApiDialect.of(context.path()).errorResponse(problem);
        }
        return HttpResponse.of(
                ResponseHeaders.builder(200)
                        .contentType(GrpcSerializationFormats.PROTO.mediaType())
                        .setInt("grpc-status", Status.Code.UNAVAILABLE.value())
                        .set("grpc-message", problem.message())
                        .endOfStream(true)
                        .build());
    }
}
