package coop.sahkar.coordinator.relay;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import java.io.IOException;
import java.net.Socket;
import java.util.Objects;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Semaphore;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A tunnel end backed by a local socket. One virtual thread reads and another writes. */
final class SocketEnd implements TunnelEnd {
    private static final Logger LOG = LoggerFactory.getLogger(SocketEnd.class);

    private final Socket socket;
    private final Semaphore readPermits = new Semaphore(0);
    private final BlockingQueue<ByteString> queue =
            new ArrayBlockingQueue<>(RelayLimits.SOCKET_QUEUE_CHUNKS);
    private @Nullable Tunnel tunnel;
    private volatile boolean closed;

    SocketEnd(Socket socket) {
        this.socket = socket;
    }

    @Override
    public void bind(Tunnel target) {
        tunnel = target;
    }

    /** Starts both threads; they exit when the tunnel closes. */
    void start() {
        Tunnel target = Objects.requireNonNull(tunnel);
        Thread.ofVirtual().name("relay-read").start(() -> readLoop(target));
        Thread.ofVirtual().name("relay-write").start(() -> writeLoop(target));
    }

    private void readLoop(Tunnel target) {
        byte[] buffer = new byte[Limits.MAX_RELAY_CHUNK_BYTES];
        try {
            while (!closed) {
                readPermits.acquire();
                int count = socket.getInputStream().read(buffer);
                if (count < 0) {
                    break;
                }
                target.onChunk(this, ByteString.copyFrom(buffer, 0, count));
            }
        } catch (IOException e) {
            LOG.debug("a relayed socket broke", e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        target.close(null);
    }

    private void writeLoop(Tunnel target) {
        try {
            while (true) {
                ByteString data = queue.take();
                if (data.isEmpty()) {
                    break;
                }
                data.writeTo(socket.getOutputStream());
                target.onReady(this);
            }
            socket.close();
        } catch (IOException e) {
            LOG.debug("a relayed socket broke", e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        target.close(null);
    }

    @Override
    public void send(ByteString data) {
        queue.add(data); // Cannot overflow: the tunnel requests a chunk only after isReady.
    }

    /**
     * True also while one chunk waits, so that the next is requested without a change of thread.
     */
    @Override
    public boolean isReady() {
        return queue.size() <= 1;
    }

    @Override
    public void requestChunk() {
        readPermits.release();
    }

    /**
     * On a clean close, queued data is written first; the writer then closes the socket, which
     * stops the reader.
     */
    @Override
    public void close(@Nullable Problem error) {
        closed = true;
        readPermits.release();
        if (error != null || !queue.offer(ByteString.EMPTY)) {
            closeNow();
            queue.clear();
            queue.add(ByteString.EMPTY);
        }
    }

    private void closeNow() {
        try {
            socket.close();
        } catch (IOException e) {
            LOG.debug("closing a relayed socket failed", e);
        }
    }
}
