package coop.sahkar.model.store.fetch;

import com.google.protobuf.ByteString;
import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.ChunkQueue;
import coop.sahkar.model.store.piece.Piece;
import coop.sahkar.model.store.piece.Source;
import coop.sahkar.model.store.piece.SourceException;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.FetchChunk;
import coop.sahkar.proto.v1.FetchRequest;
import coop.sahkar.proto.v1.TensorsGrpc;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.Status;
import java.io.IOException;

/** A pool node that serves the Tensors gRPC service at {@code sahkar://host:port}. */
public final class WorkerSource implements Source {
    public static final String SCHEME = "sahkar://";

    private static final int ENVELOPE_BYTES = 1024;

    private final Time time;
    private final String address;
    private final ManagedChannel channel;
    private final int stallMillis;

    WorkerSource(String address, int stallMillis, Transport transport, Time time) {
        this.time = time;
        this.address = address;
        this.stallMillis = stallMillis;
        this.channel =
                transport
                        .to(address.substring(SCHEME.length()), PeerRule.MEMBER)
                        .maxInboundMessageSize(Limits.MAX_TENSOR_CHUNK_BYTES + ENVELOPE_BYTES)
                        .build();
    }

    @Override
    public String address() {
        return address;
    }

    @Override
    public void read(String modelId, Piece piece, long from, Sink sink, Cancellation cancellation)
            throws SourceException, IOException, InterruptedException {
        if (from == piece.bytes()) {
            return;
        }
        ChunkQueue queue = new ChunkQueue();
        ClientCall<FetchRequest, FetchChunk> call =
                channel.newCall(TensorsGrpc.getFetchMethod(), CallOptions.DEFAULT);
        try {
            call.start(new ChunkListener(queue, piece), new Metadata());
            call.request(ChunkQueue.CAPACITY);
            call.sendMessage(
                    FetchRequest.newBuilder()
                            .setModelId(modelId)
                            .setTensor(piece.name())
                            .setOffset(from)
                            .setLength(piece.bytes() - from)
                            .build());
            call.halfClose();
            new Download(queue, () -> call.request(1), stallMillis, time)
                    .transfer(piece.bytes() - from, sink, cancellation);
        } finally {
            call.cancel("download finished or aborted", null);
        }
    }

    @Override
    public void close() {
        channel.shutdownNow();
    }

    private static final class ChunkListener extends ClientCall.Listener<FetchChunk> {
        private final ChunkQueue queue;
        private final Piece piece;

        ChunkListener(ChunkQueue queue, Piece piece) {
            this.queue = queue;
            this.piece = piece;
        }

        @Override
        public void onMessage(FetchChunk chunk) {
            ByteString data = chunk.getData();
            queue.add(data.asReadOnlyByteBuffer());
        }

        @Override
        public void onClose(Status status, Metadata trailers) {
            if (status.isOk()) {
                queue.complete();
            } else if (status.getCode() == Status.Code.NOT_FOUND) {
                queue.fail(
                        new SourceException(
                                SourceException.Kind.MISSING_PIECE,
                                "it does not hold " + piece.description()));
            } else {
                queue.fail(
                        new SourceException(
                                SourceException.Kind.UNAVAILABLE, SpokenStatus.of(status)));
            }
        }
    }
}
