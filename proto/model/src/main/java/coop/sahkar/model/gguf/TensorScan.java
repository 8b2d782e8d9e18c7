package coop.sahkar.model.gguf;

import coop.sahkar.proto.Sha256;
import java.nio.ByteBuffer;
import java.security.MessageDigest;

/**
 * Digests one tensor's data and measures its runs of zeros in the same pass. The data is split into
 * windows no longer than the shortest run that counts, so only the two ends of each window need to
 * be examined. Not thread-safe.
 */
public final class TensorScan {
    /** One file system block: the smallest hole that an incomplete write leaves. */
    static final int MIN_RUN_BYTES = 4096;

    /** The weights next to a zero row may start or end with a few zero bytes by chance. */
    private static final int ROW_SLACK_BYTES = 8;

    private static final ByteBuffer ZEROS = ByteBuffer.allocate(MIN_RUN_BYTES);

    private final MessageDigest digest = Sha256.newDigest();
    private final long rowBytes;
    private long position;

    /** The offset after the last non-zero byte. */
    private long runStart;

    private long zeroBytes;
    private long zeroRows;
    private boolean unaligned;
    private long samples;
    private long zeroSamples;

    public TensorScan(GgufTensor tensor) {
        this.rowBytes = rowBytes(tensor);
    }

    /** Consumes the next bytes of the tensor. */
    public void update(ByteBuffer data) {
        for (int offset = data.position(); offset < data.limit(); offset += MIN_RUN_BYTES) {
            scan(data.slice(offset, Math.min(MIN_RUN_BYTES, data.limit() - offset)));
        }
        digest.update(data);
    }

    private void scan(ByteBuffer window) {
        int length = window.remaining();
        int first = window.mismatch(ZEROS.slice(0, length));
        if (first >= 0) {
            endRun(position + first);
            int last = length - 1;
            while (window.get(last) == 0) {
                last--;
            }
            runStart = position + last + 1;
            samples++;
            zeroSamples += first >= Long.BYTES ? 1 : 0;
        }
        position += length;
    }

    private void endRun(long end) {
        if (end - runStart >= MIN_RUN_BYTES) {
            zeroBytes += end - runStart;
            zeroRows += Math.max(0, end / rowBytes - Math.ceilDiv(runStart, rowBytes));
            unaligned |= !startsAtRow(runStart, rowBytes) || end % rowBytes > ROW_SLACK_BYTES;
        }
    }

    /** Call once, after the last byte. */
    public TensorSummary finish() {
        endRun(position);
        return new TensorSummary(
                Sha256.hex(digest),
                new ZeroRuns(
                        zeroBytes, zeroRows, unaligned, position - runStart, samples, zeroSamples));
    }

    /** Whether a run of zeros that starts at this offset starts at a row boundary. */
    static boolean startsAtRow(long offset, long rowBytes) {
        return Math.floorMod(-offset, rowBytes) <= ROW_SLACK_BYTES;
    }

    static long rowBytes(GgufTensor tensor) {
        return tensor.type().bytes(tensor.shape().subList(0, 1));
    }
}
