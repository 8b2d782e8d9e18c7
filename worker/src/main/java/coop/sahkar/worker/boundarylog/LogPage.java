package coop.sahkar.worker.boundarylog;

import coop.sahkar.worker.stage.FrameSlicer;
import coop.sahkar.worker.stage.StageMessage.Frame;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.BitSet;
import java.util.List;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * Consecutive positions stored together on disk. The bytes stay in memory until they are written,
 * and the engine's thread may read them meanwhile.
 */
final class LogPage {
    private static final ByteBuffer NO_HIDDEN = ByteBuffer.allocate(0).asReadOnlyBuffer();

    private final Frame rows;
    private final int size;
    private final BitSet tokenRequests = new BitSet();
    private final int draftCount;
    private final int slot;

    /** Positions from here on were truncated. Confined to the engine's thread. */
    private int end;

    /** Checksum of the bytes; set before they are released from memory. */
    private long checksum;

    private volatile @Nullable ByteBuffer pendingBytes;
    private volatile boolean lost;

    /**
     * Creates a page from consecutive frames.
     *
     * @param slot the page's index in the file
     */
    LogPage(List<Frame> frames, int slot) {
        Frame joined = FrameSlicer.join(frames, 0, false, 0);
        this.slot = slot;
        this.end = joined.endPosition();
        this.draftCount = frames.getLast().drafts();
        this.size = joined.hidden().remaining();
        this.pendingBytes = joined.hidden();
        this.rows = withHidden(joined, NO_HIDDEN);
        for (Frame frame : frames) {
            tokenRequests.set(frame.endPosition() - joined.firstPosition(), frame.wantToken());
        }
    }

    int slot() {
        return slot;
    }

    int firstPosition() {
        return rows.firstPosition();
    }

    int endPosition() {
        return end;
    }

    /** Returns the size of the hidden states in bytes, both in memory and on disk. */
    int size() {
        return size;
    }

    /** True if the last position ends a frame that requested a token. */
    boolean wantsToken() {
        return tokenRequests.get(end - firstPosition());
    }

    /** Returns how many of the last positions were draft tokens; 0 if the page was truncated. */
    int draftCount() {
        return end == rows.endPosition() ? draftCount : 0;
    }

    /** Discards the positions from {@code position} on, which must be after the first. */
    void truncate(int position) {
        end = Math.min(end, position);
    }

    /** Returns the unwritten bytes; null once they are written or discarded. */
    @Nullable ByteBuffer pendingBytes() {
        ByteBuffer bytes = pendingBytes;
        return bytes == null ? null : bytes.duplicate().order(ByteOrder.LITTLE_ENDIAN);
    }

    void markWritten(long sum) {
        checksum = sum;
        pendingBytes = null;
    }

    void discard() {
        pendingBytes = null;
    }

    /** Records that writing or reading the page failed. */
    void markLost() {
        lost = true;
        pendingBytes = null;
    }

    boolean isLost() {
        return lost;
    }

    /** True if the bytes match the checksum of what was written. */
    boolean matches(ByteBuffer bytes) {
        return checksum(bytes) == checksum;
    }

    /** Returns the rows from {@code position} on, given the hidden states of the whole page. */
    Frame frame(int position, ByteBuffer hidden) {
        Frame whole = withHidden(rows, hidden);
        return FrameSlicer.slice(whole, Math.max(position, firstPosition()), end);
    }

    static long checksum(ByteBuffer bytes) {
        CRC32C sum = new CRC32C();
        sum.update(bytes.duplicate());
        return sum.getValue();
    }

    private static Frame withHidden(Frame frame, ByteBuffer hidden) {
        return new Frame(
                frame.session(),
                frame.epoch(),
                frame.firstPosition(),
                frame.tokens(),
                false,
                frame.codec(),
                hidden);
    }
}
