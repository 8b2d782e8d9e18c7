package coop.sahkar.coordinator.control;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.governance.record.MissingSegmentException;
import coop.sahkar.governance.record.RecordPage;
import coop.sahkar.governance.record.RecordReader;
import coop.sahkar.proto.record.Checkpoint;
import coop.sahkar.proto.v1.GetCheckpointRequest;
import coop.sahkar.proto.v1.GetCheckpointResponse;
import coop.sahkar.proto.v1.GetEntriesRequest;
import coop.sahkar.proto.v1.GetEntriesResponse;
import coop.sahkar.proto.v1.PublicRecordGrpc;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.util.HexFormat;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Signs checkpoints of the public record, and serves them and the entries over gRPC. */
public final class RecordService extends PublicRecordGrpc.PublicRecordImplBase {
    private final ReplicatedLog log;
    private final TicketSigner signer;

    /** Anyone may request a checkpoint, so each is signed only once. */
    private volatile @Nullable Checkpoint lastSigned;

    public RecordService(ReplicatedLog log, TicketSigner signer) {
        this.log = log;
        this.signer = signer;
    }

    /** Signs a version of the record; empty if it has no entries. */
    public Optional<Checkpoint> checkpoint(MerkleLog record) {
        if (record.size() == 0) {
            return Optional.empty();
        }
        byte[] root = record.rootHash();
        Checkpoint signed = lastSigned;
        if (signed == null || !signed.rootHash().equals(HexFormat.of().formatHex(root))) {
            signed =
                    Checkpoint.sign(
                            record.leafHash(0), record.size(), root, signer.keyId(), signer::sign);
            lastSigned = signed;
        }
        return Optional.of(signed);
    }

    @Override
    public void getCheckpoint(
            GetCheckpointRequest request, StreamObserver<GetCheckpointResponse> out) {
        respond(
                out,
                () -> {
                    long knownSize = Integer.toUnsignedLong(request.getKnownSize());
                    MerkleLog record =
                            request.getLatest()
                                    ? log.latest().governance().record()
                                    : recordWith(knownSize);
                    GetCheckpointResponse.Builder response =
                            GetCheckpointResponse.newBuilder()
                                    .setPublicKey(
                                            ByteString.copyFrom(
                                                    signer.publicKey().publicKey().bytes()));
                    checkpoint(record).map(Checkpoint::toWire).ifPresent(response::setCheckpoint);
                    if (knownSize < record.size()) {
                        new RecordReader(record, log.segments())
                                .consistencyProof((int) knownSize)
                                .forEach(hash ->
                                        response.addConsistencyProof(ByteString.copyFrom(hash)));
                    }
                    return response.build();
                });
    }

    @Override
    public void getEntries(GetEntriesRequest request, StreamObserver<GetEntriesResponse> out) {
        respond(
                out,
                () -> {
                    long start = Integer.toUnsignedLong(request.getStart());
                    long end = Integer.toUnsignedLong(request.getEnd());
                    int limit = Math.clamp(end - start, 0, RecordPage.MAX_ENTRIES);
                    MerkleLog record = recordWith(end);
                    RecordReader reader = new RecordReader(record, log.segments());
                    RecordPage page =
                            request.getNewest() > 0
                                    ? RecordPage.before(
                                            reader,
                                            end,
                                            request.getNewest(),
                                            request.getSkipPostings()
                                                    ? new RecordPage.Kinds(
                                                            Set.of(), Set.of("posting"))
                                                    : RecordPage.Kinds.ALL)
                                    : RecordPage.from(reader, start, limit, RecordPage.Kinds.ALL);
                    return GetEntriesResponse.newBuilder()
                            .addAllEntries(page.entries().values())
                            .addAllIndexes(page.entries().keySet())
                            .setStart(page.start())
                            .setRecordSize(record.size())
                            .setRecordBytes(record.bytes())
                            .build();
                });
    }

    /**
     * Catches up if the local record is shorter, so that a lagging follower raises no false alarm.
     */
    private MerkleLog recordWith(long minSize) {
        MerkleLog local = log.state().governance().record();
        return local.size() >= minSize ? local : log.latest().governance().record();
    }

    private static <T> void respond(StreamObserver<T> out, Supplier<T> response) {
        try {
            out.onNext(response.get());
            out.onCompleted();
        } catch (MissingSegmentException e) {
            out.onError(Status.DATA_LOSS.withDescription(e.getMessage()).asRuntimeException());
        } catch (LogUnavailableException e) {
            out.onError(Status.UNAVAILABLE.withDescription(e.getMessage()).asRuntimeException());
        }
    }
}
