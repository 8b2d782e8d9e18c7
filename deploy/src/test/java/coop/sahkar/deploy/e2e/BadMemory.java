package coop.sahkar.deploy.e2e;

import coop.sahkar.worker.gguf.GgufFile;
import coop.sahkar.worker.gguf.GgufTensor;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;

/**
 * Simulates faulty RAM by corrupting weights in a running worker after it has verified them. Works
 * only on Linux, and only on a process that this one started.
 */
final class BadMemory {
    /** llama.cpp aligns tensors to multiples of this many bytes. */
    private static final int ALIGNMENT = 32;

    private static final int WINDOW_BYTES = 1 << 20;

    /** Size of a Q8_0 block: its scale, which is left intact, and 32 values. */
    private static final int BLOCK_BYTES = 34;

    private static final int SCALE_BYTES = 2;

    private BadMemory() {}

    /**
     * Corrupts one matrix in each layer that the worker holds.
     *
     * @param model the model that the worker serves, in Q8_0
     * @return the number of matrices found
     */
    static int corrupt(long pid, Path model) throws IOException {
        Path process = Path.of("/proc", Long.toString(pid));
        int found = 0;
        try (GgufFile file = GgufFile.open(model);
                RandomAccessFile memory =
                        new RandomAccessFile(process.resolve("mem").toFile(), "rw")) {
            Map<Long, GgufTensor> byFirstBytes = new TreeMap<>();
            for (GgufTensor tensor : file.tensors()) {
                if (tensor.name().endsWith("ffn_down.weight")) {
                    byFirstBytes.put(firstBytes(file.data(tensor)), tensor);
                }
            }
            for (String line : Files.readAllLines(process.resolve("maps"))) {
                if (line.contains(" rw-p ")) {
                    String[] ends = line.substring(0, line.indexOf(' ')).split("-", 2);
                    long end = Long.parseLong(ends[1], 16);
                    for (long at = Long.parseLong(ends[0], 16); at < end; at += WINDOW_BYTES) {
                        int bytes = (int) Math.min(WINDOW_BYTES, end - at);
                        found += corrupt(memory, at, bytes, byFirstBytes);
                    }
                }
            }
        }
        return found;
    }

    private static long firstBytes(MemorySegment data) {
        return data.get(ValueLayout.JAVA_LONG_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN), 0);
    }

    private static int corrupt(
            RandomAccessFile memory, long at, int bytes, Map<Long, GgufTensor> byFirstBytes)
            throws IOException {
        byte[] window = new byte[bytes];
        try {
            memory.seek(at);
            memory.readFully(window);
        } catch (IOException unreadable) {
            return 0;
        }
        int found = 0;
        ByteBuffer words = ByteBuffer.wrap(window).order(ByteOrder.LITTLE_ENDIAN);
        for (int i = 0; i + Long.BYTES <= bytes; i += ALIGNMENT) {
            GgufTensor tensor = byFirstBytes.get(words.getLong(i));
            if (tensor != null) {
                scramble(memory, at + i, tensor.bytes());
                found++;
            }
        }
        return found;
    }

    private static void scramble(RandomAccessFile memory, long at, long bytes) throws IOException {
        byte[] weights = new byte[(int) bytes];
        memory.seek(at);
        memory.readFully(weights);
        byte[] noise = new byte[BLOCK_BYTES - SCALE_BYTES];
        Random random = new Random(at);
        for (int block = 0; block + BLOCK_BYTES <= weights.length; block += BLOCK_BYTES) {
            random.nextBytes(noise);
            System.arraycopy(noise, 0, weights, block + SCALE_BYTES, noise.length);
        }
        memory.seek(at);
        memory.write(weights);
    }
}
