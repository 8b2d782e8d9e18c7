package coop.sahkar.worker.ring;

import com.google.protobuf.ByteString;
import coop.sahkar.base.net.Traffic;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.v1.RelayChunk;
import java.io.IOException;
import java.io.InputStream;
import java.net.Socket;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Semaphore;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A direct connection between two workers that carries one byte stream, as the relay would. A
 * download has one of its own, so that no hidden state queues behind it. Backpressure applies both
 * ways.
 */
public final class DirectTunnel implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(DirectTunnel.class);

    private final SocketLink link;

    /** Holds the one requested message at most, and then the empty one that marks the end. */
    private final BlockingQueue<byte[]> received = new ArrayBlockingQueue<>(2);

    private final Semaphore writeReady = new Semaphore(0);

    DirectTunnel(SocketLink link) {
        this.link = link;
        Traffic.exempt(link.pipeline());
        link.setOwner(
                new SocketLink.Owner() {
                    @Override
                    public void onMessage(byte[] message) {
                        received.add(message);
                    }

                    @Override
                    public void onReady() {
                        writeReady.release();
                    }

                    @Override
                    public void onViolation(LinkViolation violation) {
                        link.abort();
                    }

                    @Override
                    public void onEnd(String reason) {
                        received.add(new byte[0]);
                        writeReady.release();
                    }
                });
    }

    /** Carries a local socket's bytes until either side ends, and closes both. Blocks. */
    public void carry(Socket socket) {
        try (socket) {
            socket.setTcpNoDelay(true);
            Thread.ofVirtual().name("direct-tunnel").start(() -> send(socket));
            while (link.isActive()) {
                link.request();
                RelayChunk.parseFrom(received.take()).getData().writeTo(socket.getOutputStream());
            }
        } catch (IOException e) {
            LOG.debug("A direct tunnel has ended", e);
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        } finally {
            close();
        }
    }

    private void send(Socket socket) {
        byte[] buffer = new byte[Limits.MAX_RELAY_CHUNK_BYTES];
        try {
            InputStream in = socket.getInputStream();
            for (int count = in.read(buffer); count > 0; count = in.read(buffer)) {
                writeReady.drainPermits();
                link.send(
                        RelayChunk.newBuilder()
                                .setData(ByteString.copyFrom(buffer, 0, count))
                                .build());
                while (!link.isWritable() && link.isActive()) {
                    writeReady.acquireUninterruptibly();
                }
            }
        } catch (IOException e) {
            LOG.debug("A direct tunnel's local socket is closed", e);
        } finally {
            close();
        }
    }

    @Override
    public void close() {
        link.abort();
    }
}
