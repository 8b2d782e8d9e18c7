package coop.sahkar.base.net;

import coop.sahkar.proto.time.Time;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import java.util.List;

/**
 * Finds a path MTU black hole: a line that carries small packets and silently drops large ones. A
 * coordinator's TLS port redirects plain HTTP, and repeats the path in its reply; without TLS, it
 * pads the reply. So a long path needs a full packet in each direction.
 */
public final class LargePacketProbe {
    public static final int LARGE_PATH_CHARS = 1_500;
    private static final int MAX_REPLY_BYTES = 8_192;

    /**
     * A large exchange gets this long, and a small one a third of it, so that a slow line is not
     * blamed.
     */
    private static final int LARGE_TIMEOUT_MILLIS = 3_000;

    private static final int ROUNDS = 2;

    private enum Outcome {
        REPLIED,
        STALLED,
        FAILED
    }

    private LargePacketProbe() {}

    /**
     * True if large exchanges with {@code host:port} stall repeatedly while small ones pass.
     * Blocks.
     */
    public static boolean dropsLargePackets(String endpoint, Time time) {
        int timeoutMillis = Math.toIntExact(time.stretch(LARGE_TIMEOUT_MILLIS));
        for (int round = 0; round < ROUNDS; round++) {
            if (exchange(endpoint, LARGE_PATH_CHARS, timeoutMillis) != Outcome.STALLED
                    || exchange(endpoint, 0, timeoutMillis / 3) != Outcome.REPLIED) {
                return false;
            }
        }
        return true;
    }

    private static Outcome exchange(String endpoint, int pathChars, int timeoutMillis) {
        List<InetAddress> addresses = AddressScope.resolve(endpoint);
        if (addresses.isEmpty()) {
            return Outcome.FAILED;
        }
        try (Socket socket = new Socket()) {
            socket.connect(
                    new InetSocketAddress(
                            addresses.getFirst(),
                            Integer.parseInt(endpoint.substring(endpoint.lastIndexOf(':') + 1))),
                    timeoutMillis);
            socket.setSoTimeout(timeoutMillis);
            return request(socket, pathChars);
        } catch (IOException | IllegalArgumentException _) {
            return Outcome.FAILED;
        }
    }

    private static Outcome request(Socket socket, int pathChars) throws IOException {
        String request =
                "GET /health/live?%s HTTP/1.1\r\nHost: sahkar\r\nConnection: close\r\n\r\n"
                        .formatted("x".repeat(pathChars));
        socket.getOutputStream().write(request.getBytes(StandardCharsets.US_ASCII));
        InputStream in = new BufferedInputStream(socket.getInputStream());
        try {
            // Reads to the end of the headers, which hold the path or the padding.
            int lineEnds = 0;
            for (int count = 0; count < MAX_REPLY_BYTES && lineEnds < 4; count++) {
                int next = in.read();
                if (next < 0) {
                    return Outcome.FAILED;
                }
                lineEnds = next == '\r' || next == '\n' ? lineEnds + 1 : 0;
            }
            return Outcome.REPLIED;
        } catch (SocketTimeoutException _) {
            return Outcome.STALLED;
        }
    }
}
