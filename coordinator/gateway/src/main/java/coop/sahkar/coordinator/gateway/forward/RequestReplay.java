package coop.sahkar.coordinator.gateway.forward;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.ContentTooLargeException;
import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;

/** Passes a request that has been read already to a service, as if it were just arriving. */
final class RequestReplay {
    private RequestReplay() {}

    /** Enforces the size limit that the service sets, which the server can no longer do. */
    static HttpResponse serve(
            HttpService service, ServiceRequestContext context, AggregatedHttpRequest whole) {
        return onEventLoop(
                context,
                () -> {
                    HttpRequest request =
                            whole.toHttpRequest()
                                    .peekData(body -> {
                                        if (context.maxRequestLength() > 0
                                                && body.length() > context.maxRequestLength()) {
                                            throw ContentTooLargeException.get();
                                        }
                                    });
                    context.setMaxRequestLength(GatewayLimits.MAX_REQUEST_BYTES);
                    context.updateRequest(request);
                    return service.serve(context, request);
                });
    }

    static HttpResponse onEventLoop(ServiceRequestContext context, Callable<HttpResponse> service) {
        CompletableFuture<HttpResponse> response = new CompletableFuture<>();
        context.eventLoop()
                .execute(() -> {
                    try {
                        response.complete(service.call());
                    } catch (Exception e) {
                        response.completeExceptionally(e);
                    }
                });
        return HttpResponse.of(response);
    }
}
