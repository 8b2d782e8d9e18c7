package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.RequestHeaders;
import coop.sahkar.coordinator.gateway.core.TrustedProxies;
import io.netty.util.NetUtil;
import java.net.InetAddress;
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
        String origin = headers.get(HttpHeaderNames.ORIGIN, "");
        boolean fromOtherSite =
                origin.equals("null")
                        || (origin.startsWith("http") && !LOOPBACK_HOST.matcher(origin).matches());
        return (peer.equals(NetUtil.LOCALHOST4) || peer.equals(NetUtil.LOCALHOST6))
                && !proxies.contains(peer)
                && LOOPBACK_HOST.matcher(String.valueOf(headers.authority())).matches()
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
}
