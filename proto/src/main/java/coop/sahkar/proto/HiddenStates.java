package coop.sahkar.proto;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.FloatBuffer;
import java.nio.IntBuffer;
import java.nio.ShortBuffer;

/**
 * Encodes and decodes hidden states with a {@link HiddenCodec}. Buffers are used from position to
 * limit, as little-endian regardless of their byte order. Their positions and limits are not
 * changed.
 */
@Internal
public final class HiddenStates {
    // The JIT vectorizes conversion loops over arrays of this length.
    private static final int CHUNK_VALUES = 1024;

    // Bit patterns of F32 magnitudes. They sort like the values, with infinity and NaN on top.
    private static final int MAGNITUDE_MASK = 0x7fff_ffff;
    private static final int INFINITY = Float.floatToRawIntBits(Float.POSITIVE_INFINITY);
    private static final int F16_MAX = Float.floatToRawIntBits(65_504f);
    private static final int F16_MIN_NORMAL = Float.floatToRawIntBits(0x1p-14f);

    private static final int F16_INFINITY = 0x7c00;

    private HiddenStates() {}

    /**
     * The encoded size of {@code positions} hidden states.
     *
     * @throws IllegalArgumentException if an argument or the size is out of range
     */
    public static int bytes(HiddenCodec codec, int positions, int width) {
        if (positions < 1 || positions > Limits.MAX_FRAME_POSITIONS) {
            throw new IllegalArgumentException(
                    "a frame carries 1 to %s positions, not %s"
                            .formatted(Limits.MAX_FRAME_POSITIONS, positions));
        }
        if (width < 1 || width > Limits.MAX_WIDTH) {
            throw new IllegalArgumentException(
                    "a hidden state has 1 to %s floats, not %s".formatted(Limits.MAX_WIDTH, width));
        }
        if (!codec.supportsWidth(width)) {
            throw new IllegalArgumentException(
                    "%s cannot encode a width of %s".formatted(codec, width));
        }
        long bytes = codec.bytes((long) positions * width);
        if (bytes > Limits.MAX_FRAME_BYTES) {
            throw new IllegalArgumentException(
                    "a frame carries at most %s bytes, not %s"
                            .formatted(Limits.MAX_FRAME_BYTES, bytes));
        }
        return (int) bytes;
    }

    /**
     * Whether F16 represents these F32 hidden states with its full precision: in each row, the
     * largest magnitude is zero or a normal F16 value. The rounding error is then at most 2^-11 of
     * that magnitude.
     *
     * @param rows the number of hidden states in the buffer
     */
    public static boolean fitF16(ByteBuffer f32, int rows) {
        IntBuffer in = f32.duplicate().order(ByteOrder.LITTLE_ENDIAN).asIntBuffer();
        int[] row = new int[in.remaining() / rows];
        for (int i = 0; i < rows; i++) {
            in.get(row);
            int max = largestMagnitude(row);
            if (max > F16_MAX || (max != 0 && max < F16_MIN_NORMAL)) {
                return false;
            }
        }
        return true;
    }

    /**
     * Encodes F32 values: returns a view of the input for F32, otherwise a new buffer. Check {@link
     * #fitF16} first, because F16 turns large values into infinity.
     */
    public static ByteBuffer encode(ByteBuffer f32, HiddenCodec codec) {
        return switch (codec) {
            case F32 -> f32.asReadOnlyBuffer().order(ByteOrder.LITTLE_ENDIAN);
            case F16 -> toF16(f32);
            case Q8 -> Q8Blocks.encode(f32);
        };
    }

    /**
     * Decodes values to F32.
     *
     * @param target must have room for at least as many F32 values as {@code source} holds
     */
    public static void decode(ByteBuffer source, HiddenCodec codec, ByteBuffer target) {
        int count = codec.values(source.remaining());
        if (codec.bytes(count) != source.remaining()
                || (long) count * Float.BYTES > target.remaining()) {
            throw new IllegalArgumentException(
                    "%s bytes of %s do not fit %s bytes of F32"
                            .formatted(source.remaining(), codec, target.remaining()));
        }
        switch (codec) {
            case F32 -> target.duplicate().put(source.duplicate());
            case F16 -> fromF16(source, target);
            case Q8 -> Q8Blocks.decode(source, target);
        }
    }

