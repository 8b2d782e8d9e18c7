package coop.sahkar.worker.llama.kv;

import coop.sahkar.worker.stage.KvDisk;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;

/** A disk in memory whose pages are as much smaller than real ones as a test model's KV is. */
final class SmallPageDisk implements KvDisk {
    static final int PAGE_BYTES = 1024;

    long writtenBytes;
    long usedBytes;
    long maxExtension = Long.MAX_VALUE;

    @Override
    public KvFile create(long bytes) {
        return new MemoryFile();
    }

    private final class MemoryFile implements KvFile {
        private final Map<Integer, byte[]> parts = new HashMap<>();
        private int appended;
        private boolean deleted;

        @Override
        public int pageBytes() {
            return PAGE_BYTES;
        }

        @Override
        public boolean append(MemorySegment part) {
            parts.put(appended++, part.toArray(ValueLayout.JAVA_BYTE));
            writtenBytes += part.byteSize();
            usedBytes += part.byteSize();
            return true;
        }

        @Override
        public boolean read(int part, MemorySegment target) {
            target.copyFrom(MemorySegment.ofArray(Objects.requireNonNull(parts.get(part))));
            return true;
        }

        @Override
        public void free(int part) {
            usedBytes -= Objects.requireNonNull(parts.remove(part)).length;
        }

        @Override
        public void markRedundant() {}

        @Override
        public boolean extend(long bytes) {
            return bytes <= maxExtension;
        }

        @Override
        public void setPinned(boolean pinned) {}

        @Override
        public boolean isDeleted() {
            return deleted;
        }

        @Override
        public void close() {
            parts.values().forEach(part -> usedBytes -= part.length);
            parts.clear();
            deleted = true;
        }
    }
}
