package coop.sahkar.proto;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.FloatBuffer;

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

    private Q8Blocks() {}

    /** Encodes whole blocks of finite values. */
    static ByteBuffer encode(ByteBuffer f32) {
        FloatBuffer in = f32.duplicate().order(ByteOrder.LITTLE_ENDIAN).asFloatBuffer();
        ByteBuffer out =
                ByteBuffer.allocate(in.remaining() / VALUES * BYTES).order(ByteOrder.LITTLE_ENDIAN);
        float[] block = new float[VALUES];
        byte[] quantized = new byte[VALUES];
        while (out.hasRemaining()) {
            in.get(block);
            int outlier = indexOfLargest(block);
            out.putInt((Float.floatToRawIntBits(block[outlier]) & ~INDEX_MASK) | outlier);
            block[outlier] = 0;
            float exactScale = Math.abs(block[indexOfLargest(block)]) / Byte.MAX_VALUE;
            int scaleBits =
                    (Float.floatToRawIntBits(exactScale) + BFLOAT_DROPPED_BITS)
                            & ~BFLOAT_DROPPED_BITS;
            float scale = Float.intBitsToFloat(scaleBits);
            for (int i = 0; i < VALUES; i++) {
                quantized[i] = scale == 0 ? 0 : (byte) Math.round(block[i] / scale);
            }
            out.putShort((short) (scaleBits >>> Short.SIZE)).put(quantized);
        }
        return out.flip();
    }

    private static int indexOfLargest(float[] block) {
        int largest = 0;
        for (int i = 1; i < VALUES; i++) {
            if (Math.abs(block[i]) > Math.abs(block[largest])) {
                largest = i;
            }
        }
        return largest;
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
