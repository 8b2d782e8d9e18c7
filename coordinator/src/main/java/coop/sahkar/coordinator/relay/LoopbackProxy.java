package coop.sahkar.coordinator.relay;

import coop.sahkar.coordinator.relay.RelayManager.ConnectResult;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A loopback port that forwards to a relayed worker, so that the gateway can call it like any other
 * head. Open from its first use until the worker detaches from the relay.
 */
final class LoopbackProxy implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(LoopbackProxy.class);
    private static final int BACKLOG = 16;

    private final String workerId;
    private final RelayManager relay;
    private final ServerSocket listener;

    private LoopbackProxy(String workerId, RelayManager relay, ServerSocket listener) {
        this.workerId = workerId;
        this.relay = relay;
        this.listener = listener;
    }

    static LoopbackProxy open(String workerId, RelayManager relay) throws IOException {
        ServerSocket listener = new ServerSocket(0, BACKLOG, InetAddress.getLoopbackAddress());
        LoopbackProxy proxy = new LoopbackProxy(workerId, relay, listener);
        Thread.ofVirtual().name("relay-proxy-" + workerId).start(proxy::acceptLoop);
        return proxy;
    }

    InetSocketAddress address() {
        return new InetSocketAddress(listener.getInetAddress(), listener.getLocalPort());
    }

    private void acceptLoop() {
        try {
            while (true) {
                connect(listener.accept());
            }
        } catch (IOException e) {
            LOG.debug("the loopback proxy for worker {} is closed", workerId);
        }
    }

    private void connect(Socket socket) throws IOException {
        socket.setTcpNoDelay(true);
        SocketEnd end = new SocketEnd(socket);
        switch (relay.connect(workerId, RelayBudget.Kind.REQUESTS, end)) {
            case ConnectResult.Connected() -> end.start();
            case ConnectResult.Refused(var problem) -> {
                LOG.info("cannot reach worker {}: {}", workerId, problem.message());
                socket.close();
            }
        }
    }

    @Override
    public void close() {
        try {
            listener.close();
        } catch (IOException e) {
            LOG.debug("failed to close the loopback proxy for worker {}", workerId, e);
        }
    }
}
