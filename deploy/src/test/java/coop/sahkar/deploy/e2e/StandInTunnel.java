package coop.sahkar.deploy.e2e;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;

/**
 * A reverse TCP tunnel, as tunnel services offer it: the home dials out, and each caller's bytes
 * follow a PROXY header.
 */
final class StandInTunnel {
    private static final int CONTROL_PORT = 7000;
    private static final int IDLE_CONNECTIONS = 8;

    private StandInTunnel() {}

    /** Takes {@code server PUBLIC_PORT}, or {@code client SERVER_HOST LOCAL_PORT}. */
    public static void main(String[] args) throws Exception {
        if (args[0].equals("server")) {
            serve(Integer.parseInt(args[1]));
        } else {
            dial(args[1], Integer.parseInt(args[2]));
        }
    }

    private static void serve(int port) throws Exception {
        try (ServerSocket callers = new ServerSocket(port);
                ServerSocket homes = new ServerSocket(CONTROL_PORT)) {
            System.out.println("listening");
            while (true) {
                Socket caller = callers.accept();
                Socket home = homes.accept();
                String header =
                        "PROXY TCP4 %s %s %d %d\r\n"
                                .formatted(
                                        caller.getInetAddress().getHostAddress(),
                                        caller.getLocalAddress().getHostAddress(),
                                        caller.getPort(),
                                        port);
                home.getOutputStream().write(header.getBytes(StandardCharsets.US_ASCII));
                join(caller, home);
            }
        }
    }

    private static void dial(String server, int localPort) throws Exception {
        BlockingQueue<Socket> idle = new ArrayBlockingQueue<>(IDLE_CONNECTIONS);
        while (true) {
            while (idle.remainingCapacity() > 0) {
                idle.add(new Socket(server, CONTROL_PORT));
            }
            Socket remote = idle.remove();
            int first = remote.getInputStream().read();
            Socket local = new Socket(InetAddress.getLoopbackAddress(), localPort);
            local.getOutputStream().write(first);
            join(remote, local);
        }
    }

    private static void join(Socket one, Socket other) throws IOException {
        one.setTcpNoDelay(true);
        other.setTcpNoDelay(true);
        Thread.ofVirtual().start(() -> copy(one, other));
        Thread.ofVirtual().start(() -> copy(other, one));
    }

    private static void copy(Socket from, Socket to) {
        try (from;
                to) {
            from.getInputStream().transferTo(to.getOutputStream());
        } catch (IOException _) {
            // Either end has closed.
        }
    }
}
