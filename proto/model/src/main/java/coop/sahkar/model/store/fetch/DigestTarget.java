package coop.sahkar.model.store.fetch;

import coop.sahkar.model.gguf.GgufTensor;
import coop.sahkar.model.gguf.TensorScan;
import coop.sahkar.model.gguf.TensorSummary;
import coop.sahkar.model.store.piece.Piece;
import coop.sahkar.model.store.piece.PieceTarget;
import coop.sahkar.proto.Sha256;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Hashes a streamed file and each of its tensors without storing the data. Matching the hub's
 * SHA-256 of the whole file also validates the tensor digests.
 */
public final class DigestTarget implements PieceTarget {
    public static final String UNKNOWN_SHA256 = "0".repeat(64);

    private final Piece file;
    private final List<GgufTensor> tensors;
    private final LongConsumer onProgress;
    private final Map<String, TensorSummary> summaries = new TreeMap<>();
    private MessageDigest fileDigest = Sha256.newDigest();
    private @Nullable TensorScan scan;
    private int nextTensor;
    private long bytesReceived;

    /**
     * Creates a target for one file.
     *
     * @param file the whole file; its digest is {@link #UNKNOWN_SHA256} if the hub provides none
     * @param tensors the tensors in the file
     * @param onProgress receives the number of new bytes, or a negative number when bytes are
     *     discarded
     */
    public DigestTarget(Piece file, List<GgufTensor> tensors, LongConsumer onProgress) {
        this.file = file;
        this.tensors =
                tensors.stream().sorted(Comparator.comparingLong(GgufTensor::offset)).toList();
        this.onProgress = onProgress;
    }

    /** Returns the summaries by tensor name. */
    public Map<String, TensorSummary> summaries() {
        return summaries;
    }

    @Override
    public Piece piece() {
        return file;
    }

    @Override
    public long bytesReceived() {
        return bytesReceived;
    }

    @Override
    public void append(ByteBuffer bytes) {
        int count = bytes.remaining();
        fileDigest.update(bytes.duplicate());
        long start = file.offset() + bytesReceived;
        while (nextTensor < tensors.size()) {
            GgufTensor tensor = tensors.get(nextTensor);
            TensorScan current = scan == null ? new TensorScan(tensor) : scan;
            scan = current;
            long from = Math.max(tensor.offset(), start);
            long end = Math.min(tensor.offset() + tensor.bytes(), start + count);
            if (from < end) {
                int base = bytes.position();
                current.update(bytes.slice(base + (int) (from - start), (int) (end - from)));
            }
            if (tensor.offset() + tensor.bytes() > start + count) {
                break;
            }
            summaries.put(tensor.name(), current.finish());
            scan = null;
            nextTensor++;
        }
        bytesReceived += count;
        onProgress.accept(count);
    }

    @Override
    public boolean verify() {
        String actual = Sha256.hex(fileDigest);
        if (file.sha256().equals(UNKNOWN_SHA256) || file.sha256().equals(actual)) {
            return true;
        }
        onProgress.accept(-bytesReceived);
        fileDigest = Sha256.newDigest();
        scan = null;
        summaries.clear();
        nextTensor = 0;
        bytesReceived = 0;
        return false;
    }
}
