package coop.sahkar.coordinator.gateway.http;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.HttpStatus;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import java.io.IOException;
import java.io.InputStream;
import java.util.Locale;
import java.util.zip.GZIPInputStream;
import org.jspecify.annotations.Nullable;

/**
 * Base class for JSON endpoints: reads the whole body, then handles it on a thread that may block.
 */
public abstract class JsonService implements HttpService {
    @Override
    public final HttpResponse serve(ServiceRequestContext context, HttpRequest request) {
        if (!acceptsContentType(request.contentType())) {
            return httpError(context, 415, "Send the request as content-type: application/json.");
        }
        return HttpResponse.of(
                request.aggregate()
                        .thenApplyAsync(
                                aggregated -> {
                                    context.clearRequestTimeout();
                                    return decodeAndHandle(context, aggregated);
                                },
                                context.blockingTaskExecutor()));
    }

    private static HttpResponse httpError(
            ServiceRequestContext context, int status, String message) {
        return ApiDialect.of(context.path()).httpError(status, message, null);
    }

    /** Some clients compress the request body. */
    private HttpResponse decodeAndHandle(
            ServiceRequestContext context, AggregatedHttpRequest aggregated) {
        String encoding = aggregated.headers().get(HttpHeaderNames.CONTENT_ENCODING, "identity");
        switch (encoding.strip().toLowerCase(Locale.ROOT)) {
            case "identity", "" -> {
                return restrictAndHandle(context, aggregated);
            }
            case "gzip", "x-gzip" -> {}
            default -> {
                return httpError(context, 415, "Send the body uncompressed or with gzip.");
            }
        }
        try (InputStream gzip = new GZIPInputStream(aggregated.content().toInputStream())) {
            byte[] body = gzip.readNBytes(GatewayLimits.MAX_REQUEST_BYTES + 1);
            return body.length > GatewayLimits.MAX_REQUEST_BYTES
                    ? HttpErrorHandler.response(HttpStatus.REQUEST_ENTITY_TOO_LARGE, context.path())
                    : restrictAndHandle(
                            context,
                            AggregatedHttpRequest.of(aggregated.headers(), HttpData.wrap(body)));
        } catch (IOException malformed) {
            return httpError(
                    context, 400, "content-encoding is gzip, but the body is not valid gzip.");
        }
    }

    private HttpResponse restrictAndHandle(
            ServiceRequestContext context, AggregatedHttpRequest request) {
        if (usesWorkers()) {
            try {
                ServedByReader.applyToJson(context, request.content().array());
            } catch (InvalidRequestException invalid) {
                return ApiDialect.of(context.path()).errorResponse(invalid.problem());
            }
        }
        return handle(context, request);
    }

    /** Whether {@code served_by} applies. True by default, so that no new endpoint ignores it. */
    protected boolean usesWorkers() {
        return true;
    }

    /** Handles a fully received request. The request timeout has been cleared. */
    public abstract HttpResponse handle(
            ServiceRequestContext context, AggregatedHttpRequest aggregated);

    public boolean acceptsContentType(@Nullable MediaType type) {
        return type == null || type.subtype().equals("json") || type.subtype().endsWith("+json");
    }
}
