package coop.sahkar.coordinator.control.tunnel;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.v1.RelayChunk;
import coop.sahkar.proto.v1.RelayGrpc;
import io.grpc.Channel;
import io.grpc.Status;
import io.grpc.stub.ClientCallStreamObserver;
import io.grpc.stub.ClientResponseObserver;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/** One end of a relay Carry call, which can be set not to read in order to test backpressure. */
final class RelayPeer implements ClientResponseObserver<RelayChunk, RelayChunk> {
    final List<ByteString> received = new CopyOnWriteArrayList<>();
    final AtomicLong receivedBytes = new AtomicLong();
    volatile @Nullable Status end;
    private final boolean reads;
    private @Nullable ClientCallStreamObserver<RelayChunk> call;

    /**
     * Opens the call and sends its first chunk.
     *
     * @param reads whether to read incoming chunks
     */
    RelayPeer(Channel channel, RelayChunk first, boolean reads) {
        this.reads = reads;
        var _ = RelayGrpc.newStub(channel).carry(this);
        call().onNext(first);
    }

    ClientCallStreamObserver<RelayChunk> call() {
        return Objects.requireNonNull(call);
    }

    void sendText(String text) {
        send(ByteString.copyFromUtf8(text));
    }

    void send(ByteString data) {
        call().onNext(RelayChunk.newBuilder().setData(data).build());
    }

    String text() {
        return ByteString.copyFrom(received).toStringUtf8();
    }

    String statusText() {
        Status status = end;
        return status == null ? "" : status.getCode() + ": " + status.getDescription();
    }

    @Override
    public void beforeStart(ClientCallStreamObserver<RelayChunk> started) {
        call = started;
        started.disableAutoRequestWithInitial(reads ? 1 : 0);
    }

    @Override
    public void onNext(RelayChunk chunk) {
        receivedBytes.addAndGet(chunk.getData().size());
        if (received.size() < 100) {
            received.add(chunk.getData());
        }
        call().request(1);
    }

    @Override
    public void onError(Throwable failure) {
        end = Status.fromThrowable(failure);
    }

    @Override
    public void onCompleted() {
        end = Status.OK;
    }
}
