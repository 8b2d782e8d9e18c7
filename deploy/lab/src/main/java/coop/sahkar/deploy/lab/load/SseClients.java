package coop.sahkar.deploy.lab.load;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/**
 * Many SSE clients of the chat completions API, each with its own connection. One thread serves
 * them all, so that thousands add little overhead. Each checks that it receives every token once
 * and in order, and records the token latency from the head.
 */
final class SseClients implements AutoCloseable {
    private static final int SLOW_RECEIVE_BYTES = 8 * 1024;
    private static final int BUFFER_BYTES = 64 * 1024;
    private static final int MAX_LINE_BYTES = 16 * 1024;
    private static final int MAX_REPORTED_FAILURES = 8;

    private final InetSocketAddress gateway;
    private final int tokens;
    private final Selector selector;
    private final List<Connection> connections = new ArrayList<>();
    private final List<String> failures = new ArrayList<>();
    private final AtomicInteger started = new AtomicInteger();
    private final AtomicInteger completed = new AtomicInteger();
    private final AtomicInteger failed = new AtomicInteger();
    private final Thread thread = Thread.ofPlatform().daemon().name("readers").unstarted(this::run);
    private final ByteBuffer buffer = ByteBuffer.allocateDirect(BUFFER_BYTES);
    private long[] delayNanos = new long[0];
    private int delays;

    /**
     * Creates the clients.
     *
     * @param tokens the length of each completion
     */
    SseClients(InetSocketAddress gateway, int tokens) throws IOException {
        this.gateway = gateway;
        this.tokens = tokens;
        this.selector = Selector.open();
    }

    /** Connects clients that read as fast as possible; call only once. */
    void startReading(int count) throws IOException {
        delayNanos = new long[count * tokens];
        for (int i = 0; i < count; i++) {
            connect(PacedHead.PACED, false);
        }
        thread.start();
    }

    /** Connects clients that request a maximal stream and never read it; call only once. */
    void startStalled(int count) throws IOException {
        for (int i = 0; i < count; i++) {
            connect(PacedHead.FLOOD, true);
        }
    }

    private void connect(String prompt, boolean stalled) throws IOException {
        SocketChannel channel = SocketChannel.open();
        if (stalled) {
            channel.setOption(StandardSocketOptions.SO_RCVBUF, SLOW_RECEIVE_BYTES);
        }
        Connection connection = new Connection(channel);
        connections.add(connection);
        channel.connect(gateway);
        ByteBuffer request = ByteBuffer.wrap(request(prompt));
        while (request.hasRemaining()) {
            channel.write(request);
        }
        if (!stalled) {
            channel.configureBlocking(false);
            channel.register(selector, SelectionKey.OP_READ, connection);
        }
    }

    private byte[] request(String prompt) {
        String body =
                """
                {"model":"%s","messages":[{"role":"user","content":"%s"}],"stream":true,"max_tokens":%d}\
                """
                        .formatted(
                                OneHeadPool.MODEL,
                                prompt,
                                prompt.equals(PacedHead.PACED) ? tokens : Short.MAX_VALUE);
        return """
        POST /v1/chat/completions HTTP/1.1\r
        Host: %s:%d\r
        Content-Type: application/json\r
        Content-Length: %d\r
        \r
        %s\
        """
                .formatted(gateway.getHostString(), gateway.getPort(), body.length(), body)
                .getBytes(StandardCharsets.UTF_8);
    }

    /** The number of clients that have received their first token, plus those that failed. */
    int startedOrFailed() {
        return started.get() + failed.get();
    }

    /** The number of clients that have finished or failed. */
    int completedOrFailed() {
        return completed.get() + failed.get();
    }

    /** The number of clients that received every token exactly once. */
    int completed() {
        return completed.get();
    }

    /** The first few failure messages. */
    List<String> failures() {
        synchronized (failures) {
            return List.copyOf(failures);
        }
    }

