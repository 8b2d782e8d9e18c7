package coop.sahkar.deploy.server.network;

import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.DelayQueue;
import java.util.concurrent.Delayed;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;

/** A TCP proxy that can add latency in both directions. */
public final class LatencyProxy implements AutoCloseable {
    private static final int READ_BYTES = 64 * 1024;
    private static final int MAX_CHUNKS = 1024;

    private final ServerSocket server;
    private final InetSocketAddress target;
    private final Set<Socket> sockets = ConcurrentHashMap.newKeySet();
    private final LongAdder forwarded = new LongAdder();
    private volatile long delayNanos;

    private LatencyProxy(ServerSocket server, InetSocketAddress target) {
        this.server = server;
        this.target = target;
    }

    /** Starts proxying from the target's port number on the given host, initially without delay. */
    public static LatencyProxy open(String bindHost, InetSocketAddress target) throws IOException {
        ServerSocket server =
                new ServerSocket(target.getPort(), 50, InetAddress.getByName(bindHost));
        LatencyProxy proxy = new LatencyProxy(server, target);
        Thread.ofVirtual().name("latency-proxy").start(proxy::accept);
        return proxy;
    }

    /** Sets the one-way delay for bytes received after this call. */
    public void setDelayMillis(long millis) {
        delayNanos = TimeUnit.MILLISECONDS.toNanos(millis);
    }

    /** The bytes forwarded so far, in both directions. */
    public long bytes() {
        return forwarded.sum();
    }

    private void accept() {
        while (!server.isClosed()) {
            try {
                Socket in = server.accept();
                sockets.add(in);
                Socket out = new Socket();
                sockets.add(out);
                connect(in, out);
            } catch (IOException e) {
                // the loop condition detects a closed server
            }
        }
    }

    private void connect(Socket in, Socket out) throws IOException {
        try {
            out.connect(target);
            in.setTcpNoDelay(true);
            out.setTcpNoDelay(true);
        } catch (IOException e) {
            in.close();
            out.close();
            throw e;
        }
        new Direction(in, out).start();
        new Direction(out, in).start();
    }

    @Override
    public void close() {
        closeQuietly(server);
        sockets.forEach(LatencyProxy::closeQuietly);
    }

    private static void closeQuietly(Closeable socket) {
        try {
            socket.close();
        } catch (IOException e) {
            // already closed
        }
    }

    /** Bytes in flight; empty at the end of the stream. */
    @SuppressWarnings("ArrayRecordComponent") // used in one queue only, never compared by content
    private record Chunk(long number, long dueNanos, byte[] bytes) implements Delayed {
        @Override
        public long getDelay(TimeUnit unit) {
            return unit.convert(dueNanos - System.nanoTime(), TimeUnit.NANOSECONDS);
        }

        @Override
        public int compareTo(Delayed other) {
            return Long.compare(number, ((Chunk) other).number);
        }
    }

    private final class Direction {
        private final Socket from;
        private final Socket to;
        private final DelayQueue<Chunk> inFlight = new DelayQueue<>();
        private final Semaphore capacity = new Semaphore(MAX_CHUNKS);

        Direction(Socket from, Socket to) {
            this.from = from;
            this.to = to;
        }

        void start() {
            Thread.ofVirtual().name("latency-proxy-in").start(this::read);
            Thread.ofVirtual().name("latency-proxy-out").start(this::write);
        }

        private void read() {
            byte[] buffer = new byte[READ_BYTES];
            int count;
            long number = 0;
            do {
                try {
                    count = from.getInputStream().read(buffer);
                } catch (IOException e) {
                    count = -1;
                }
                byte[] bytes = new byte[Math.max(0, count)];
                System.arraycopy(buffer, 0, bytes, 0, bytes.length);
                forwarded.add(bytes.length);
                capacity.acquireUninterruptibly();
                inFlight.add(new Chunk(number++, System.nanoTime() + delayNanos, bytes));
            } while (count > 0);
        }

        private void write() {
            try {
                Chunk next = inFlight.take();
                while (next.bytes.length > 0) {
                    capacity.release();
                    to.getOutputStream().write(next.bytes);
                    next = inFlight.take();
                }
                to.shutdownOutput();
            } catch (IOException e) {
                closeQuietly(from);
                closeQuietly(to);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }
    }
}
