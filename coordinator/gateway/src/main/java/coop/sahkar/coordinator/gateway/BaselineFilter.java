package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.HttpStatus;
import com.linecorp.armeria.common.ResponseHeaders;
import com.linecorp.armeria.common.grpc.GrpcSerializationFormats;
import com.linecorp.armeria.server.DecoratingHttpServiceFunction;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.ServiceRequestContext;
import com.linecorp.armeria.server.grpc.GrpcService;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.gateway.http.ApiDialect;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.CaKeyGrpc;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.ForwardingGrpc;
import coop.sahkar.proto.v1.IdentityGrpc;
import coop.sahkar.proto.v1.PublicCertificateGrpc;
import io.grpc.Status;
import java.util.Optional;
import java.util.Set;

/**
 * Refuses requests with a retryable error while the pool is {@linkplain GatewayPool#belowBaseline
 * below the baseline}. Only health checks, metrics, changes of membership and the certificates that
 * those need pass. A forwarded request is checked again when it runs.
 */
record BaselineFilter(GatewayPool pool) implements DecoratingHttpServiceFunction {
    private static final int RETRY_MILLIS = 1_000;

    /** The first segments of the paths that are served at any level. */
    private static final Set<String> EXEMPT =
            Set.of(
                    "health",
                    "metrics",
                    ClusterGrpc.SERVICE_NAME,
                    IdentityGrpc.SERVICE_NAME,
                    CaKeyGrpc.SERVICE_NAME,
                    PublicCertificateGrpc.SERVICE_NAME,
                    ForwardingGrpc.SERVICE_NAME);

    @Override
    public HttpResponse serve(
            HttpService delegate, ServiceRequestContext context, HttpRequest request)
            throws Exception {
        Optional<String> reason = pool.belowBaseline();
        if (reason.isEmpty() || isExempt(context.config().route().patternString())) {
            return delegate.serve(context, request);
        }
        String message = "This coordinator is not ready, because " + reason.get() + ".";
        if (context.config().service().as(GrpcService.class) == null) {
            return ApiDialect.of(context.path())
                    .errorResponse(new Problem(Problem.Kind.NOT_LEADER, message, "", RETRY_MILLIS));
        }
        return HttpResponse.of(
                ResponseHeaders.builder(HttpStatus.OK)
                        .contentType(GrpcSerializationFormats.PROTO.mediaType())
                        .addInt("grpc-status", Status.Code.UNAVAILABLE.value())
                        .add("grpc-message", message)
                        .endOfStream(true)
                        .build());
    }

    private static boolean isExempt(String pattern) {
        return EXEMPT.contains(pattern.split("/", 3)[1]);
    }
}
