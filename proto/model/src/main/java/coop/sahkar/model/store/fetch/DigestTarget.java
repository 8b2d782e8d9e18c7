package coop.sahkar.model.store.fetch;

import coop.sahkar.model.gguf.GgufTensor;
import coop.sahkar.model.gguf.TensorScan;
import coop.sahkar.model.gguf.TensorSummary;
import coop.sahkar.model.store.piece.Piece;
import coop.sahkar.model.store.piece.PieceTarget;
import java.nio.ByteBuffer;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Hashes a streamed file and each of its tensors without storing the data. Matching the hub's
 * SHA-256 of the whole file also validates the tensor digests. Resumes after the last tensor in its
 * journal.
 */
public final class DigestTarget implements PieceTarget {
    public static final String UNKNOWN_SHA256 = "0".repeat(64);

    private final Piece file;
    private final List<GgufTensor> tensors;
    private final LongConsumer onProgress;
    private final ScanJournal journal;
    private ResumableSha256 fileDigest = new ResumableSha256();
    private @Nullable TensorScan scan;
    private int nextTensor;

    /**
     * Creates a target for one file.
     *
     * @param file the whole file; its digest is {@link #UNKNOWN_SHA256} if the hub provides none
     * @param tensors the tensors in the file
     * @param onProgress receives the number of new bytes, or a negative number when bytes are
     *     discarded
     */
    public DigestTarget(
            Piece file, List<GgufTensor> tensors, ScanJournal journal, LongConsumer onProgress) {
        this.file = file;
        this.tensors =
                tensors.stream().sorted(Comparator.comparingLong(GgufTensor::offset)).toList();
        this.onProgress = onProgress;
        this.journal = journal;
        if (!journal.digestState().isEmpty()) {
            fileDigest = ResumableSha256.of(journal.digestState());
            nextTensor =
                    (int)
                            tensors.stream()
                                    .filter(tensor -> journal.summary(tensor).isPresent())
                                    .count();
            onProgress.accept(bytesReceived());
        }
    }

    /** Returns the summaries by tensor name. */
    public Map<String, TensorSummary> summaries() {
        Map<String, TensorSummary> summaries = new TreeMap<>();
        tensors.forEach(
                tensor -> summaries.put(tensor.name(), journal.summary(tensor).orElseThrow()));
        return summaries;
    }

    @Override
    public Piece piece() {
        return file;
    }

    @Override
    public long bytesReceived() {
        return fileDigest.length();
    }

    @Override
    public void append(ByteBuffer bytes) {
        int count = bytes.remaining();
        while (nextTensor < tensors.size()) {
            GgufTensor tensor = tensors.get(nextTensor);
            TensorScan current = scan == null ? new TensorScan(tensor) : scan;
            scan = current;
            long start = tensor.offset() - file.offset();
            var _ = consume(bytes, start);
            current.update(consume(bytes, start + tensor.bytes()));
            if (bytesReceived() < start + tensor.bytes()) {
                break;
            }
            journal.add(tensor, current.finish(), fileDigest.state());
            scan = null;
            nextTensor++;
        }
        fileDigest.update(bytes);
        onProgress.accept(count);
    }

    /** Hashes and returns the buffer's bytes up to an offset in the file. */
    private ByteBuffer consume(ByteBuffer bytes, long end) {
        int count = Math.clamp(end - bytesReceived(), 0, bytes.remaining());
        ByteBuffer part = bytes.slice(bytes.position(), count);
        bytes.position(bytes.position() + count);
        fileDigest.update(part.duplicate());
        return part;
    }

    @Override
    public boolean verify() {
        if (file.sha256().equals(UNKNOWN_SHA256) || file.sha256().equals(fileDigest.hex())) {
            return true;
        }
        onProgress.accept(-bytesReceived());
        fileDigest = new ResumableSha256();
        scan = null;
        journal.clear();
        nextTensor = 0;
        return false;
    }
}
