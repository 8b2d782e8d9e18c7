package coop.sahkar.coordinator.gateway.http;

import com.google.protobuf.ByteString;
import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.AggregationOptions;
import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.HttpStatus;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.common.util.TimeoutMode;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.core.RequestBody;
import java.io.IOException;
import java.io.InputStream;
import java.util.Locale;
import java.util.zip.GZIPInputStream;
import org.jspecify.annotations.Nullable;

/**
 * Base class for JSON endpoints: reads the whole body, then handles it on a thread that may block.
 */
public abstract class JsonService implements HttpService {
    /** While a long string is parsed, it exists as bytes, as characters and as a string. */
    private static final int PARSING_COPIES = 5;

    private static final int INFLATE_CHUNK_BYTES = 64 * 1024;

    @Override
    public final HttpResponse serve(ServiceRequestContext context, HttpRequest request) {
        if (!acceptsContentType(request.contentType())) {
            return httpError(context, 415, "Send the request as content-type: application/json.");
        }
        context.setMaxRequestLength(
                Math.min(context.maxRequestLength(), maxBodyBytes())); // a route may allow less
        // A cached result would keep the body in memory until the response ends.
        AggregationOptions options = AggregationOptions.builder().cacheResult(false).build();
        return HttpResponse.of(
                RequestMemory.of(context)
                        .meter(request.peekData(data -> extendTimeout(context, data)))
                        .aggregate(options)
                        .thenApplyAsync(
                                aggregated -> {
                                    context.clearRequestTimeout();
                                    return decodeAndHandle(context, aggregated);
                                },
                                context.blockingTaskExecutor()));
    }

    /** Photos take longer to upload from a home than the timeout for text allows. */
    private static void extendTimeout(ServiceRequestContext context, HttpData data) {
        context.setRequestTimeoutMillis(
                TimeoutMode.EXTEND, data.length() / GatewayLimits.MIN_BODY_BYTES_PER_MILLI);
    }

    /** The largest body, after decompression. */
    protected int maxBodyBytes() {
        return acceptsImages()
                ? GatewayLimits.MAX_REQUEST_BYTES
                : GatewayLimits.MAX_TEXT_REQUEST_BYTES;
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
            byte[] body = inflate(context, gzip);
            return body.length > context.maxRequestLength()
                    ? HttpErrorHandler.response(HttpStatus.REQUEST_ENTITY_TOO_LARGE, context.path())
                    : restrictAndHandle(
                            context,
                            AggregatedHttpRequest.of(aggregated.headers(), HttpData.wrap(body)));
        } catch (IOException malformed) {
            return httpError(
                    context, 400, "content-encoding is gzip, but the body is not valid gzip.");
        }
    }

    /** Stops soon after the size limit. */
    private byte[] inflate(ServiceRequestContext context, InputStream gzip) throws IOException {
        ByteString body = ByteString.EMPTY;
        while (body.size() <= context.maxRequestLength()) {
            byte[] chunk = gzip.readNBytes(INFLATE_CHUNK_BYTES);
            if (chunk.length == 0) {
                break;
            }
            RequestMemory.of(context).reserveBody(chunk.length);
            body = body.concat(ByteString.copyFrom(chunk));
        }
        return body.toByteArray();
    }

    private HttpResponse restrictAndHandle(
            ServiceRequestContext context, AggregatedHttpRequest request) {
        try {
            RefusedBodies.admit(context, request.content().length());
        } catch (InvalidRequestException limited) {
            return ApiDialect.of(context.path()).errorResponse(limited.problem());
        }
        return RequestMemory.of(context)
                .withWorkingMemory(
                        (long) PARSING_COPIES * request.content().length(),
                        () -> parseAndHandle(context, request));
    }

    private HttpResponse parseAndHandle(
            ServiceRequestContext context, AggregatedHttpRequest request) {
        if (usesWorkers()) {
            try {
                applyToCaller(context, parseOrEmpty(request));
            } catch (InvalidRequestException invalid) {
                return ApiDialect.of(context.path()).errorResponse(invalid.problem());
            }
        }
        return handle(context, request);
    }

    private static void applyToCaller(ServiceRequestContext context, JsonFields fields) {
        ServedByReader.applyToJson(context, fields);
        Callers.setOptions(
                context,
                CacheOptionsReader.read(fields),
                fields.text("service_tier", "").equals("flex"));
    }

    private static JsonFields parseOrEmpty(AggregatedHttpRequest request) {
        try {
            return RequestBody.parse(request.content().array());
        } catch (InvalidRequestException _) {
            // The endpoint uses the same parser, and reports the error.
            return new JsonFields(Json.object());
        }
    }

    /** Whether the endpoint takes chats, whose images need a higher size limit. */
    protected boolean acceptsImages() {
        return false;
    }

    /**
     * Whether {@code served_by}, the service tier and the cache options apply. True by default, so
     * that no new endpoint ignores them.
     */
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
