package coop.sahkar.worker.llama.kv;

import static java.lang.foreign.ValueLayout.JAVA_LONG_UNALIGNED;

import com.google.common.hash.HashCode;
import com.google.common.hash.Hashing;
import coop.sahkar.worker.stage.KvDisk.KvFile;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * A serialized state as a list of pages, so that its next version writes only those that changed.
 *
 * <p>llama.cpp cannot divide some models' sequences by position. Their state is one tensor after
 * the other, and new positions lengthen each and shift the rest. As rsync does, {@link #divide}
 * therefore looks for the earlier pages at every offset, by a cheap key first and then by a digest.
 */
record PagedState(List<Page> pages) implements PartFile.Stored {
    static final PagedState EMPTY = new PagedState(List.of());

    /** In place of the number of a page that is not in the file yet. */
    static final int UNWRITTEN = -1;

    /** Every size in a state is even. */
    private static final int STEP_BYTES = 2;

    private static final int FILTER_BITS = 22;

    /** An odd multiplier that mixes well: 2^64 divided by the golden ratio. */
    private static final long MIX = 0x9E3779B97F4A7C15L;

    /**
     * At most a page of the file.
     *
     * @param number its number in the file
     */
    record Page(int number, int bytes, long key, HashCode digest) {
        Page writtenAs(int newNumber) {
            return new Page(newNumber, bytes, key, digest);
        }
    }

    @Override
    public long bytes() {
        return pages.stream().mapToLong(Page::bytes).sum();
    }

    /** Fills {@code target}, which has the state's size; false on failure. */
    boolean read(KvFile file, MemorySegment target) {
        long offset = 0;
        for (Page page : pages) {
            if (!file.read(page.number, target.asSlice(offset, page.bytes))) {
                return false;
            }
            offset += page.bytes;
        }
        return true;
    }

    /** Divides the next version into full pages of this one, and unwritten ones between them. */
    List<Page> divide(MemorySegment state, int pageBytes) {
        Map<Long, Page> candidates = new HashMap<>();
        BitSet filter = new BitSet();
        for (Page page : pages) {
            if (page.bytes == pageBytes) {
                candidates.put(page.key, page);
                filter.set(filterBit(page.key));
            }
        }
        List<Page> divided = new ArrayList<>();
        long end = 0;
        long offset = 0;
        while (offset + pageBytes <= state.byteSize() && !candidates.isEmpty()) {
            long key = key(state, offset, pageBytes);
            // Each page is compared once, so that a repetitive state costs no more digests.
            Page page = filter.get(filterBit(key)) ? candidates.remove(key) : null;
            if (page != null && page.digest.equals(digest(state.asSlice(offset, pageBytes)))) {
                addUnwritten(state.asSlice(end, offset - end), pageBytes, divided);
                divided.add(page);
                offset += pageBytes;
                end = offset;
            } else {
                offset += STEP_BYTES;
            }
        }
        addUnwritten(state.asSlice(end), pageBytes, divided);
        return divided;
    }

    private static void addUnwritten(MemorySegment gap, int pageBytes, List<Page> target) {
        for (long offset = 0; offset < gap.byteSize(); offset += pageBytes) {
            int bytes = (int) Math.min(pageBytes, gap.byteSize() - offset);
            long key = bytes == pageBytes ? key(gap, offset, pageBytes) : 0;
            target.add(new Page(UNWRITTEN, bytes, key, digest(gap.asSlice(offset, bytes))));
        }
    }

    /** Samples the start, the middle and the end of the page at an offset. */
    private static long key(MemorySegment state, long offset, int pageBytes) {
        long key = state.get(JAVA_LONG_UNALIGNED, offset) * MIX;
        key = (key + state.get(JAVA_LONG_UNALIGNED, offset + pageBytes / 2)) * MIX;
        return (key + state.get(JAVA_LONG_UNALIGNED, offset + pageBytes - Long.BYTES)) * MIX;
    }

    private static int filterBit(long key) {
        return (int) (key >>> (Long.SIZE - FILTER_BITS));
    }

    private static HashCode digest(MemorySegment page) {
        return Hashing.sha256().hashBytes(page.asByteBuffer());
    }
}
