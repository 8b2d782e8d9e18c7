package coop.sahkar.base.net;

import com.google.common.net.HostAndPort;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;

/** Checks whether a server could listen on an address. */
public final class PortProbe {
    private static final int CONNECT_MILLIS = 1_000;

    private PortProbe() {}

    /**
     * Binds the address and releases it. The socket never listens, because a process forked
     * meanwhile would briefly keep a listening port taken.
     *
     * @throws IOException if the port is taken or the address is not this machine's
     */
    public static void check(InetSocketAddress address) throws IOException {
        try (Socket probe = new Socket()) {
            probe.setReuseAddress(true); // connections in TIME_WAIT do not block a server
            probe.bind(address);
        }
    }

    /** True if a server at this {@code host:port} accepts a connection within a second. */
    public static boolean accepts(String endpoint) {
        try (Socket socket = new Socket()) {
            HostAndPort parsed = HostAndPort.fromString(endpoint);
            socket.connect(
                    new InetSocketAddress(
                            parsed.getHost(), parsed.getPortOrDefault(PublicAddress.HTTPS_PORT)),
                    CONNECT_MILLIS);
            return true;
        } catch (IOException | IllegalArgumentException _) {
            return false;
        }
    }
}
