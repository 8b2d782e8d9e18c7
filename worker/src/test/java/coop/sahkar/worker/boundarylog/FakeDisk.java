package coop.sahkar.worker.boundarylog;

import coop.sahkar.model.store.disk.WriteBudget;
import coop.sahkar.worker.diskcache.DiskCache;
import coop.sahkar.worker.engine.session.ShardCache;
import coop.sahkar.worker.stage.KvDisk;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * An in-memory disk that runs writes only when the test steps it. The test can also make it full or
 * corrupt its files.
 */
public final class FakeDisk {
    /** Pending I/O tasks. */
    public final ArrayDeque<Runnable> tasks = new ArrayDeque<>();

    public final List<FakeFile> files = new ArrayList<>();
    public final int pages;
    public final LogDisk disk;
    public final WriteBudget writes = new WriteBudget();
    public long spareBytes = Long.MAX_VALUE;
    public boolean full;
    public int reads;

    public FakeDisk(int pages, int pageBytes) {
        this.pages = pages;
        this.disk =
                new LogDisk(
                        this::createFile,
                        tasks::add,
                        pageBytes,
                        (long) pages * pageBytes,
                        writes,
                        () -> spareBytes);
    }

    /** Returns an enabled disk cache with its files on this disk. */
    public DiskCache cache(long budgetBytes) {
        DiskCache cache =
                new DiskCache(this::createFile, () -> Long.MAX_VALUE / 2, budgetBytes, writes);
        cache.setEnabled(true);
        return cache;
    }

    /** Returns ample space for offloaded KV state on this disk. */
    public KvDisk kvDisk() {
        return new ShardCache(cache(1L << 30));
    }

    /** Cuts off the last byte of every file. */
    public void truncateFiles() {
        files.forEach(file -> file.bytes = Arrays.copyOf(file.bytes, file.bytes.length - 1));
    }

    /** Runs the next pending task. */
    public void step() {
        tasks.removeFirst().run();
    }

    /** Runs all pending tasks. */
    public void settle() {
        while (!tasks.isEmpty()) {
            step();
        }
    }

    /** Returns the total size of the files in bytes. */
    public int size() {
        return files.stream().mapToInt(file -> file.bytes.length).sum();
    }

    public FakeFile createFile() {
        FakeFile file = new FakeFile();
        files.add(file);
        return file;
    }

    public final class FakeFile implements PageFile {
        byte[] bytes = new byte[0];

        @Override
        public void write(ByteBuffer from, long offset) throws IOException {
            if (full) {
                throw new IOException("No space left on device");
            }
            int end = (int) offset + from.remaining();
            if (bytes.length < end) {
                bytes = Arrays.copyOf(bytes, end);
            }
            from.get(bytes, (int) offset, from.remaining());
        }

        @Override
        public void read(ByteBuffer into, long offset) throws IOException {
            reads++;
            if (offset + into.remaining() > bytes.length) {
                throw new EOFException("the file ends at " + bytes.length);
            }
            into.put(bytes, (int) offset, into.remaining());
        }

        @Override
        public void close() {
            files.remove(this);
        }
    }
}
