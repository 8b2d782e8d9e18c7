package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.base.net.AddressScope;
import coop.sahkar.coordinator.common.ClientAddresses;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.governance.reply.PoolReplies.Reachability;
import coop.sahkar.proto.time.Time;
import io.netty.channel.Channel;
import io.netty.util.AttributeKey;
import java.net.InetAddress;
import java.util.OptionalLong;

/**
 * Remembers when a connection last came from the internet, which a pool cannot test from within its
 * own network. Later requests on it do not count: it may outlive the router's forwarding rule.
 */
final class InternetContact {
    private static final AttributeKey<Boolean> SEEN =
            AttributeKey.valueOf(InternetContact.class, "SEEN");

    private final Time time;
    private final boolean hasTunnel;
    private volatile OptionalLong lastMillis = OptionalLong.empty();

    InternetContact(Time time, boolean hasTunnel) {
        this.time = time;
        this.hasTunnel = hasTunnel;
    }

    HttpResponse serve(HttpService delegate, ServiceRequestContext context, HttpRequest request)
            throws Exception {
        Channel channel = context.log().partial().channel();
        if (channel != null && !channel.hasAttr(SEEN) && isFromInternet(context)) {
            channel.attr(SEEN).set(true);
            lastMillis = OptionalLong.of(time.unixMillis()); // which advances while a PC sleeps
        }
        return delegate.serve(context, request);
    }

    private static boolean isFromInternet(ServiceRequestContext context) {
        InetAddress caller = ClientAddresses.of(context);
        return ClientAddresses.tunnelSource(context).isPresent()
                || (AddressScope.of(caller) == AddressScope.INTERNET
                        && !caller.equals(context.localAddress().getAddress()));
    }

    HttpResponse describe() {
        return Json.reply(
                new Reachability(
                        hasTunnel,
                        lastMillis.stream()
                                .mapToObj(last -> Math.max(0, time.unixMillis() - last) / 1_000)
                                .findFirst()));
    }
}
