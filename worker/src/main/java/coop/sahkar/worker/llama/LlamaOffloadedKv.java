package coop.sahkar.worker.llama;

import coop.sahkar.worker.stage.ImageSpans;
import coop.sahkar.worker.stage.OffloadedKv;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/** A sequence's KV, serialized by {@link KvSerializer}. Only its own stage can restore it. */
final class LlamaOffloadedKv implements OffloadedKv {
    private static final int ALIGNMENT = 64;

    private final Arena arena = Arena.ofConfined();
    private final LlamaStage stage;
    private final int positions;
    private final ImageSpans images;
    private final MemorySegment state;
    private MtpDrafter.@Nullable Saved mtp;

    /** Allocates a buffer of {@code bytes}, for the caller to fill. */
    LlamaOffloadedKv(LlamaStage stage, int positions, ImageSpans images, long bytes) {
        this.images = images;
        this.stage = stage;
        this.positions = positions;
        state = arena.allocate(bytes, ALIGNMENT);
    }

    LlamaStage stage() {
        return stage;
    }

    ImageSpans images() {
        return images;
    }

    MemorySegment state() {
        return state;
    }

    /**
     * Adds the sequence's state in the multi-token prediction block, which is never transferred.
     */
    void saveMtp(MtpDrafter drafter, int sequence) {
        mtp = drafter.save(sequence, arena);
    }

    MtpDrafter.@Nullable Saved mtp() {
        return mtp;
    }

    @Override
    public long memoryBytes() {
        return bytes() + (mtp == null ? 0 : mtp.bytes());
    }

    @Override
    public int positions() {
        return positions;
    }

    @Override
    public long bytes() {
        return state.byteSize();
    }

    @Override
    public ByteBuffer read(long offset, int length) {
        byte[] copy = new byte[length];
        MemorySegment.copy(state, ValueLayout.JAVA_BYTE, offset, copy, 0, length);
        return ByteBuffer.wrap(copy).asReadOnlyBuffer();
    }

    @Override
    public void close() {
        arena.close();
    }
}
