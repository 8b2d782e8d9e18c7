package coop.sahkar.base.relay;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.v1.RelayChunk;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.stub.ClientCallStreamObserver;
import io.grpc.stub.ClientResponseObserver;
import java.io.IOException;
import java.io.InputStream;
import java.net.Socket;
import java.util.Objects;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A local socket whose bytes a coordinator relays over a gRPC call. Backpressure applies in both
 * directions: the socket is read only while the call is ready, and the call only as fast as the
 * socket accepts data.
 */
final class RelayedSocket implements ClientResponseObserver<RelayChunk, RelayChunk> {
    private static final Logger LOG = LoggerFactory.getLogger(RelayedSocket.class);

    private final Socket socket;
    private final ManagedChannel channel;
    private final Consumer<RelayedSocket> onEnd;
    private final Semaphore writeReady = new Semaphore(0);
    private final AtomicBoolean ended = new AtomicBoolean();
    private @Nullable ClientCallStreamObserver<RelayChunk> call;

    RelayedSocket(Socket socket, ManagedChannel channel, Consumer<RelayedSocket> onEnd) {
        this.socket = socket;
        this.channel = channel;
        this.onEnd = onEnd;
    }

    ManagedChannel channel() {
        return channel;
    }

    @Override
    public void beforeStart(ClientCallStreamObserver<RelayChunk> stream) {
        call = stream;
        stream.disableAutoRequestWithInitial(1);
        stream.setOnReadyHandler(writeReady::release);
    }

    /** Sends {@code first}, then the socket's data until end of stream. */
    void pump(RelayChunk first) {
        ClientCallStreamObserver<RelayChunk> out = Objects.requireNonNull(call);
        try {
            socket.setTcpNoDelay(true);
            out.onNext(first);
            InputStream in = socket.getInputStream();
            byte[] buffer = new byte[Limits.MAX_RELAY_CHUNK_BYTES];
            while (awaitReady(out)) {
                int count = in.read(buffer);
                if (count < 0) {
                    break;
                }
                out.onNext(
                        RelayChunk.newBuilder()
                                .setData(ByteString.copyFrom(buffer, 0, count))
                                .build());
            }
            if (!ended.get()) {
                out.onCompleted(); // the coordinator ends the call once the peer has received
                // everything
            }
        } catch (IOException | IllegalStateException e) {
            LOG.debug("Reading a relayed socket failed", e);
            out.cancel("socket read failed", null);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            out.cancel("the worker is closing", null);
        }
    }

    private boolean awaitReady(ClientCallStreamObserver<RelayChunk> out)
            throws InterruptedException {
        while (!out.isReady() && !ended.get()) {
            writeReady.acquire();
        }
        return !ended.get();
    }

    @Override
    public void onNext(RelayChunk chunk) {
        try {
            chunk.getData().writeTo(socket.getOutputStream());
            Objects.requireNonNull(call).request(1);
        } catch (IOException e) {
            LOG.debug("Writing to a relayed socket failed", e);
            Objects.requireNonNull(call).cancel("socket write failed", null);
        }
    }

    @Override
    public void onError(Throwable failure) {
        Status status = Status.fromThrowable(failure);
        if (status.getCode() != Status.Code.CANCELLED) {
            LOG.info("A relayed connection ended: {}", SpokenStatus.of(status));
        }
        close();
    }

    @Override
    public void onCompleted() {
        close();
    }

    /** Closes the local side; idempotent. */
    void close() {
        if (ended.compareAndSet(false, true)) {
            writeReady.release();
            RelayedSockets.closeQuietly(socket);
            channel.shutdownNow();
            onEnd.accept(this);
        }
    }
}
