package coop.sahkar.worker.boundarylog;

import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.concurrent.Executor;

/**
 * An in-memory spill disk for boundary logs, used in simulations. The caller controls when writes
 * happen and when the disk is full.
 */
public final class SimulatedDisk {
    private static final int BLOCK_BYTES = 64;
    private static final byte[] ZEROS = new byte[16_384];

    private final LogStorage storage;
    private boolean full;
    private int pagesWritten;
    private int pagesRead;

    /**
     * Creates an empty disk.
     *
     * @param memoryBytes memory that logs use before they spill
     * @param pages capacity in pages
     * @param writer runs tasks later, in order, on the engines' thread
     */
    public SimulatedDisk(long memoryBytes, int pages, int pageBytes, Executor writer) {
        long capacityBytes = (long) pages * pageBytes;
        this.storage =
                LogStorage.withDisk(
                        memoryBytes,
                        new LogDisk(MemoryFile::new, writer, pageBytes, capacityBytes));
    }

    /** Returns the storage that the worker's logs share. */
    public LogStorage storage() {
        return storage;
    }

    /** Makes writes fail or succeed from now on. */
    public void setFull(boolean full) {
        this.full = full;
    }

    /** Returns the number of pages written. */
    public int pagesWritten() {
        return pagesWritten;
    }

    /** Returns the number of pages read back. */
    public int pagesRead() {
        return pagesRead;
    }

    /** A sparse file: the wide rows of a simulated model are almost all zeros. */
    private final class MemoryFile implements PageFile {
        private final NavigableMap<Long, byte[]> blocks = new TreeMap<>();
        private long length;

        @Override
        public void write(ByteBuffer from, long offset) throws IOException {
            if (full) {
                throw new IOException("No space left on device");
            }
            pagesWritten++;
            ByteBuffer rest = from.slice();
            long end = offset + rest.remaining();
            from.position(from.limit());
            length = Math.max(length, end);
            splitAt(offset);
            splitAt(end);
            blocks.subMap(offset, end).clear();
            while (skipZeros(rest)) {
                byte[] block = new byte[Math.min(BLOCK_BYTES, rest.remaining())];
                blocks.put(offset + rest.position(), block);
                rest.get(block);
            }
        }

        /** Returns false if only zeros remained. */
        private static boolean skipZeros(ByteBuffer bytes) {
            while (bytes.hasRemaining()) {
                int count = Math.min(bytes.remaining(), ZEROS.length);
                int zeros =
                        bytes.slice(bytes.position(), count)
                                .mismatch(ByteBuffer.wrap(ZEROS, 0, count));
                bytes.position(bytes.position() + (zeros < 0 ? count : zeros));
                if (zeros >= 0) {
                    return true;
                }
            }
            return false;
        }

        private void splitAt(long offset) {
            Map.Entry<Long, byte[]> entry = blocks.lowerEntry(offset);
            if (entry != null && entry.getKey() + entry.getValue().length > offset) {
                byte[] block = entry.getValue();
                int kept = (int) (offset - entry.getKey());
                blocks.put(entry.getKey(), Arrays.copyOf(block, kept));
                blocks.put(offset, Arrays.copyOfRange(block, kept, block.length));
            }
        }

        @Override
        public void read(ByteBuffer into, long offset) throws IOException {
            long end = offset + into.remaining();
            if (end > length) {
                throw new EOFException("the file ends at " + length);
            }
            pagesRead++;
            ByteBuffer target = into.slice();
            while (into.hasRemaining()) {
                into.put(ZEROS, 0, Math.min(into.remaining(), ZEROS.length));
            }
            splitAt(offset);
            splitAt(end);
            blocks.subMap(offset, end)
                    .forEach((at, block) -> target.put((int) (at - offset), block));
        }

        @Override
        public void close() {
            blocks.clear();
            length = 0;
        }
    }
}
