package coop.sahkar.worker.boundarylog;

import coop.sahkar.worker.stage.StageMessage.Frame;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayDeque;
import java.util.BitSet;
import java.util.Iterator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The oldest positions of one boundary log, spilled to disk as pages of consecutive positions; the
 * oldest page is discarded first. Confined to the engine's thread, except {@link #write} and {@link
 * #delete}, which run on the disk's writer thread. Reusing a slot is safe because that thread
 * writes in order.
 */
final class LogFile {
    private final LogDisk disk;
    private final ArrayDeque<LogPage> pages = new ArrayDeque<>();
    private final BitSet slots = new BitSet();

    private boolean used;

    /** Created by the writer thread with the first page. */
    private volatile @Nullable PageFile file;

    LogFile(LogDisk disk) {
        this.disk = disk;
    }

    int pageBytes() {
        return disk.pageBytes();
    }

    boolean isEmpty() {
        dropLost();
        return pages.isEmpty();
    }

    /** Returns the first position. The file must not be empty. */
    int start() {
        return pages.getFirst().firstPosition();
    }

    /**
     * True if the last position ends a frame that requested a token. The file must not be empty.
     */
    boolean wantsToken() {
        return pages.getLast().wantsToken();
    }

    /** Returns how many of the last positions were draft tokens of that frame. */
    int draftCount() {
        return pages.getLast().draftCount();
    }

    /**
     * Appends consecutive frames of one codec that fit in one page. If they cannot be stored, the
     * whole file is cleared, because older positions are useless after a gap.
     */
    void add(List<Frame> frames) {
        if (!disk.canWrite() || !allocatePage()) {
            clear();
            return;
        }
        LogPage page = new LogPage(frames, slots.nextClearBit(0));
        slots.set(page.slot());
        pages.addLast(page);
        used = true;
        if (!disk.write(() -> write(page))) {
            clear();
        }
    }

    /** Discards the positions from {@code position} on. */
    void truncate(int position) {
        while (!pages.isEmpty() && pages.getLast().firstPosition() >= position) {
            release(pages.removeLast());
        }
        if (!pages.isEmpty()) {
            pages.getLast().truncate(position);
        }
    }

    /** Returns the pages that hold {@code position} and later positions, oldest first. */
    List<LogPage> pagesFrom(int position) {
        return pages.stream().filter(page -> page.endPosition() > position).toList();
    }

    /** Reads a page from {@code position} on; null if the page is lost. */
    @Nullable Frame read(LogPage page, int position) {
        ByteBuffer bytes = page.pendingBytes();
        if (bytes == null) {
            bytes = readBack(page);
        }
        return bytes == null ? null : page.frame(position, bytes);
    }

    /** Releases all pages and deletes the file. */
    void close() {
        clear();
        if (used) {
            disk.close(this::delete);
        }
    }

    private boolean allocatePage() {
        if (disk.tryAllocatePage()) {
            return true;
        }
        if (pages.isEmpty()) {
            return false;
        }
        LogPage oldest = pages.removeFirst();
        oldest.discard();
        slots.clear(oldest.slot());
        return true;
    }

    private void clear() {
        while (!pages.isEmpty()) {
            release(pages.removeLast());
        }
    }

    private void release(LogPage page) {
        page.discard();
        slots.clear(page.slot());
        disk.releasePages(1);
    }

    /** Drops lost pages and all older ones. */
    private void dropLost() {
        boolean lost = false;
        for (Iterator<LogPage> newest = pages.descendingIterator(); newest.hasNext(); ) {
            LogPage page = newest.next();
            lost |= page.isLost();
            if (lost) {
                newest.remove();
                release(page);
            }
        }
    }

    private @Nullable ByteBuffer readBack(LogPage page) {
        PageFile source = file;
        if (page.isLost() || source == null) {
            return null;
        }
        try {
            ByteBuffer bytes = ByteBuffer.allocate(page.size());
            source.read(bytes, offsetOf(page));
            bytes.flip();
            if (page.matches(bytes)) {
                return bytes.asReadOnlyBuffer().order(ByteOrder.LITTLE_ENDIAN);
            }
            disk.markFailed("checksum mismatch in a page");
        } catch (IOException e) {
            disk.markFailed(e.toString());
        }
        page.markLost();
        return null;
    }

    private long offsetOf(LogPage page) {
        return (long) page.slot() * disk.pageBytes();
    }

    private void write(LogPage page) {
        ByteBuffer bytes = page.pendingBytes();
        if (bytes == null) {
            return; // discarded in the meantime
        }
        try {
            PageFile target = file;
            if (target == null) {
                target = disk.newFile();
                file = target;
            }
            long checksum = LogPage.checksum(bytes);
            target.write(bytes, offsetOf(page));
            page.markWritten(checksum);
        } catch (IOException e) {
            page.markLost();
            disk.markFailed(e.toString());
        }
    }

    private void delete() {
        PageFile openFile = file;
        if (openFile != null) {
            try {
                openFile.close();
            } catch (IOException e) {
                disk.markFailed(e.toString());
            }
        }
    }
}
