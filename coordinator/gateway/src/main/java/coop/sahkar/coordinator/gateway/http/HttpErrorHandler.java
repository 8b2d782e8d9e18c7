package coop.sahkar.coordinator.gateway.http;

import com.linecorp.armeria.common.AggregatedHttpResponse;
import com.linecorp.armeria.common.ContentTooLargeException;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.HttpStatus;
import com.linecorp.armeria.common.RequestHeaders;
import com.linecorp.armeria.common.stream.ClosedStreamException;
import com.linecorp.armeria.server.HttpResponseException;
import com.linecorp.armeria.server.HttpStatusException;
import com.linecorp.armeria.server.RequestTimeoutException;
import com.linecorp.armeria.server.ServerErrorHandler;
import com.linecorp.armeria.server.ServiceConfig;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import io.grpc.Status;
import java.util.concurrent.CompletionException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Renders the HTTP server's own errors in the format of the API that the path belongs to. */
public final class HttpErrorHandler implements ServerErrorHandler {
    public static final String NOT_FOUND_MESSAGE =
            "There is nothing at this path; GET / lists what there is.";

    private static final Logger LOG = LoggerFactory.getLogger(HttpErrorHandler.class);

    @Override
    public @Nullable HttpResponse onServiceException(
            ServiceRequestContext context, Throwable thrown) {
        Throwable cause =
                thrown instanceof CompletionException && thrown.getCause() != null
                        ? thrown.getCause()
                        : thrown;
        if (cause instanceof HttpStatusException || cause instanceof HttpResponseException) {
            return null;
        }
        if (cause instanceof InvalidRequestException refused) {
            return ApiDialect.of(context.path()).errorResponse(refused.problem());
        }
        if (cause instanceof ContentTooLargeException) {
            return response(HttpStatus.REQUEST_ENTITY_TOO_LARGE, context.path());
        }
        if (cause instanceof RequestTimeoutException) {
            return response(HttpStatus.REQUEST_TIMEOUT, context.path());
        }
        if (cause instanceof ClosedStreamException
                || Status.fromThrowable(cause).getCode() == Status.Code.CANCELLED) {
            LOG.debug("the caller of {} has disconnected", context.path(), cause);
        } else {
            LOG.error("request {} to {} failed", RequestIds.of(context), context.path(), cause);
        }
        return response(HttpStatus.INTERNAL_SERVER_ERROR, context.path());
    }

    @Override
    public AggregatedHttpResponse renderStatus(
            @Nullable ServiceRequestContext context,
            ServiceConfig config,
            @Nullable RequestHeaders headers,
            HttpStatus status,
            @Nullable String description,
            @Nullable Throwable cause) {
        return response(status, headers == null ? "/" : headers.path()).aggregate().join();
    }

    /** Returns the response for an HTTP-level error. */
    static HttpResponse response(HttpStatus status, String path) {
        return ApiDialect.of(path).httpError(status.code(), message(status), null);
    }

    private static String message(HttpStatus status) {
        return switch (status.code()) {
            case 404 -> NOT_FOUND_MESSAGE;
            case 408 -> "The request took too long to arrive; send it again.";
            case 413 ->
                    "The request is too large: a chat may have %d bytes, another request to a model %d, and any other %d."
                            .formatted(
                                    GatewayLimits.MAX_REQUEST_BYTES,
                                    GatewayLimits.MAX_TEXT_REQUEST_BYTES,
                                    GatewayLimits.MAX_ADMIN_REQUEST_BYTES);
            case 500 -> "The gateway failed; see its log for details. Try again.";
            default -> "The request was refused: " + status.reasonPhrase() + ".";
        };
    }
}
