package coop.sahkar.worker.store;

import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.charset.CharacterCodingException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A directory of shards, bounded in size. A file stands under its own name only when it is
 * complete; one found at start is checked, piece by piece, before it is used, and what is damaged
 * is fetched again. Safe for use by many threads; one process at a time.
 */
public final class TensorStore implements TensorCatalog {
    private static final Logger LOG = LoggerFactory.getLogger(TensorStore.class);

    /** Binary digits behind the first that are told of the room on a disk. */
    private static final int ROOM_DIGITS = 4;

    private final Time time;
    private final Path directory;
    private final FileOpener opener;
    private final StoreIndex shelf;
    private final ConcurrentMap<StoredKey, ReentrantLock> locks = new ConcurrentHashMap<>();

    private TensorStore(Path directory, long maxBytes, FileOpener opener, Time time) {
        this.time = time;
        this.directory = directory;
        this.opener = opener;
        this.shelf = new StoreIndex(maxBytes);
    }

    /**
     * Opens a store, creating its directory if need be.
     *
     * @param maxBytes disk space it may take
     */
    public static TensorStore open(Path directory, long maxBytes, Time time) throws IOException {
        return open(directory, maxBytes, FileOpener.DISK, time);
    }

    static TensorStore open(Path directory, long maxBytes, FileOpener opener, Time time)
            throws IOException {
        TensorStore store = new TensorStore(directory, maxBytes, opener, time);
        Files.createDirectories(directory);
        store.scan();
        return store;
    }

    /** Bytes its files take, those that are being fetched counted in full. */
    public long usedBytes() {
        return shelf.usedBytes();
    }

    /**
     * Bytes that its files could take in all, on a disk that others fill, too. The last digits are
     * left out: who plans with it need not hear of every file that somebody writes. At least 1,
     * since 0 says nothing.
     */
    public long roomBytes() {
        long room = Math.min(shelf.maxBytes(), shelf.usedBytes() + usable(directory));
        return Math.max(1, room & -(Long.highestOneBit(room) >> ROOM_DIGITS));
    }

    /** From now on these are not deleted to make room, and only these: nobody else has them. */
    public void lastCopies(Collection<ShardKey> shards) {
        Set<StoredKey> keys = new TreeSet<>();
        for (ShardKey shard : shards) {
            keys.add(StoredKey.shard(shard.modelId(), shard.span()));
            keys.add(StoredKey.keyValues(shard.modelId()));
        }
        shelf.lastCopies(keys);
    }

    /** Shards that lie here complete, whether anybody uses them now or not. */
    public List<ShardKey> shards() {
        return shelf.complete().stream().flatMap(key -> key.shard().stream()).toList();
    }

    private record ExistingFile(
            StoredKey key, long bytes, FileTime lastUse, @Nullable PieceIndex pieces) {}

    private void scan() throws IOException {
        List<ExistingFile> found = new ArrayList<>();
        try (var lists = Files.find(directory, 2, (path, _) -> isPieceList(path))) {
            for (Path list : lists.toList()) {
                look(list).ifPresent(found::add);
            }
        }
        found.sort(Comparator.comparing(ExistingFile::lastUse));
        found.forEach(one -> shelf.found(one.key(), one.bytes(), one.pieces()));
    }

    private static boolean isPieceList(Path path) {
        return String.valueOf(path.getFileName()).endsWith(StoredPaths.PIECES_SUFFIX);
    }

    private Optional<ExistingFile> look(Path list) throws IOException {
        String name = String.valueOf(list.getFileName());
        String label = name.substring(0, name.length() - StoredPaths.PIECES_SUFFIX.length());
        Path parent = list.getParent();
        try {
            StoredKey key =
                    new StoredKey(
                            parent == null ? "" : String.valueOf(parent.getFileName()), label);
            StoredPaths paths = paths(key);
            long bytes = Math.max(size(paths.whole()), size(paths.partial()));
            FileTime lastUse = Files.getLastModifiedTime(list);
            return Optional.of(new ExistingFile(key, bytes, lastUse, complete(paths)));
        } catch (IllegalArgumentException e) {
            LOG.warn("{} is not one of our files and is left alone", list);
            return Optional.empty();
        }
    }

    /** The pieces of a file that an earlier run completed. */
    private static @Nullable PieceIndex complete(StoredPaths paths) throws IOException {
        try {
            return Files.exists(paths.whole())
                    ? PieceIndex.decode(Files.readString(paths.pieces()))
                    : null;
        } catch (IllegalArgumentException | CharacterCodingException e) {
            LOG.warn("{} is damaged; its file is fetched again when it is needed", paths.pieces());
            return null;
        }
    }

    private static long size(Path path) throws IOException {
        return Files.exists(path) ? Files.size(path) : 0;
    }

