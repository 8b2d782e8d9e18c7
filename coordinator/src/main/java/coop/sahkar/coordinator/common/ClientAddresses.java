package coop.sahkar.coordinator.common;

import com.linecorp.armeria.server.ServiceRequestContext;
import io.netty.channel.Channel;
import io.netty.util.AttributeKey;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.Optional;

/** The address of a request's caller, also through a TCP tunnel or another coordinator. */
public final class ClientAddresses {
    /** Set on each connection from a tunnel: its caller, who is never on this machine. */
    public static final AttributeKey<InetSocketAddress> TUNNEL_SOURCE =
            AttributeKey.valueOf(ClientAddresses.class, "TUNNEL_SOURCE");

    /** Set on a request that another coordinator forwarded: the address of its caller there. */
    public static final AttributeKey<InetAddress> FORWARDED =
            AttributeKey.valueOf(ClientAddresses.class, "FORWARDED");

    private ClientAddresses() {}

    /** Returns the caller at the tunnel's far end; empty if the request came another way. */
    public static Optional<InetSocketAddress> tunnelSource(ServiceRequestContext context) {
        Channel channel = context.log().partial().channel();
        return channel != null && channel.hasAttr(TUNNEL_SOURCE)
                ? Optional.ofNullable(channel.attr(TUNNEL_SOURCE).get())
                : Optional.empty();
    }

    /** A tunnel passes a caller's own {@code X-Forwarded-For} on, so that does not count there. */
    public static InetAddress of(ServiceRequestContext context) {
        return Optional.ofNullable(context.attr(FORWARDED))
                .or(() -> tunnelSource(context).map(InetSocketAddress::getAddress))
                .orElseGet(context::clientAddress);
    }
}
