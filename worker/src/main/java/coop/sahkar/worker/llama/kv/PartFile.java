package coop.sahkar.worker.llama.kv;

import coop.sahkar.worker.llama.kv.PagedState.Page;
import coop.sahkar.worker.stage.DiskCopy;
import coop.sahkar.worker.stage.ImageSpans;
import coop.sahkar.worker.stage.KvDisk;
import coop.sahkar.worker.stage.KvDisk.KvFile;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The parts of one sequence on disk. The file outlives a restore, and each later offload adds only
 * the positions that it lacks: chats that take turns would otherwise write all of their KV in every
 * turn.
 */
public final class PartFile implements DiskCopy {
    /** A part in the file. */
    sealed interface Stored permits Entry, PagedState {
        long bytes();
    }

    /** Consecutive positions, and their number in the file. */
    record Entry(PartRange range, int number, long bytes) implements Stored {}

    /** The parts that a later offload can keep, by their first position. */
    private final NavigableMap<Integer, Entry> reusable = new TreeMap<>();

    /** The whole states of the last offload that reached the file, in their order. */
    private final List<PagedState> wholeStates = new ArrayList<>();

    /** How many of them this offload has replaced. */
    private int replaced;

    private @Nullable KvFile file;
    private int appended;

    /** The session's first position that may have changed since the file was written. */
    private int changedFrom = Integer.MAX_VALUE;

    @Override
    public void truncate(int position) {
        changedFrom = Math.min(changedFrom, position);
    }

    /**
     * Frees the parts that no longer fit a sequence. A part that was cut short stays, unless
     * restoring it would take more cells than the sequence has. One whose sliding window was pruned
     * goes.
     */
    void retain(ImageSpans images, int length, int windowFirst) {
        if (isLost()) {
            close();
        }
        int unchanged = images.ropeEnd(Math.min(changedFrom, length));
        int end = images.ropeEnd(length);
        changedFrom = Integer.MAX_VALUE;
        for (Entry entry : List.copyOf(reusable.values())) {
            PartRange old = entry.range();
            if (old.first() >= unchanged
                    || old.storedEnd() > end
                    || old.windowFirst() != Math.clamp(windowFirst, old.first(), old.storedEnd())) {
                reusable.remove(old.first());
                Objects.requireNonNull(file).free(entry.number());
            } else if (old.end() > unchanged) {
                PartRange cut =
                        new PartRange(old.first(), unchanged, old.storedEnd(), old.windowFirst());
                reusable.put(old.first(), new Entry(cut, entry.number(), entry.bytes()));
            }
        }
        replaced = 0;
    }

    /**
     * Divides the positions below {@code end} into the parts of this file, and new ones between
     * them.
     */
    List<PartRange> divide(int end, int maxPositions, int windowFirst) {
        List<PartRange> ranges = new ArrayList<>();
        for (int first = 0; first < end; first = ranges.getLast().end()) {
            Entry entry = reusable.get(first);
            int next = Objects.requireNonNullElse(reusable.higherKey(first), end);
            ranges.add(
                    entry == null
                            ? PartRange.of(first, Math.min(next, first + maxPositions), windowFirst)
                            : entry.range());
        }
        return ranges;
    }

    /** Returns the part with this range; null if it must be written. */
    @Nullable Entry find(PartRange range) {
        return range.isWhole() ? null : reusable.get(range.first());
    }

    /**
     * Prepares to hold a sequence of about this size; false if the disk refuses what is missing.
     */
    public boolean open(KvDisk disk, long totalBytes) {
        if (file != null && !isLost()) {
            long keptBytes =
                    Stream.concat(reusable.values().stream(), wholeStates.stream())
                            .mapToLong(Stored::bytes)
                            .sum();
            return file.extend(Math.max(0, totalBytes - keptBytes));
        }
        close();
        file = disk.create(totalBytes);
        return file != null;
    }

    /** Adds a part to the open file; null on failure. */
    @Nullable Stored append(PartRange range, MemorySegment state) {
        KvFile open = Objects.requireNonNull(file);
        if (range.isWhole()) {
            return replaceWholeState(open, state);
        }
        if (!open.append(state)) {
            return null;
        }
        Entry entry = new Entry(range, appended++, state.byteSize());
        reusable.put(range.first(), entry);
        return entry;
    }

    /** Writes the pages that the state's earlier version lacks. A failure deletes the file. */
    private @Nullable PagedState replaceWholeState(KvFile open, MemorySegment state) {
        if (replaced == wholeStates.size()) {
            wholeStates.add(PagedState.EMPTY);
        }
        PagedState earlier = wholeStates.get(replaced);
        List<Page> pages = earlier.divide(state, open.pageBytes());
        Set<Page> kept = new HashSet<>(pages);
        earlier.pages().stream()
                .filter(page -> !kept.contains(page))
                .forEach(page -> open.free(page.number()));
        boolean written =
                open.extend(
                        pages.stream()
                                .filter(page -> page.number() == PagedState.UNWRITTEN)
                                .mapToLong(Page::bytes)
                                .sum());
        long offset = 0;
        for (int i = 0; written && i < pages.size(); i++) {
            Page page = pages.get(i);
            if (page.number() == PagedState.UNWRITTEN) {
                written = open.append(state.asSlice(offset, page.bytes()));
                pages.set(i, page.writtenAs(appended++));
            }
            offset += page.bytes();
        }
        if (!written) {
            open.close();
            return null;
        }
        wholeStates.set(replaced, new PagedState(pages));
        return wholeStates.get(replaced++);
    }

    boolean read(Stored part, MemorySegment target) {
        KvFile open = file;
        if (open == null) {
            return false;
        }
        return switch (part) {
            case Entry entry -> open.read(entry.number(), target);
            case PagedState state -> state.read(open, target);
        };
    }

    void setPinned(boolean pinned) {
        if (file != null) {
            file.setPinned(pinned);
        }
    }

    void markRedundant() {
        if (file != null) {
            file.markRedundant();
        }
    }

    boolean isLost() {
        return file != null && file.isDeleted();
    }

    /** Deletes the file. It can be {@linkplain #open opened} again, without parts. */
    @Override
    public void close() {
        if (file != null) {
            file.close();
            file = null;
        }
        reusable.clear();
        wholeStates.clear();
        replaced = 0;
        appended = 0;
    }
}
