package coop.sahkar.deploy.cli;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;

/**
 * Loopback ports that refuse connections. Each is held by a bound socket that does not listen, so
 * no other test or process can take it until this is closed.
 */
final class ClosedPorts implements AutoCloseable {
    private static final String HOST = "127.0.0.1";

    private final List<Socket> sockets = new ArrayList<>();

    /** Reserves another port. */
    int port() {
        Socket socket = new Socket();
        sockets.add(socket);
        try {
            socket.bind(new InetSocketAddress(InetAddress.ofLiteral(HOST), 0));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return socket.getLocalPort();
    }

    /** Reserves another port and returns it as {@code host:port}. */
    String address() {
        return HOST + ":" + port();
    }

    @Override
    public void close() throws IOException {
        for (Socket socket : sockets) {
            socket.close();
        }
    }
}
