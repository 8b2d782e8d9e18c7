package coop.sahkar.deploy.e2e;

import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.gguf.GgufTensor;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Map;
import java.util.TreeMap;

/**
 * Simulates faulty RAM by corrupting weights in a running worker after it has verified them. Works
 * only on Linux, and only on a process that this one started.
 */
final class BadMemory {
    /** llama.cpp aligns tensors to multiples of this many bytes. */
    private static final int ALIGNMENT = 32;

    /** A small Java heap lies below this. It may keep a downloaded matrix, and its objects move. */
    private static final long JAVA_HEAP_END = 1L << 32;

    private static final int WINDOW_BYTES = 1 << 20;

    private BadMemory() {}

    /**
     * Sets to zero the matrices through which a layer adds its result, so that it is skipped.
     *
     * @param model the model that the worker serves, in Q8_0
     * @return the number of matrices that were found
     */
    static int skipLayer(long pid, Path model, int layer) throws IOException {
        Path process = Path.of("/proc", Long.toString(pid));
        Map<Long, byte[]> matrices = matricesByFirstBytes(model, layer);
        int corrupted = 0;
        try (RandomAccessFile memory =
                new RandomAccessFile(process.resolve("mem").toFile(), "rw")) {
            for (String line : Files.readAllLines(process.resolve("maps"))) {
                if (line.contains(" rw-p ")) {
                    for (Map.Entry<Long, byte[]> matrix : find(memory, line, matrices).entrySet()) {
                        memory.seek(matrix.getKey());
                        memory.write(new byte[matrix.getValue().length]);
                        corrupted++;
                    }
                }
            }
        }
        return corrupted;
    }

    private static Map<Long, byte[]> matricesByFirstBytes(Path model, int layer)
            throws IOException {
        Map<Long, byte[]> matrices = new TreeMap<>();
        try (GgufFile file = GgufFile.open(model)) {
            for (GgufTensor tensor : file.tensors()) {
                if (tensor.name()
                        .matches("blk\\." + layer + "\\.(ffn_down|attn_output)\\.weight")) {
                    byte[] weights = file.data(tensor).toArray(ValueLayout.JAVA_BYTE);
                    matrices.put(ByteBuffer.wrap(weights).getLong(), weights);
                }
            }
        }
        return matrices;
    }

    /**
     * Returns the whole matrices in a mapping, by address. A network buffer often keeps the start
     * of one, followed by other data.
     *
     * @param mapping a line of {@code /proc/PID/maps}
     */
    private static Map<Long, byte[]> find(
            RandomAccessFile memory, String mapping, Map<Long, byte[]> byFirstBytes) {
        Map<Long, byte[]> found = new TreeMap<>();
        String[] ends = mapping.substring(0, mapping.indexOf(' ')).split("-", 2);
        long start = Math.max(JAVA_HEAP_END, Long.parseLong(ends[0], 16));
        long end = Long.parseLong(ends[1], 16);
        for (long at = start; at < end; at += WINDOW_BYTES) {
            ByteBuffer window =
                    ByteBuffer.wrap(read(memory, at, (int) Math.min(WINDOW_BYTES, end - at)));
            for (int i = 0; i + Long.BYTES <= window.limit(); i += ALIGNMENT) {
                byte[] weights = byFirstBytes.get(window.getLong(i));
                if (weights != null
                        && Arrays.equals(weights, read(memory, at + i, weights.length))) {
                    found.put(at + i, weights);
                }
            }
        }
        return found;
    }

    /** Returns no bytes if the range is not mapped. */
    private static byte[] read(RandomAccessFile memory, long at, int length) {
        byte[] bytes = new byte[length];
        try {
            memory.seek(at);
            memory.readFully(bytes);
            return bytes;
        } catch (IOException unreadable) {
            return new byte[0];
        }
    }
}
