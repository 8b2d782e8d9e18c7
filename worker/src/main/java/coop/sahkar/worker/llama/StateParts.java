package coop.sahkar.worker.llama;

import coop.sahkar.worker.stage.KvDisk;
import coop.sahkar.worker.stage.KvDisk.KvFile;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * A list of llama.cpp's serialized states, in native memory or in a file. Of a file, only the part
 * in use is in memory.
 */
final class StateParts implements AutoCloseable {
    private static final int ALIGNMENT = 64;

    private final List<Long> sizes = new ArrayList<>();
    private final List<MemorySegment> buffers = new ArrayList<>();
    private @Nullable Arena memory;
    private @Nullable KvFile file;

    /** Creates an empty list in a file, or in memory if that is null. */
    StateParts(@Nullable KvFile file) {
        this.file = file;
    }

    /** Adds a part that {@code writer} fills; false if that or the disk fails. */
    @SuppressWarnings("MustBeClosedChecker") // close() closes the arena
    boolean add(long bytes, Predicate<MemorySegment> writer) {
        sizes.add(bytes);
        if (file != null) {
            try (Arena scratch = Arena.ofConfined()) {
                MemorySegment buffer = scratch.allocate(bytes, ALIGNMENT);
                return writer.test(buffer) && file.append(buffer);
            }
        }
        if (memory == null) {
            memory = Arena.ofConfined();
        }
        buffers.add(memory.allocate(bytes, ALIGNMENT));
        return writer.test(buffers.getLast());
    }

    /** Passes a part to {@code reader}; false if that or the disk fails. */
    boolean read(int part, Predicate<MemorySegment> reader) {
        if (file == null) {
            return reader.test(buffers.get(part));
        }
        try (Arena scratch = Arena.ofConfined()) {
            MemorySegment buffer = scratch.allocate(sizes.get(part), ALIGNMENT);
            return file.read(part, buffer) && reader.test(buffer);
        }
    }

    int count() {
        return sizes.size();
    }

    long memoryBytes() {
        return buffers.stream().mapToLong(MemorySegment::byteSize).sum();
    }

    /** Moves the parts to disk, unless they are there; false if they stay in memory. */
    boolean moveTo(KvDisk disk) {
        KvFile target = file == null ? disk.create(memoryBytes()) : null;
        if (target != null && buffers.stream().allMatch(target::append)) {
            close();
            file = target;
        }
        return file != null;
    }

    void setPinned(boolean pinned) {
        if (file != null) {
            file.setPinned(pinned);
        }
    }

    boolean isLost() {
        return file != null && file.isDeleted();
    }

    @Override
    public void close() {
        buffers.clear();
        if (memory != null) {
            memory.close();
            memory = null;
        }
        if (file != null) {
            file.close();
        }
    }
}
