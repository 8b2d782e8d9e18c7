package coop.sahkar.coordinator.gateway.http;

import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.ServiceRequestContext;
import com.linecorp.armeria.server.SimpleDecoratingHttpService;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import io.netty.util.AttributeKey;
import java.util.UUID;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Assigns an id to every request: the caller's {@code x-request-id} if it is well-formed, otherwise
 * a random one. Every response carries it, including errors.
 */
public final class RequestIds extends SimpleDecoratingHttpService {
    public static final String HEADER = "x-request-id";

    /** The header that Anthropic's SDKs read. */
    private static final String ANTHROPIC_HEADER = "request-id";

    private static final AttributeKey<String> ID = AttributeKey.valueOf(RequestIds.class, "ID");
    private static final Pattern VALID_ID =
            Pattern.compile("[A-Za-z0-9._-]{1," + GatewayLimits.MAX_REQUEST_ID_CHARS + "}");

    public RequestIds(HttpService delegate) {
        super(delegate);
    }

    @Override
    public HttpResponse serve(ServiceRequestContext context, HttpRequest request) throws Exception {
        String given = request.headers().get(HEADER);
        String id = given != null && VALID_ID.matcher(given).matches() ? given : generate();
        context.setAttr(ID, id);
        context.mutateAdditionalResponseHeaders(headers -> headers.set(HEADER, id));
        if (ApiDialect.of(context.path()) == ApiDialect.ANTHROPIC) {
            context.mutateAdditionalResponseHeaders(headers -> headers.set(ANTHROPIC_HEADER, id));
        }
        return unwrap().serve(context, request);
    }

    /** Returns a request's id. */
    public static String of(ServiceRequestContext context) {
        @Nullable String id = context.attr(ID);
        return id == null ? generate() : id;
    }

    /** Generates a random request id. */
    public static String generate() {
        return "req-" + UUID.randomUUID();
    }
}
