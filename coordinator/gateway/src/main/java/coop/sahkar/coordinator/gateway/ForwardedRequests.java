package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ClientAddressSource;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.ProxiedAddresses;
import com.linecorp.armeria.server.ServerBuilder;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.common.ClientAddresses;
import coop.sahkar.coordinator.gateway.core.TrustedProxies;
import coop.sahkar.coordinator.gateway.http.ApiDialect;
import io.netty.util.AttributeKey;
import io.netty.util.NetUtil;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes {@link ServiceRequestContext#clientAddress()} the address that a trusted proxy forwarded.
 *
 * <p>Each proxy appends its peer's address to {@code X-Forwarded-For}, so the rightmost entry that
 * is not a trusted proxy is the caller, and anything left of it is the caller's own claim. No other
 * header is read: nginx and Caddy pass on a caller's {@code Forwarded} and {@code X-Real-IP}
 * unchanged.
 */
final class ForwardedRequests {
    private static final Logger LOG = LoggerFactory.getLogger(ForwardedRequests.class);

    private static final AttributeKey<Boolean> FORWARDED =
            AttributeKey.valueOf(ForwardedRequests.class, "FORWARDED");

    private final TrustedProxies proxies;
    private final AtomicBoolean warned = new AtomicBoolean();

    private ForwardedRequests(TrustedProxies proxies) {
        this.proxies = proxies;
    }

    /** Call this after adding the decorators that use the client address, so that it runs first. */
    static void configure(ServerBuilder builder, TrustedProxies proxies) {
        ForwardedRequests requests = new ForwardedRequests(proxies);
        builder.clientAddressSources(ClientAddressSource.ofHeader(HttpHeaderNames.X_FORWARDED_FOR))
                .clientAddressTrustedProxyFilter(proxies::contains)
                .clientAddressMapper(requests::rightmostUntrusted)
                .decorator(requests::serve);
    }

    private InetSocketAddress rightmostUntrusted(ProxiedAddresses entries) {
        return entries.destinationAddresses().reversed().stream()
                .filter(entry -> !proxies.contains(entry.getAddress()))
                .findFirst()
                .orElse(entries.sourceAddress());
    }

    private HttpResponse serve(
            HttpService delegate, ServiceRequestContext context, HttpRequest request)
            throws Exception {
        List<String> headers = request.headers().getAll(HttpHeaderNames.X_FORWARDED_FOR);
        if (headers.isEmpty() || ClientAddresses.tunnelSource(context).isPresent()) {
            return delegate.serve(context, request);
        }
        InetAddress peer = context.remoteAddress().getAddress();
        if (!proxies.contains(peer)) {
            warnOnce(peer);
        } else if (lastVerifiedHop(peer, headers).equals(context.clientAddress())) {
            context.setAttr(FORWARDED, true);
        } else {
            return ApiDialect.of(context.path())
                    .httpError(
                            400,
                            "The reverse proxy did not forward the caller's IP address; its operator must set X-Forwarded-For to that address.",
                            null);
        }
        return delegate.serve(context, request);
    }

    /**
     * Walks the entries from the right, and stops at a malformed one such as "unknown". Armeria
     * skips those, and could then reach an entry that the caller wrote.
     */
    private InetAddress lastVerifiedHop(InetAddress peer, List<String> headers) {
        InetAddress hop = peer;
        for (String entry : List.of(String.join(",", headers).split(",", -1)).reversed()) {
            InetAddress previous = proxies.contains(hop) ? parseEntry(entry.strip()) : null;
            if (previous == null) {
                break;
            }
            hop = previous;
        }
        return hop;
    }

    /** Parses an IP address with an optional port; null if the entry is something else. */
    private static @Nullable InetAddress parseEntry(String entry) {
        String host = entry.replaceFirst("^([\\d.]+|\\[[^\\]]*]):\\d+$", "$1");
        return NetUtil.createInetAddressFromIpAddressString(host);
    }

    /** Only for nearby peers, so that a stranger cannot prompt the operator to trust them. */
    private void warnOnce(InetAddress peer) {
        if ((peer.isLoopbackAddress() || peer.isSiteLocalAddress())
                && warned.compareAndSet(false, true)) {
            String address = NetUtil.toAddressString(peer);
            LOG.warn(
                    "ignoring X-Forwarded-For from {}; if that is your reverse proxy, restart with --trusted-proxy {}, or its callers without a key share one rate limit",
                    address,
                    address);
        }
    }

    /** Whether a trusted proxy forwarded the request. */
    static boolean isForwarded(ServiceRequestContext context) {
        return context.hasAttr(FORWARDED);
    }
}
