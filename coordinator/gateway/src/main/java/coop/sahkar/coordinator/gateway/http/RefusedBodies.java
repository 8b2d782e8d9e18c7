package coop.sahkar.coordinator.gateway.http;

import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.AttemptLimiter;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.proto.time.Time;
import io.netty.util.AttributeKey;
import java.time.Duration;
import java.util.Objects;

/**
 * Limits the parsing that an account can cause with requests that are then refused, and which
 * therefore count against no rate limit. Each coordinator counts for itself. Thread-safe.
 */
public final class RefusedBodies {

    private static final AttributeKey<RefusedBodies> KEY =
            AttributeKey.valueOf(RefusedBodies.class, "KEY");

    private final AttemptLimiter bytes;

    public RefusedBodies(Time time) {
        bytes =
                new AttemptLimiter(
                        GatewayLimits.MAX_REFUSED_BYTES_PER_MINUTE,
                        Duration.ofMinutes(1),
                        "large requests were refused in the last minute",
                        time::monotonicMillis);
    }

    /** Makes the counts available to each request. */
    public HttpResponse serve(HttpService inner, ServiceRequestContext context, HttpRequest request)
            throws Exception {
        context.setAttr(KEY, this);
        return inner.serve(context, request);
    }

    /**
     * Call before a body is parsed. It counts if its response has a status of 4xx.
     *
     * @throws InvalidRequestException if the caller's refused bodies have reached the limit
     */
    static void admit(ServiceRequestContext context, int length) {
        boolean exempt =
                Callers.find(context).filter(one -> one.isOperator() || one.local()).isPresent();
        if (exempt || length <= GatewayLimits.SMALL_BODY_BYTES) {
            return;
        }
        AttemptLimiter bytes = Objects.requireNonNull(context.attr(KEY)).bytes;
        String account = Callers.accountOrAddress(context);
        try {
            bytes.check(account);
        } catch (AttemptLimiter.LimitedException limited) {
            throw new InvalidRequestException(limited.problem());
        }
        var _ =
                context.log()
                        .whenComplete()
                        .thenAccept(log -> {
                            if (log.responseStatus().isClientError()) {
                                bytes.add(account, length);
                            }
                        });
    }
}
