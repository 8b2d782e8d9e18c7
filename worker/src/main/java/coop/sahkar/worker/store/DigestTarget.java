package coop.sahkar.worker.store;

import coop.sahkar.worker.gguf.GgufTensor;
import coop.sahkar.worker.gguf.TensorScan;
import coop.sahkar.worker.gguf.TensorSummary;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Digests a file as it comes, whole and tensor by tensor, and keeps nothing of it. The hub tells
 * the whole file's SHA-256, and so vouches for those of the tensors.
 */
final class DigestTarget implements PieceTarget {
    static final String UNKNOWN = "0".repeat(64);

    private final Piece file;
    private final List<GgufTensor> tensors;
    private final LongConsumer more;
    private final Map<String, TensorSummary> summaries = new TreeMap<>();
    private MessageDigest whole = Digests.sha256();
    private @Nullable TensorScan scan;
    private int next;
    private long have;

    /**
     * Has taken nothing yet.
     *
     * @param file all of it; its digest is {@link #UNKNOWN} if the hub does not say it
     * @param tensors that lie in it
     * @param more hears how many bytes came, or were of no use (less than 0)
     */
    DigestTarget(Piece file, List<GgufTensor> tensors, LongConsumer more) {
        this.file = file;
        this.tensors =
                tensors.stream().sorted(Comparator.comparingLong(GgufTensor::offset)).toList();
        this.more = more;
    }

    /** By tensor name. */
    Map<String, TensorSummary> summaries() {
        return summaries;
    }

    @Override
    public Piece piece() {
        return file;
    }

    @Override
    public long have() {
        return have;
    }

    @Override
    public void append(ByteBuffer bytes) {
        int count = bytes.remaining();
        whole.update(bytes.duplicate());
        long start = file.offset() + have;
        while (next < tensors.size()) {
            GgufTensor one = tensors.get(next);
            TensorScan current = scan == null ? new TensorScan(one) : scan;
            scan = current;
            long from = Math.max(one.offset(), start);
            long end = Math.min(one.offset() + one.bytes(), start + count);
            if (from < end) {
                int at = bytes.position();
                current.update(bytes.slice(at + (int) (from - start), (int) (end - from)));
            }
            if (one.offset() + one.bytes() > start + count) {
                break;
            }
            summaries.put(one.name(), current.finish());
            scan = null;
            next++;
        }
        have += count;
        more.accept(count);
    }

    @Override
    public boolean complete() {
        String found = Digests.hex(whole);
        if (file.sha256().equals(UNKNOWN) || file.sha256().equals(found)) {
            return true;
        }
        more.accept(-have);
        whole = Digests.sha256();
        scan = null;
        summaries.clear();
        next = 0;
        have = 0;
        return false;
    }
}
