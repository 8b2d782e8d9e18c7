package coop.sahkar.model.store;

import com.google.protobuf.UnsafeByteOperations;
import coop.sahkar.base.net.Traffic;
import coop.sahkar.model.store.piece.RunOnce;
import coop.sahkar.model.store.piece.TensorCatalog;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.v1.FetchChunk;
import coop.sahkar.proto.v1.FetchRequest;
import coop.sahkar.proto.v1.TensorsGrpc;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import org.jspecify.annotations.Nullable;

/** Serves model pieces to workers. Respects gRPC flow control, so each fetch buffers one chunk. */
public final class TensorService extends TensorsGrpc.TensorsImplBase {
    /** Maximum concurrent fetches. */
    static final int MAX_FETCHES = 64;

    private final TensorCatalog catalog;
    private final @Nullable Traffic traffic;
    private final Semaphore permits = new Semaphore(MAX_FETCHES);

    /** Creates the service of a publisher, which has no upload limit. */
    public TensorService(TensorCatalog catalog) {
        this(catalog, null);
    }

    /** Creates the service of a worker, whose {@code traffic} limits its upload rate. */
    public TensorService(TensorCatalog catalog, @Nullable Traffic traffic) {
        this.catalog = catalog;
        this.traffic = traffic;
    }

    @Override
    public void fetch(FetchRequest request, StreamObserver<FetchChunk> observer) {
        ServerCallStreamObserver<FetchChunk> responses =
                (ServerCallStreamObserver<FetchChunk>) observer;
        if (!permits.tryAcquire()) {
            responses.onError(
                    Status.RESOURCE_EXHAUSTED
                            .withDescription(
                                    "this node serves %d fetches already; try again in a second"
                                            .formatted(MAX_FETCHES))
                            .asRuntimeException());
            return;
        }
        Optional<TensorCatalog.Handle> found =
                catalog.find(request.getModelId(), request.getTensor());
        Runnable onDone = RunOnce.of(() -> release(found));
        Status status = validate(request, found);
        if (!status.isOk()) {
            onDone.run();
            responses.onError(status.asRuntimeException());
            return;
        }
        new Transfer(request, found.orElseThrow(), responses, onDone).start();
    }

    private void release(Optional<TensorCatalog.Handle> found) {
        found.ifPresent(TensorCatalog.Handle::close);
        permits.release();
    }

    private static Status validate(FetchRequest request, Optional<TensorCatalog.Handle> found) {
        if (found.isEmpty()) {
            String description =
                    request.getTensor().isEmpty()
                            ? "the key-value section"
                            : "tensor " + sanitize(request.getTensor());
            return Status.NOT_FOUND.withDescription(
                    "%s of %s is not stored on this node; try another of the model's sources"
                            .formatted(description, sanitize(request.getModelId())));
        }
        long bytes = found.get().bytes();
        long offset = request.getOffset();
        boolean inRange =
                offset >= 0
                        && offset <= bytes
                        && request.getLength() >= 0
                        && request.getLength() <= bytes - offset;
        return inRange
                ? Status.OK
                : Status.OUT_OF_RANGE.withDescription(
                        "%d bytes at offset %d were requested, but the size is %d"
                                .formatted(request.getLength(), offset, bytes));
    }

    private static String sanitize(String text) {
        String start = text.length() <= 160 ? text : text.substring(0, 160) + "…";
        return start.replaceAll("\\p{Cntrl}", "?");
    }

    /** The state of one fetch. gRPC never calls it concurrently. */
    private final class Transfer {
        private final TensorCatalog.Handle piece;
        private final ServerCallStreamObserver<FetchChunk> responses;
        private final Runnable onDone;
        private final long end;
        private long nextOffset;
        private boolean finished;

        Transfer(
                FetchRequest request,
                TensorCatalog.Handle piece,
                ServerCallStreamObserver<FetchChunk> responses,
                Runnable onDone) {
            this.piece = piece;
            this.responses = responses;
            this.onDone = onDone;
            this.nextOffset = request.getOffset();
            this.end = request.getLength() == 0 ? piece.bytes() : nextOffset + request.getLength();
        }

        void start() {
            responses.setOnCancelHandler(onDone);
            responses.setOnCloseHandler(onDone);
            responses.setOnReadyHandler(this::send);
            send();
        }

        private void send() {
            if (finished) {
                return;
            }
            try {
                while (nextOffset < end && responses.isReady() && !responses.isCancelled()) {
                    responses.onNext(nextChunk());
                }
                if (nextOffset == end) {
                    finished = true;
                    responses.onCompleted();
                }
            } catch (IOException e) {
                finished = true;
                responses.onError(
                        Status.UNAVAILABLE
                                .withDescription("reading it failed: " + e.getMessage())
                                .asRuntimeException());
            }
        }

        private FetchChunk nextChunk() throws IOException {
            int maxBytes =
                    traffic == null ? Limits.MAX_TENSOR_CHUNK_BYTES : traffic.maxChunkBytes();
            int count = (int) Math.min(maxBytes, end - nextOffset);
            if (traffic != null) {
                traffic.awaitUpload(count);
            }
            ByteBuffer bytes = ByteBuffer.allocate(count);
            piece.read(nextOffset, bytes);
            nextOffset += count;
            return FetchChunk.newBuilder()
                    .setData(UnsafeByteOperations.unsafeWrap(bytes.flip()))
                    .build();
        }
    }
}