    /** Decodes values to F32; returns the input itself for F32. */
    public static ByteBuffer toF32(ByteBuffer source, HiddenCodec codec) {
        if (codec == HiddenCodec.F32) {
            return source;
        }
        ByteBuffer f32 = ByteBuffer.allocate(codec.values(source.remaining()) * Float.BYTES);
        decode(source, codec, f32);
        return f32;
    }

    /** True if none of these F32 values is NaN or infinite. */
    public static boolean isFinite(ByteBuffer f32) {
        // Array loops are fast even before the JIT has warmed up.
        IntBuffer in = f32.duplicate().order(ByteOrder.LITTLE_ENDIAN).asIntBuffer();
        int[] bits = new int[Math.min(CHUNK_VALUES, in.remaining())];
        int max = 0;
        while (in.hasRemaining()) {
            in.get(bits, 0, Math.min(bits.length, in.remaining()));
            max = Math.max(max, largestMagnitude(bits));
        }
        return max < INFINITY;
    }

    /** True if none of these encoded values is NaN or infinite. */
    public static boolean isFinite(ByteBuffer source, HiddenCodec codec) {
        return switch (codec) {
            case F32 -> isFinite(source);
            case F16 -> isFiniteF16(source);
            case Q8 -> Q8Blocks.isFinite(source);
        };
    }

    private static boolean isFiniteF16(ByteBuffer source) {
        ShortBuffer in = source.duplicate().order(ByteOrder.LITTLE_ENDIAN).asShortBuffer();
        short[] bits = new short[Math.min(CHUNK_VALUES, in.remaining())];
        int max = 0;
        while (in.hasRemaining()) {
            in.get(bits, 0, Math.min(bits.length, in.remaining()));
            for (short value : bits) {
                max = Math.max(max, value & Short.MAX_VALUE);
            }
        }
        return max < F16_INFINITY;
    }

    /**
     * Returns the preferred codec if it can represent these F32 hidden states, and otherwise the
     * next wider one that can.
     *
     * @param rows the number of hidden states in the buffer
     */
    public static HiddenCodec codecFor(ByteBuffer f32, int rows, HiddenCodec preferred) {
        int width = f32.remaining() / Float.BYTES / rows;
        if (preferred == HiddenCodec.Q8 && preferred.supportsWidth(width) && isFinite(f32)) {
            return preferred;
        }
        return preferred != HiddenCodec.F32 && fitF16(f32, rows)
                ? HiddenCodec.F16
                : HiddenCodec.F32;
    }

    /** Returns the bits of the largest magnitude among these bits of F32 values. */
    static int largestMagnitude(int[] values) {
        int max = 0;
        for (int bits : values) {
            max = Math.max(max, bits & MAGNITUDE_MASK);
        }
        return max;
    }

    private static ByteBuffer toF16(ByteBuffer f32) {
        FloatBuffer in = f32.duplicate().order(ByteOrder.LITTLE_ENDIAN).asFloatBuffer();
        int count = in.remaining();
        ByteBuffer result = ByteBuffer.allocate(count * Short.BYTES).order(ByteOrder.LITTLE_ENDIAN);
        ShortBuffer out = result.asShortBuffer();
        float[] wide = new float[Math.min(CHUNK_VALUES, count)];
        short[] narrow = new short[wide.length];
        for (int done = 0; done < count; done += CHUNK_VALUES) {
            int length = Math.min(CHUNK_VALUES, count - done);
            in.get(wide, 0, length);
            HalfFloats.narrow(wide, narrow, length);
            out.put(narrow, 0, length);
        }
        return result;
    }

    private static void fromF16(ByteBuffer source, ByteBuffer target) {
        ShortBuffer in = source.duplicate().order(ByteOrder.LITTLE_ENDIAN).asShortBuffer();
        FloatBuffer out = target.duplicate().order(ByteOrder.LITTLE_ENDIAN).asFloatBuffer();
        int count = in.remaining();
        float[] wide = new float[Math.min(CHUNK_VALUES, count)];
        short[] narrow = new short[wide.length];
        for (int done = 0; done < count; done += CHUNK_VALUES) {
            int length = Math.min(CHUNK_VALUES, count - done);
            in.get(narrow, 0, length);
            HalfFloats.widen(narrow, wide, length);
            out.put(wide, 0, length);
        }
    }
}
