package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.RequestHeaders;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.base.net.ContainerBridges;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.gateway.core.TrustedProxies;
import coop.sahkar.coordinator.gateway.http.Callers;
import io.netty.util.NetUtil;
import java.net.InetAddress;
import java.util.Locale;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Tells programs on this machine from callers that only connect from a loopback address: those
 * behind a reverse proxy or a tunnel, and other sites' pages in a local browser.
 */
final class LocalRequests {
    private static final Pattern LOOPBACK_HOST =
            Pattern.compile("(?i)(https?://)?(localhost|127\\.0\\.0\\.1|\\[::1])(:\\d+)?");

    private LocalRequests() {}

    /** Only a proxy binds another loopback address than the usual ones. */
    static boolean isLocal(InetAddress peer, RequestHeaders headers, TrustedProxies proxies) {
        return isLoopback(peer)
                && LOOPBACK_HOST.matcher(String.valueOf(headers.authority())).matches()
                && isDirect(peer, headers, proxies);
    }

    /** Docker Desktop forwards a container's connection over loopback, and Linux over a bridge. */
    static boolean isLocalContainer(
            InetAddress peer, RequestHeaders headers, TrustedProxies proxies) {
        String host =
                String.valueOf(headers.authority())
                        .replaceFirst(":\\d+$", "")
                        .toLowerCase(Locale.ROOT);
        return ContainerBridges.HOST_NAMES.contains(host)
                && (isLoopback(peer) || ContainerBridges.contain(peer))
                && isDirect(peer, headers, proxies);
    }

    private static boolean isLoopback(InetAddress peer) {
        return peer.equals(NetUtil.LOCALHOST4) || peer.equals(NetUtil.LOCALHOST6);
    }

    private static boolean isDirect(
            InetAddress peer, RequestHeaders headers, TrustedProxies proxies) {
        String origin = headers.get(HttpHeaderNames.ORIGIN, "");
        boolean fromOtherSite =
                origin.equals("null")
                        || (origin.startsWith("http") && !LOOPBACK_HOST.matcher(origin).matches());
        return !proxies.contains(peer)
                && !fromOtherSite
                && Stream.of(
                                "forwarded",
                                "via",
                                "x-forwarded-for",
                                "x-forwarded-host",
                                "x-forwarded-proto",
                                "x-real-ip")
                        .noneMatch(headers::contains);
    }

    /**
     * Gives a local client of Ollama's API the key of a home pool's owner, if the owner allows it.
     * Ollama's CLI cannot send a key, and other clients send a placeholder.
     */
    static void addOllamaKey(ServiceRequestContext context, GatewayOptions options) {
        HttpRequest request = context.request();
        GatewayOptions.Home home = options.home();
        InetAddress peer = context.remoteAddress().getAddress();
        if (home != null
                && !context.sessionProtocol().isTls()
                && context.path().startsWith("/api/")
                && Callers.key(request.headers()).isEmpty()
                && (isLocal(peer, request.headers(), options.trustedProxies())
                        || isLocalContainer(peer, request.headers(), options.trustedProxies()))) {
            home.ollamaKey()
                    .ifPresent(key ->
                            context.updateRequest(
                                    request.withHeaders(
                                            request.headers().toBuilder()
                                                    .set(
                                                            HttpHeaderNames.AUTHORIZATION,
                                                            "Bearer " + key))));
        }
    }
}
