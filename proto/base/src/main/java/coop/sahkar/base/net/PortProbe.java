package coop.sahkar.base.net;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;

/** Checks whether a server could listen on an address. */
public final class PortProbe {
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
}
