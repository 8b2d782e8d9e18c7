package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.HttpStatus;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.ServiceRequestContext;
import java.io.IOException;
import java.io.InputStream;
import java.util.Locale;
import java.util.zip.GZIPInputStream;
import org.jspecify.annotations.Nullable;

/** Takes a JSON body, whole, and answers on a thread that may wait. */
abstract class JsonService implements HttpService {
    @Override
    public final HttpResponse serve(ServiceRequestContext context, HttpRequest request) {
        if (!isJson(request.contentType())) {
            return refused(context, 415, "Send the request as content-type: application/json.");
        }
        return HttpResponse.of(
                request.aggregate()
                        .thenApplyAsync(
                                whole -> {
                                    context.clearRequestTimeout();
                                    return unpacked(context, whole);
                                },
                                context.blockingTaskExecutor()));
    }

    private static HttpResponse refused(ServiceRequestContext context, int status, String why) {
        return ApiDialect.of(context.path()).plain(status, why, null);
    }

    /** Some clients compress what they send. */
    private HttpResponse unpacked(ServiceRequestContext context, AggregatedHttpRequest whole) {
        String encoding = whole.headers().get(HttpHeaderNames.CONTENT_ENCODING, "identity");
        switch (encoding.strip().toLowerCase(Locale.ROOT)) {
            case "identity", "" -> {
                return answer(context, whole);
            }
            case "gzip", "x-gzip" -> {}
            default -> {
                return refused(context, 415, "Send the body as it is, or with gzip.");
            }
        }
        try (InputStream packed = new GZIPInputStream(whole.content().toInputStream())) {
            byte[] body = packed.readNBytes(GatewayLimits.MAX_REQUEST_BYTES + 1);
            return body.length > GatewayLimits.MAX_REQUEST_BYTES
                    ? HttpErrorHandler.page(HttpStatus.REQUEST_ENTITY_TOO_LARGE, context.path())
                    : answer(
                            context,
                            AggregatedHttpRequest.of(whole.headers(), HttpData.wrap(body)));
        } catch (IOException broken) {
            return refused(context, 400, "The body is not what content-encoding says, gzip.");
        }
    }

    /** Answers a request whose body has come; no time limit is set any more. */
    abstract HttpResponse answer(ServiceRequestContext context, AggregatedHttpRequest whole);

    /** Whether a body of this type is read. */
    boolean isJson(@Nullable MediaType type) {
        return type == null || type.subtype().equals("json") || type.subtype().endsWith("+json");
    }
}
