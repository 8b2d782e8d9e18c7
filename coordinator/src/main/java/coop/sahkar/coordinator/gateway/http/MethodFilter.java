package coop.sahkar.coordinator.gateway.http;

import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.ServiceRequestContext;
import com.linecorp.armeria.server.SimpleDecoratingHttpService;

/** Responds with 405 and an {@code Allow} header to any method other than the path's own. */
public final class MethodFilter extends SimpleDecoratingHttpService {
    private final HttpMethod allowed;

    public MethodFilter(HttpMethod allowed, HttpService delegate) {
        super(delegate);
        this.allowed = allowed;
    }

    @Override
    public HttpResponse serve(ServiceRequestContext context, HttpRequest request) throws Exception {
        HttpMethod method = request.method();
        boolean isHead = method == HttpMethod.HEAD && allowed == HttpMethod.GET;
        if (method == allowed || isHead) {
            return unwrap().serve(context, request);
        }
        return ApiDialect.of(context.path())
                .httpError(405, "This path takes %s, not %s.".formatted(allowed, method), null)
                .mapHeaders(headers ->
                        headers.withMutations(h -> h.set(HttpHeaderNames.ALLOW, allowed.name())));
    }
}
