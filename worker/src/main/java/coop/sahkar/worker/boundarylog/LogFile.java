package coop.sahkar.worker.boundarylog;

import coop.sahkar.worker.stage.StageMessage.Frame;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.BitSet;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The oldest positions of one boundary log, spilled to disk as pages of consecutive positions.
 * Guarded by the lock of the logs, except for {@link Output}, which the disk's writer thread uses.
 */
final class LogFile {
    private final LogDisk disk;

    /** By first position. */
    private final NavigableMap<Integer, LogPage> pages = new TreeMap<>();

    private final BitSet slots = new BitSet();

    /** Null while there are no pages. */
    private @Nullable Output output;

    private boolean idle;
    private volatile boolean hasLostPages;

    /** The page that was read last, so that a replay in small steps reads it only once. */
    private @Nullable ReadPage lastRead;

    private record ReadPage(LogPage page, ByteBuffer bytes) {}

    LogFile(LogDisk disk) {
        this.disk = disk;
        disk.register(this);
    }

    boolean isIdle() {
        return idle;
    }

    void setIdle(boolean idle) {
        this.idle = idle;
        lastRead = null;
    }

    int pageCount() {
        return pages.size();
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
        return pages.firstKey();
    }

    /**
     * True if the last position ends a frame that requested a token. The file must not be empty.
     */
    boolean wantsToken() {
        return lastPage().wantsToken();
    }

    /** Returns how many of the last positions were draft tokens of that frame. */
    int draftCount() {
        return lastPage().draftCount();
    }

    /**
     * Appends consecutive frames of one codec that fit in one page. If they cannot be stored, the
     * whole file is cleared, because older positions are useless after a gap.
     */
    void add(List<Frame> frames) {
        if (!disk.canWrite() || !disk.allocatePage()) {
            truncate(0);
            return;
        }
        LogPage page = new LogPage(frames, slots.nextClearBit(0));
        slots.set(page.slot());
        disk.onWrite(page.size());
        pages.put(page.firstPosition(), page);
        Output target = output == null ? new Output() : output;
        output = target;
        if (!disk.write(() -> target.write(page))) {
            truncate(0);
        }
    }

    /** Discards the positions from {@code position} on. */
    void truncate(int position) {
        release(pages.tailMap(position, true));
        if (!pages.isEmpty()) {
            lastPage().truncate(position);
        }
    }

    /** Frees all pages of an idle session, or the oldest page of a running one. */
    void evict() {
        release(idle ? pages : pages.headMap(start(), true));
    }

    /** Returns a view of the pages that hold {@code position} and later positions, oldest first. */
    Collection<LogPage> pagesFrom(int position) {
        Map.Entry<Integer, LogPage> first = pages.floorEntry(position);
        boolean inside = first != null && position < first.getValue().endPosition();
        return pages.tailMap(first != null && inside ? first.getKey() : position, true).values();
    }

    /** Reads a page from {@code position} on; null if the page is lost. */
    @Nullable Frame read(LogPage page, int position) {
        ByteBuffer bytes =
                lastRead != null && lastRead.page() == page
                        ? lastRead.bytes()
                        : page.pendingBytes();
        if (bytes == null) {
            bytes = readBack(page);
        }
        lastRead = bytes == null ? null : new ReadPage(page, bytes);
        return bytes == null ? null : page.frame(position, bytes);
    }

    /** Frees the memory of the page that was read last. */
    void endRead() {
        lastRead = null;
    }

    /** Releases all pages and deletes the file. */
    void close() {
        truncate(0);
        disk.unregister(this);
    }

    private LogPage lastPage() {
        return pages.lastEntry().getValue();
    }

    /** Removes a view of the pages, and deletes the file if none is left. */
    private void release(Map<Integer, LogPage> removed) {
        if (removed.isEmpty()) {
            return;
        }
        for (LogPage page : removed.values()) {
            page.discard();
            slots.clear(page.slot());
            disk.releasePages(1);
        }
        removed.clear();
        lastRead = null;
        if (pages.isEmpty() && output != null) {
            disk.close(output::delete);
            output = null;
        }
    }

    /** Drops lost pages and all older ones. */
    private void dropLost() {
        if (hasLostPages) {
            hasLostPages = false;
            pages.descendingMap().values().stream()
                    .filter(LogPage::isLost)
                    .findFirst()
                    .ifPresent(newest -> release(pages.headMap(newest.firstPosition(), true)));
        }
    }

    private void markLost(LogPage page, String reason) {
        page.markLost();
        hasLostPages = true;
        disk.markFailed(reason);
    }

    private @Nullable ByteBuffer readBack(LogPage page) {
        PageFile source = output == null ? null : output.file;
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
            markLost(page, "checksum mismatch in a page");
        } catch (IOException e) {
            markLost(page, e.toString());
        }
        return null;
    }

    private long offsetOf(LogPage page) {
        return (long) page.slot() * disk.pageBytes();
    }

    /**
     * A file that is created with its first page. Writes are serialized and skip discarded pages,
     * so a slot can be reused whichever thread writes it.
     */
    private final class Output {
        private volatile @Nullable PageFile file;

        synchronized void write(LogPage page) {
            ByteBuffer bytes = page.pendingBytes();
            if (bytes == null) {
                return;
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
                markLost(page, e.toString());
            }
        }

        synchronized void delete() {
            PageFile openFile = file;
            try {
                if (openFile != null) {
                    openFile.close();
                }
            } catch (IOException e) {
                disk.markFailed(e.toString());
            }
        }
    }
}