    /** The latency of each token from the head to its client, sorted ascending. */
    long[] delayNanos() {
        synchronized (failures) {
            long[] sorted = Arrays.copyOf(delayNanos, delays);
            Arrays.sort(sorted);
            return sorted;
        }
    }

    private void run() {
        try {
            while (selector.isOpen()) {
                selector.select(key -> {
                    if (key.attachment() instanceof Connection connection) {
                        connection.onReadable();
                    }
                });
            }
        } catch (IOException | java.nio.channels.ClosedSelectorException e) {
            recordFailure("the clients stopped: " + e);
        }
    }

    private void recordFailure(String reason) {
        synchronized (failures) {
            if (failures.size() < MAX_REPORTED_FAILURES) {
                failures.add(reason);
            }
        }
    }

    /** One client's connection and parser state. */
    private final class Connection {
        private final SocketChannel channel;
        private byte[] line = new byte[512];
        private int length;
        private int nextIndex;
        private boolean closed;

        Connection(SocketChannel channel) {
            this.channel = channel;
        }

        void onReadable() {
            try {
                int count = channel.read(buffer.clear());
                long now = System.nanoTime();
                if (count < 0) {
                    fail("the stream ended after %d tokens".formatted(nextIndex));
                    return;
                }
                buffer.flip();
                while (buffer.hasRemaining() && !closed) {
                    onByte(buffer.get(), now);
                }
            } catch (IOException e) {
                fail(String.valueOf(e.getMessage()));
            }
        }

        private void onByte(byte octet, long now) {
            if (octet != '\n') {
                if (length == MAX_LINE_BYTES) {
                    fail("a line is too long");
                    return;
                }
                if (length == line.length) {
                    line = Arrays.copyOf(line, 2 * length);
                }
                line[length++] = octet;
                return;
            }
            String text = new String(line, 0, length, StandardCharsets.UTF_8).strip();
            length = 0;
            if (text.startsWith("data: ")) {
                onData(text, now);
            } else if (text.startsWith("HTTP/1.1") && !text.contains(" 200")) {
                fail(text);
            }
        }

        private void onData(String text, long now) {
            if (text.equals("data: [DONE]")) {
                finish();
                return;
            }
            String token = parseContent(text);
            if (text.contains("\"error\"")) {
                fail(text);
            } else if (token != null && !token.isEmpty()) {
                onToken(token, now);
            }
        }

        private static @Nullable String parseContent(String text) {
            String prefix = "\"content\":\"";
            int from = text.indexOf(prefix);
            return from < 0
                    ? null
                    : text.substring(
                            from + prefix.length(), text.indexOf('"', from + prefix.length()));
        }

        private void onToken(String token, long now) {
            int colon = token.indexOf(':');
            int index = Integer.parseInt(token, 0, colon, 10);
            if (index != nextIndex) {
                fail("received token %d but expected %d".formatted(index, nextIndex));
                return;
            }
            nextIndex++;
            if (index == 0) {
                started.incrementAndGet();
                return;
            }
            // The first token is excluded: its latency includes routing, call setup and headers.
            long sent = Long.parseLong(token, colon + 1, token.length() - 1, 10);
            synchronized (failures) {
                delayNanos[delays++] = now - sent;
            }
        }

        private void finish() {
            if (nextIndex != tokens) {
                fail("received %d of %d tokens".formatted(nextIndex, tokens));
                return;
            }
            completed.incrementAndGet();
            close();
        }

        private void fail(String reason) {
            failed.incrementAndGet();
            recordFailure(reason);
            close();
        }

        private void close() {
            closed = true;
            try {
                channel.close();
            } catch (IOException e) {
                recordFailure("a connection could not be closed: " + e.getMessage());
            }
        }
    }

    /** Closes all connections. */
    @Override
    public void close() throws IOException {
        selector.close();
        for (Connection connection : connections) {
            connection.channel.close();
        }
    }
}
