package coop.sahkar.donor;

import java.io.EOFException;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Learns of input from a Wayland compositor through the protocol {@code ext-idle-notify-v1}, which
 * KDE, Sway and Hyprland have. It receives no keys or positions, only "idle" and "resumed".
 */
final class WaylandIdle {
    private static final Logger LOG = LoggerFactory.getLogger(WaylandIdle.class);

    /** The compositor reports idleness after this long without input. */
    static final int IDLE_MILLIS = 5_000;

    private static final String SEAT = "wl_seat";
    private static final String NOTIFIER = "ext_idle_notifier_v1";
    private static final int HEADER_BYTES = 8;
    private static final int MAX_REQUEST_BYTES = 64;

    // Object ids, which a client must use in ascending order.
    private static final int DISPLAY_ID = 1;
    private static final int REGISTRY_ID = 2;
    private static final int SEAT_ID = 3;
    private static final int NOTIFIER_ID = 4;
    private static final int NOTIFICATION_ID = 5;

    private final Map<String, Integer> globals = new HashMap<>();
    private volatile boolean subscribed;
    private volatile boolean ended;
    private volatile @Nullable Long idleSinceNanos;

    private WaylandIdle() {}

    /** Connects in the background, and listens for as long as the compositor runs. */
    static WaylandIdle connect(Path socket) {
        WaylandIdle idle = new WaylandIdle();
        Thread.ofPlatform().daemon().name("wayland-idle").start(() -> idle.listen(socket));
        return idle;
    }

    /** The time since the last input; empty if the compositor does not tell. */
    Optional<Duration> read() {
        Long since = idleSinceNanos;
        return subscribed && !ended
                ? Optional.of(
                        since == null ? Duration.ZERO : Duration.ofNanos(System.nanoTime() - since))
                : Optional.empty();
    }

    boolean hasEnded() {
        return ended;
    }

    private void listen(Path socket) {
        try (SocketChannel channel = SocketChannel.open(UnixDomainSocketAddress.of(socket))) {
            send(channel, DISPLAY_ID, 1, request().putInt(REGISTRY_ID)); // get_registry
            while (true) {
                ByteBuffer header = receive(channel, HEADER_BYTES);
                int object = header.getInt();
                int sizeAndOpcode = header.getInt();
                int opcode = sizeAndOpcode & 0xffff;
                ByteBuffer body = receive(channel, (sizeAndOpcode >>> 16) - HEADER_BYTES);
                if (object == REGISTRY_ID && opcode == 0 && !subscribed) {
                    onGlobal(channel, body);
                } else if (object == NOTIFICATION_ID) {
                    idleSinceNanos =
                            opcode == 0
                                    ? System.nanoTime() - TimeUnit.MILLISECONDS.toNanos(IDLE_MILLIS)
                                    : null;
                }
            }
        } catch (IOException | RuntimeException e) {
            LOG.debug("The connection to the compositor at {} has ended: {}", socket, e.toString());
        } finally {
            ended = true;
        }
    }

    private void onGlobal(SocketChannel channel, ByteBuffer event) throws IOException {
        int name = event.getInt();
        byte[] text = new byte[Math.min(event.getInt() - 1, event.remaining())]; // without its NUL
        event.get(text);
        String type = new String(text, StandardCharsets.US_ASCII);
        if (type.equals(SEAT) || type.equals(NOTIFIER)) {
            globals.putIfAbsent(type, name);
        }
        if (globals.size() == 2) {
            bind(channel, SEAT, SEAT_ID);
            bind(channel, NOTIFIER, NOTIFIER_ID);
            // get_idle_notification
            send(
                    channel,
                    NOTIFIER_ID,
                    1,
                    request().putInt(NOTIFICATION_ID).putInt(IDLE_MILLIS).putInt(SEAT_ID));
            subscribed = true;
        }
    }

    private void bind(SocketChannel channel, String type, int id) throws IOException {
        byte[] padded =
                Arrays.copyOf(
                        type.getBytes(StandardCharsets.US_ASCII), (type.length() / 4 + 1) * 4);
        send(
                channel,
                REGISTRY_ID,
                0,
                request()
                        .putInt(globals.getOrDefault(type, 0))
                        .putInt(type.length() + 1)
                        .put(padded)
                        .putInt(1)
                        .putInt(id));
    }

    private static ByteBuffer request() {
        return ByteBuffer.allocate(MAX_REQUEST_BYTES)
                .order(ByteOrder.nativeOrder())
                .position(HEADER_BYTES);
    }

    private static void send(SocketChannel channel, int object, int opcode, ByteBuffer request)
            throws IOException {
        channel.write(
                request.putInt(0, object)
                        .putInt(Integer.BYTES, (request.position() << 16) | opcode)
                        .flip());
    }

    private static ByteBuffer receive(SocketChannel channel, int bytes) throws IOException {
        ByteBuffer buffer = ByteBuffer.allocate(bytes).order(ByteOrder.nativeOrder());
        while (buffer.hasRemaining()) {
            if (channel.read(buffer) < 0) {
                throw new EOFException("the compositor has closed the connection");
            }
        }
        return buffer.flip();
    }
}
