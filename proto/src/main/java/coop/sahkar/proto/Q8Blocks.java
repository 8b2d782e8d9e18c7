package coop.sahkar.proto;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.FloatBuffer;
import java.nio.IntBuffer;

/**
 * The {@link HiddenCodec#Q8} encoding. A few channels of a hidden state are thousands of times
 * larger than the rest and would take all precision from their neighbours, so each block stores its
 * largest value separately. A block of 64 values is, little-endian:
 *
 * <pre>
 * 4 bytes   the largest value: the upper 24 bits of its F32, and its index in the low byte
 * 2 bytes   the scale, as bfloat16: the second largest magnitude / 127, rounded up
 * 64 bytes  each value / scale, rounded; 0 in place of the largest
 * </pre>
 */
final class Q8Blocks {
    static final int VALUES = 64;
    static final int BYTES = Integer.BYTES + Short.BYTES + VALUES;

    private static final int INDEX_MASK = 0xff;
    private static final int BFLOAT_DROPPED_BITS = 0xffff;

    /** Adding this rounds a small float to an integer, and leaves that in the lowest bits. */
    private static final float ROUNDER = 0x1.8p23f;

    private Q8Blocks() {}

    /** Encodes whole blocks of finite values. */
    static ByteBuffer encode(ByteBuffer f32) {
        IntBuffer in = f32.duplicate().order(ByteOrder.LITTLE_ENDIAN).asIntBuffer();
        ByteBuffer out =
                ByteBuffer.allocate(in.remaining() / VALUES * BYTES).order(ByteOrder.LITTLE_ENDIAN);
        int[] block = new int[VALUES];
        byte[] quantized = new byte[VALUES];
        while (out.hasRemaining()) {
            in.get(block);
            int outlier = indexOf(block, HiddenStates.largestMagnitude(block));
            out.putInt((block[outlier] & ~INDEX_MASK) | outlier);
            block[outlier] = 0;
            float exactScale =
                    Float.intBitsToFloat(HiddenStates.largestMagnitude(block)) / Byte.MAX_VALUE;
            int scaleBits =
                    (Float.floatToRawIntBits(exactScale) + BFLOAT_DROPPED_BITS)
                            & ~BFLOAT_DROPPED_BITS;
            quantize(block, scaleBits == 0 ? 1 : Float.intBitsToFloat(scaleBits), quantized);
            out.putShort((short) (scaleBits >>> Short.SIZE)).put(quantized);
        }
        return out.flip();
    }

    private static int indexOf(int[] block, int magnitude) {
        int index = 0;
        while ((block[index] & Integer.MAX_VALUE) != magnitude) {
            index++;
        }
        return index;
    }

    private static void quantize(int[] block, float scale, byte[] quantized) {
        for (int i = 0; i < VALUES; i++) {
            quantized[i] =
                    (byte)
                            Float.floatToRawIntBits(
                                    Float.intBitsToFloat(block[i]) / scale + ROUNDER);
        }
    }

    /** True if whole blocks can only decode to finite values. */
    static boolean isFinite(ByteBuffer source) {
        ByteBuffer in = source.slice().order(ByteOrder.LITTLE_ENDIAN);
        for (int at = 0; at < in.limit(); at += BYTES) {
            float scale = Float.intBitsToFloat(in.getShort(at + Integer.BYTES) << Short.SIZE);
            if (!Float.isFinite(in.getFloat(at)) || !Float.isFinite(scale * Byte.MIN_VALUE)) {
                return false;
            }
        }
        return true;
    }

    /** Decodes whole blocks. Any bytes are accepted, but may yield values that are not finite. */
    static void decode(ByteBuffer source, ByteBuffer target) {
        ByteBuffer in = source.duplicate().order(ByteOrder.LITTLE_ENDIAN);
        FloatBuffer out = target.duplicate().order(ByteOrder.LITTLE_ENDIAN).asFloatBuffer();
        float[] block = new float[VALUES];
        byte[] quantized = new byte[VALUES];
        while (in.hasRemaining()) {
            int outlier = in.getInt();
            float scale = Float.intBitsToFloat(in.getShort() << Short.SIZE);
            in.get(quantized);
            for (int i = 0; i < VALUES; i++) {
                block[i] = quantized[i] * scale;
            }
            block[(outlier & INDEX_MASK) % VALUES] = Float.intBitsToFloat(outlier & ~INDEX_MASK);
            out.put(block);
        }
    }
}
