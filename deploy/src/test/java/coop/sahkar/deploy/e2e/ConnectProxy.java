package coop.sahkar.deploy.e2e;

import java.io.IOException;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.Base64;

/**
 * An HTTP proxy that only tunnels. Its arguments are its port, and the {@code user:password} that
 * it demands.
 */
public final class ConnectProxy {
    private ConnectProxy() {}

    public static void main(String[] arguments) throws IOException {
        String credentials =
                Base64.getEncoder().encodeToString(arguments[1].getBytes(StandardCharsets.UTF_8));
        try (ServerSocket server = new ServerSocket(Integer.parseInt(arguments[0]))) {
            System.out.println("listening");
            while (true) {
                Socket client = server.accept();
                Thread.startVirtualThread(() -> tunnel(client, credentials));
            }
        }
    }

    private static void tunnel(Socket client, String credentials) {
        try (client) {
            StringBuilder head = new StringBuilder();
            for (int next;
                    !head.toString().endsWith("\r\n\r\n")
                            && (next = client.getInputStream().read()) >= 0; ) {
                head.append((char) next);
            }
            if (!head.toString().contains("Basic " + credentials)) {
                reply(
                        client,
                        "407 Proxy Authentication Required\r\nProxy-Authenticate: Basic\r\nContent-Length: 0");
                return;
            }
            URI target = URI.create("//" + head.toString().split(" ", 3)[1]);
            try (Socket server = new Socket(target.getHost(), target.getPort())) {
                reply(client, "200 OK");
                Thread.startVirtualThread(() -> copy(client, server));
                copy(server, client);
            }
        } catch (IOException e) {
            System.out.println(e);
        }
    }

    private static void reply(Socket client, String text) throws IOException {
        client.getOutputStream()
                .write(("HTTP/1.1 " + text + "\r\n\r\n").getBytes(StandardCharsets.US_ASCII));
    }

    private static void copy(Socket from, Socket to) {
        try (to) {
            from.getInputStream().transferTo(to.getOutputStream());
        } catch (IOException e) {
            System.out.println(e);
        }
    }
}
