package coop.sahkar.worker.llama;

import static coop.sahkar.worker.llama.binding.GgmlTensor.MEMORY;
import static java.lang.foreign.ValueLayout.JAVA_LONG;
import static java.lang.foreign.ValueLayout.JAVA_LONG_UNALIGNED;
import static java.nio.charset.StandardCharsets.US_ASCII;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;

/**
 * A tensor name to match while a graph is computed. It is compared in 8-byte words; only the first
 * 24 bytes count.
 */
final class TensorName {
    private static final int WORD_BYTES = Long.BYTES;
    private static final int WORDS = 3;

    private final long[] name = new long[WORDS];
    private final long[] mask = new long[WORDS];

    TensorName(String text) {
        byte[] terminated = (text + "\0").getBytes(US_ASCII);
        int compared = Math.min(terminated.length, WORDS * WORD_BYTES);
        try (Arena scratch = Arena.ofConfined()) {
            MemorySegment nameBytes = scratch.allocate((long) WORDS * WORD_BYTES, WORD_BYTES);
            MemorySegment maskBytes = scratch.allocate((long) WORDS * WORD_BYTES, WORD_BYTES);
            MemorySegment.copy(MemorySegment.ofArray(terminated), 0, nameBytes, 0, compared);
            maskBytes.asSlice(0, compared).fill((byte) 0xFF);
            for (int word = 0; word < WORDS; word++) {
                name[word] = nameBytes.getAtIndex(JAVA_LONG, word);
                mask[word] = maskBytes.getAtIndex(JAVA_LONG, word);
            }
        }
    }

    /** True if the C string at this address equals the name. */
    boolean matchesAt(long address) {
        for (int word = 0; word < WORDS; word++) {
            long actual = MEMORY.get(JAVA_LONG_UNALIGNED, address + (long) word * WORD_BYTES);
            if ((actual & mask[word]) != name[word]) {
                return false;
            }
        }
        return true;
    }
}
