package coop.sahkar.worker.llama;

import static coop.sahkar.worker.llama.binding.GgmlTensor.MEMORY;
import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_SHORT_UNALIGNED;

import java.lang.foreign.MemorySegment;

/** Converts rows in native memory from Q8_0 to F16, through arrays, whose loops compile best. */
final class Dequantizer {
    /** A block has an F16 scale, and this many signed bytes. */
    private static final int BLOCK_VALUES = 32;

    private static final int BLOCK_BYTES = Short.BYTES + BLOCK_VALUES;

    private final byte[] blocks;
    private final short[] halves;

    /** Creates a converter for rows of this many values. */
    Dequantizer(int values) {
        blocks = new byte[values / BLOCK_VALUES * BLOCK_BYTES];
        halves = new short[values];
    }

    /** Converts the row at one address, and stores it at another. */
    void convert(long source, long target) {
        MemorySegment.copy(MEMORY, JAVA_BYTE, source, blocks, 0, blocks.length);
        for (int from = 0, to = 0; to < halves.length; from += BLOCK_BYTES, to += BLOCK_VALUES) {
            float scale =
                    Float.float16ToFloat(
                            (short) ((blocks[from] & 0xFF) | (blocks[from + 1] << Byte.SIZE)));
            for (int i = 0; i < BLOCK_VALUES; i++) {
                halves[to + i] = Float.floatToFloat16(scale * blocks[from + Short.BYTES + i]);
            }
        }
        MemorySegment.copy(halves, 0, MEMORY, JAVA_SHORT_UNALIGNED, target, halves.length);
    }
}
