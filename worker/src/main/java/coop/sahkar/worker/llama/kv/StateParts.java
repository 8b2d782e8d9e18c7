package coop.sahkar.worker.llama.kv;

import coop.sahkar.worker.stage.KvDisk;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * A list of llama.cpp's serialized states, in native memory or in a file. Of a file, only the part
 * in use is in memory.
 */
public final class StateParts implements AutoCloseable {
    private static final int ALIGNMENT = 64;

    private final List<PartRange> ranges = new ArrayList<>();
    private final List<MemorySegment> buffers = new ArrayList<>();
    private final List<PartFile.Stored> entries = new ArrayList<>();
    private @Nullable Arena memory;
    private PartFile file;
    private boolean onDisk;

    /**
     * Creates an empty list.
     *
     * @param file may have some of the parts already; open if they go to disk
     */
    public StateParts(PartFile file, boolean onDisk) {
        this.file = file;
        this.onDisk = onDisk;
    }

    /** Adds a part that is in the file already; false if it must be {@linkplain #add added}. */
    boolean reuse(PartRange range) {
        PartFile.Entry entry = onDisk ? file.find(range) : null;
        if (entry != null) {
            ranges.add(range);
            entries.add(entry);
        }
        return entry != null;
    }

    /** Adds a part that {@code writer} fills; false if that or the disk fails. */
    @SuppressWarnings("MustBeClosedChecker") // close() closes the arena
    public boolean add(PartRange range, long bytes, Predicate<MemorySegment> writer) {
        ranges.add(range);
        if (onDisk) {
            try (Arena scratch = Arena.ofConfined()) {
                MemorySegment buffer = scratch.allocate(bytes, ALIGNMENT);
                return writer.test(buffer) && write(range, buffer);
            }
        }
        if (memory == null) {
            memory = Arena.ofConfined();
        }
        buffers.add(memory.allocate(bytes, ALIGNMENT));
        return writer.test(buffers.getLast());
    }

    private boolean write(PartRange range, MemorySegment state) {
        PartFile.Entry kept = file.find(range);
        PartFile.Stored entry = kept == null ? file.append(range, state) : kept;
        return entry != null && entries.add(entry);
    }

    /** Passes a part to {@code reader}; false if that or the disk fails. */
    public boolean read(int part, Predicate<MemorySegment> reader) {
        if (!onDisk) {
            return reader.test(buffers.get(part));
        }
        try (Arena scratch = Arena.ofConfined()) {
            MemorySegment buffer = scratch.allocate(entries.get(part).bytes(), ALIGNMENT);
            return file.read(entries.get(part), buffer) && reader.test(buffer);
        }
    }

    public int count() {
        return ranges.size();
    }

    public long memoryBytes() {
        return buffers.stream().mapToLong(MemorySegment::byteSize).sum();
    }

    /** Moves the parts to disk, unless they are there; false if they stay in memory. */
    public boolean moveTo(KvDisk disk) {
        if (!onDisk && file.open(disk, memoryBytes())) {
            entries.clear();
            onDisk =
                    IntStream.range(0, count()).allMatch(i -> write(ranges.get(i), buffers.get(i)));
        }
        if (onDisk) {
            freeMemory();
        }
        return onDisk;
    }

    /** Gives up the file, so that {@link #close} does not delete it. */
    public PartFile takeFile() {
        PartFile taken = file;
        file = new PartFile();
        taken.markRedundant();
        return taken;
    }

    public void setPinned(boolean pinned) {
        file.setPinned(pinned && onDisk);
    }

    public boolean isLost() {
        return onDisk && file.isLost();
    }

    private void freeMemory() {
        buffers.clear();
        if (memory != null) {
            memory.close();
            memory = null;
        }
    }

    @Override
    public void close() {
        freeMemory();
        file.close();
    }
}