    /**
     * Makes a file complete: takes it as it lies, or checks it, or fetches what it lacks.
     *
     * @throws StoreException if it cannot be had; what was fetched stays for the next try, unless
     *     the disk is full
     */
    StoredFile obtain(
            StoredKey key,
            ShardLayout layout,
            PieceFetcher fetcher,
            FetchProgress progress,
            Cancellation cancellation)
            throws StoreException, InterruptedException {
        ReentrantLock lock = locks.computeIfAbsent(key, _ -> new ReentrantLock());
        lock.lockInterruptibly();
        try {
            PieceIndex pieces = PieceIndex.of(layout);
            if (!shelf.hold(key, pieces)) {
                admit(key, layout.fileBytes());
                boolean kept = false;
                try {
                    fill(key, layout, fetcher, progress, cancellation);
                    shelf.checked(key, pieces);
                    kept = true;
                } finally {
                    if (!kept) {
                        shelf.release(key);
                    }
                }
            }
            progress.at(layout.pieceBytes(), layout.pieceBytes());
            return new StoredFile(
                    paths(key).whole(), layout.fileBytes(), RunOnce.of(() -> shelf.release(key)));
        } finally {
            lock.unlock();
        }
    }

    private void admit(StoredKey key, long bytes) throws StoreException {
        StoreIndex.Reservation room = shelf.admit(key, bytes);
        for (StoredKey evicted : room.evicted()) {
            LOG.info("{} of {} is deleted to make room", evicted.label(), evicted.modelId());
            try {
                paths(evicted).delete();
            } catch (IOException e) {
                LOG.warn("{} could not be deleted: {}", evicted.label(), e.toString());
            }
        }
        if (!room.fits()) {
            throw new StoreException(
                    ("%s of %s needs %d MB of disk, which is more than the %d MB that may be used%s."
                                    + " Allow more with --disk.")
                            .formatted(
                                    key.label(),
                                    key.modelId(),
                                    megabytes(bytes),
                                    shelf.maxBytes() / 1_000_000,
                                    room.heldBytes() == 0
                                            ? ""
                                            : " beside the %d MB of what is served now or lies nowhere else"
                                                    .formatted(megabytes(room.heldBytes()))));
        }
    }

    private void fill(
            StoredKey key,
            ShardLayout layout,
            PieceFetcher fetcher,
            FetchProgress progress,
            Cancellation cancellation)
            throws StoreException, InterruptedException {
        StoredPaths paths = paths(key);
        try {
            if (prepare(paths, layout, progress, cancellation)) {
                return;
            }
            shelf.lost(key);
            try (PartialFile file =
                    PartialFile.open(paths, layout, opener, progress, cancellation)) {
                new ParallelFetch(fetcher, cancellation).run(file.missing());
                file.finish();
            }
        } catch (IOException e) {
            throw broken(key, paths, e);
        }
    }

    /**
     * Settles what an earlier run left.
     *
     * @return whether the file is complete and right
     */
    private boolean prepare(
            StoredPaths paths,
            ShardLayout layout,
            FetchProgress progress,
            Cancellation cancellation)
            throws IOException {
        String expected = PieceIndex.of(layout).encode();
        Files.createDirectories(paths.whole().toAbsolutePath().getParent());
        if (!Files.exists(paths.pieces()) || !Files.readString(paths.pieces()).equals(expected)) {
            paths.delete();
            Files.writeString(paths.pieces(), expected);
            Files.setLastModifiedTime(paths.pieces(), FileTime.from(time.now()));
            return false;
        }
        Files.setLastModifiedTime(paths.pieces(), FileTime.from(time.now()));
        return Files.exists(paths.whole())
                && FileVerifier.passes(paths, layout, progress, cancellation);
    }

    /** Makes a sentence of a disk's failure; a full disk gets its space back. */
    private StoreException broken(StoredKey key, StoredPaths paths, IOException failure) {
        long free = usable(directory);
        String message = String.valueOf(failure.getMessage());
        boolean full = message.contains("No space left") || message.contains("not enough space");
        if (!full) {
            return new StoreException(
                    "%s could not be written: %s".formatted(paths.whole(), failure), failure);
        }
        try {
            paths.delete();
        } catch (IOException e) {
            LOG.warn("{} could not be deleted: {}", paths.partial(), e.toString());
        }
        return new StoreException(
                ("the disk under %s is full (%d MB were left), so %s of %s could not be stored."
                                + " Free some space or lend less of it.")
                        .formatted(
                                paths.whole().getParent(),
                                megabytes(free),
                                key.label(),
                                key.modelId()),
                failure);
    }

    private static long usable(Path folder) {
        try {
            return Files.getFileStore(folder).getUsableSpace();
        } catch (IOException e) {
            return 0;
        }
    }

    @Override
    public Optional<Handle> find(String modelId, String piece) {
        return shelf.locate(modelId, piece).flatMap(this::open);
    }

    private Optional<Handle> open(StoreIndex.Location location) {
        Runnable release = () -> shelf.release(location.key());
        try {
            FileChannel channel =
                    FileChannel.open(paths(location.key()).whole(), StandardOpenOption.READ);
            Piece piece = location.placed().piece();
            return Optional.of(
                    new FileRange(
                            channel,
                            location.placed().position(),
                            piece.bytes(),
                            RunOnce.of(() -> close(channel, release))));
        } catch (IOException e) {
            release.run();
            LOG.warn("a stored file has gone: {}", e.toString());
            return Optional.empty();
        }
    }

    private static void close(FileChannel channel, Runnable release) {
        try (channel) {
            release.run();
        } catch (IOException e) {
            LOG.debug("closing a stored file failed", e);
        }
    }

    private StoredPaths paths(StoredKey key) {
        return StoredPaths.of(directory.resolve(key.modelId()), key.label());
    }

    private static long megabytes(long bytes) {
        return (bytes + 999_999) / 1_000_000;
    }
}
