package coop.sahkar.coordinator.log;

import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.governance.record.Segment;
import coop.sahkar.governance.record.SegmentFile;
import coop.sahkar.governance.record.SegmentSource;
import coop.sahkar.proto.files.DurableFiles;
import coop.sahkar.proto.record.Merkle;
import java.io.FileInputStream;
import java.io.FileNotFoundException;
import java.io.IOException;
import java.io.InputStream;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A coordinator's directory of sealed record segments. Files are immutable and written atomically.
 * A file that does not match its checksum gets the suffix {@code .damaged}, and is then missing.
 * Reading a missing segment fetches it from the other coordinators. Thread-safe.
 */
public final class SegmentStore implements SegmentSource {
    /** Fetched segments and backups leave this much disk space for the Raft log. */
    public static final long RESERVED_BYTES = 128L << 20;

    private static final Logger LOG = LoggerFactory.getLogger(SegmentStore.class);
    private static final int MAX_CACHED_SEGMENTS = 3;

    private final Path directory;

    /** Least recently used first. Guarded by this. */
    private final LinkedHashMap<Segment, SegmentFile> cache = new LinkedHashMap<>();

    /** The segments whose files were seen with the right length. */
    private final Set<Segment> present = ConcurrentHashMap.newKeySet();

    private volatile SegmentSource peers = SegmentSource.NONE;

    /** Creates the store; the directory is created with the first segment. */
    public SegmentStore(Path directory) {
        this.directory = directory;
    }

    /** Returns the store that belongs to a Raft log: the directory {@code record} beside it. */
    public static SegmentStore beside(Path logDirectory) {
        return new SegmentStore(logDirectory.toAbsolutePath().resolveSibling("record"));
    }

    /** Sets where missing segments are fetched from. */
    public void setPeers(SegmentSource others) {
        peers = others;
    }

    public Path path(Segment segment) {
        return directory.resolve(
                String.format(
                        Locale.ROOT, "%010d-%010d.segment", segment.start(), segment.end() - 1));
    }

    /** Makes a segment durable. Repeating this, as a replayed log does, needs no disk space. */
    public synchronized void write(SegmentFile file) throws IOException {
        if (readFile(file.segment()).isEmpty()) {
            Files.createDirectories(directory);
            AtomicFiles.write(path(file.segment()), file.bytes());
        }
        // Also for an existing file, whose writer may have been killed before it synced the names.
        DurableFiles.syncName(path(file.segment()));
        DurableFiles.syncName(directory);
    }

    /** Writes the segment that a transition has sealed, if it has sealed one. */
    public void writeSealed(MerkleLog before, MerkleLog after) throws IOException {
        if (after.sealedSize() > before.sealedSize()) {
            write(SegmentFile.of(before, after.sealedSize()));
        }
    }

    @Override
    public Optional<SegmentFile> read(Segment segment) {
        return readLocal(segment).or(() -> fetch(segment));
    }

    /** Reads a segment without asking other coordinators. */
    public synchronized Optional<SegmentFile> readLocal(Segment segment) {
        Optional<SegmentFile> file =
                Optional.ofNullable(cache.get(segment)).or(() -> readFile(segment));
        file.ifPresent(found -> cache.putLast(segment, found));
        if (cache.size() > MAX_CACHED_SEGMENTS) {
            cache.pollFirstEntry();
        }
        return file;
    }

    @Override
    public Optional<byte[]> readHash(Segment segment, int offset) {
        try (RandomAccessFile file = new RandomAccessFile(path(segment).toFile(), "r")) {
            byte[] hash = new byte[Merkle.HASH_BYTES];
            file.seek(offset);
            file.readFully(hash);
            return Optional.of(hash);
        } catch (IOException _) {
            return SegmentSource.super.readHash(segment, offset);
        }
    }

    /** Fetches a missing segment unless the disk is too full; returns whether it is stored now. */
    public boolean repair(Segment segment) {
        return isPresent(segment)
                || (hasSpaceFor(segment) && fetch(segment).isPresent() && isPresent(segment));
    }

    /** Fetches a segment from the other coordinators, and stores it if the disk allows. */
    private Optional<SegmentFile> fetch(Segment segment) {
        Optional<SegmentFile> file = peers.read(segment);
        try {
            if (file.isPresent() && hasSpaceFor(segment)) {
                write(file.get());
            }
        } catch (IOException e) {
            LOG.warn("cannot write {}: {}; free some disk space", path(segment), e.toString());
        }
        return file;
    }

    @Override
    public List<Segment> missing(MerkleLog record) {
        return record.segments().stream().filter(segment -> !isPresent(segment)).toList();
    }

    /** Verifies one segment's file, and lets {@link #missing} look for all files again. */
    public synchronized void scrub(Segment segment) {
        present.clear();
        var _ = readFile(segment);
    }

    private boolean hasSpaceFor(Segment segment) {
        Path disk = Files.isDirectory(directory) ? directory : directory.getParent();
        return disk != null
                && disk.toFile().getUsableSpace() >= RESERVED_BYTES + segment.fileBytes();
    }

    private boolean isPresent(Segment segment) {
        if (!present.contains(segment) && path(segment).toFile().length() == segment.fileBytes()) {
            present.add(segment);
        }
        return present.contains(segment);
    }

    private Optional<SegmentFile> readFile(Segment segment) {
        Path path = path(segment);
        try (InputStream in = new FileInputStream(path.toFile())) {
            byte[] bytes = in.readNBytes(segment.fileBytes() + 1);
            if (segment.matches(bytes)) {
                return Optional.of(new SegmentFile(segment, bytes));
            }
            setAside(path, "its checksum does not match");
        } catch (FileNotFoundException e) {
            LOG.debug("cannot open {}", path, e);
        } catch (IOException e) {
            setAside(path, e.toString());
        }
        present.remove(segment);
        return Optional.empty();
    }

    private static void setAside(Path path, String problem) {
        LOG.warn("{} is damaged ({}), and will be fetched from another coordinator", path, problem);
        try {
            Files.move(
                    path,
                    path.resolveSibling(path.getFileName() + ".damaged"),
                    StandardCopyOption.REPLACE_EXISTING);
        } catch (IOException e) {
            LOG.warn("cannot rename {}: {}; delete it", path, e.toString());
        }
    }
}
