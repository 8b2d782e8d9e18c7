package coop.sahkar.client;

import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;

/** A loopback port that refuses connections. It stays bound, so no other test can listen on it. */
public final class ClosedPort implements Closeable {
    private final Socket socket = new Socket();

    public ClosedPort() throws IOException {
        socket.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
    }

    public String address() {
        return "127.0.0.1:" + socket.getLocalPort();
    }

    public String url() {
        return "http://" + address();
    }

    @Override
    public void close() throws IOException {
        socket.close();
    }
}
