package coop.sahkar.worker.boundarylog;

import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.concurrent.Executor;

/**
 * An in-memory spill disk for boundary logs, used in simulations. The caller controls when writes
 * happen and when the disk is full.
 */
public final class SimulatedDisk {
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

    private final class MemoryFile implements PageFile {
        private byte[] bytes = new byte[0];

        @Override
        public void write(ByteBuffer from, long offset) throws IOException {
            if (full) {
                throw new IOException("No space left on device");
            }
            pagesWritten++;
            int end = (int) offset + from.remaining();
            if (bytes.length < end) {
                bytes = Arrays.copyOf(bytes, end);
            }
            from.get(bytes, (int) offset, from.remaining());
        }

        @Override
        public void read(ByteBuffer into, long offset) throws IOException {
            if (offset + into.remaining() > bytes.length) {
                throw new EOFException("the file ends at " + bytes.length);
            }
            pagesRead++;
            into.put(bytes, (int) offset, into.remaining());
        }

        @Override
        public void close() {
            bytes = new byte[0];
        }
    }
}
