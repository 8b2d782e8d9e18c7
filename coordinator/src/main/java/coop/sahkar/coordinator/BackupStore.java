package coop.sahkar.coordinator;

import coop.sahkar.base.datafolder.BackupFiles;
import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.log.SegmentStore;
import coop.sahkar.governance.record.Segment;
import coop.sahkar.governance.record.SegmentSource;
import coop.sahkar.proto.files.DurableFiles;
import coop.sahkar.proto.tls.PrivateFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A directory of daily backups of the replicated state; the last seven are retained. Other files in
 * it are left alone.
 */
public final class BackupStore {
    public static final long INTERVAL_MILLIS = TimeUnit.DAYS.toMillis(1);

    static final int MAX_BACKUPS = 7;

    private static final Logger LOG = LoggerFactory.getLogger(BackupStore.class);
    private static final String INCOMPLETE_FILE = "incomplete.backup";

    private final Path directory;
    private final LongSupplier usableBytes;

    /** Creates the store; the directory is created with the first backup. */
    public BackupStore(Path directory) {
        this(directory, directory.toFile()::getUsableSpace);
    }

    BackupStore(Path directory, LongSupplier usableBytes) {
        this.directory = directory;
        this.usableBytes = usableBytes;
    }

    /** Returns the creation time of the newest backup; empty if there is none. */
    public Optional<Instant> newest() throws IOException {
        return BackupFiles.newest(directory);
    }

    /** Makes the backups of earlier releases private. The directory may be a shared one. */
    void restrictAccess() throws IOException {
        BackupFiles.list(directory).forEach(PrivateFiles::restrict);
        PrivateFiles.restrict(directory.resolve(INCOMPLETE_FILE));
    }

    /**
     * Returns whether a backup is due. A backup dated in the future, from before a clock
     * correction, does not count.
     */
    boolean isDue(long nowMillis) throws IOException {
        long newest = newest().map(Instant::toEpochMilli).orElse(Long.MIN_VALUE);
        return newest > nowMillis || nowMillis - INTERVAL_MILLIS >= newest;
    }

    /**
     * A written backup.
     *
     * @param missing the record's segments that it lacks
     */
    record Saved(Path file, List<Segment> missing) {}

    /**
     * Writes a backup and deletes the oldest ones beyond the retention limit. One that lacks
     * segments replaces only the previous such backup, since older complete ones may have them.
     */
    Saved save(PoolBackup backup, SegmentSource segments) throws IOException {
        PrivateFiles.folder(directory);
        Path latest = directory.resolve(INCOMPLETE_FILE);
        freeSpace(
                backup.estimatedBytes(),
                segments.missing(backup.state().governance().record()).isEmpty());
        List<Segment> missing =
                AtomicFiles.streamPrivately(latest, out -> backup.writeTo(out, segments));
        if (!missing.isEmpty()) {
            return new Saved(latest, missing);
        }
        Path file =
                directory.resolve(BackupFiles.name(Instant.ofEpochMilli(backup.madeAtMillis())));
        DurableFiles.rename(latest, file);
        List<Path> backups =
                BackupFiles.list(directory).stream().filter(other -> !other.equals(file)).toList();
        for (Path old : backups.subList(0, Math.max(0, backups.size() - MAX_BACKUPS + 1))) {
            Files.deleteIfExists(old);
        }
        return new Saved(file, missing);
    }

    /**
     * Deletes the oldest backups, but never the newest, while the next one would fill the disk and
     * thus stop the coordinator.
     */
    private void freeSpace(long bytes, boolean mayDelete) throws IOException {
        List<Path> backups = new ArrayList<>(BackupFiles.list(directory));
        while (usableBytes.getAsLong() < bytes + SegmentStore.RESERVED_BYTES) {
            if (!mayDelete || backups.size() < 2) {
                throw new IOException(
                        "%s needs %s MiB of free space: free some, or choose another disk with --backup"
                                .formatted(directory, (bytes + SegmentStore.RESERVED_BYTES) >> 20));
            }
            LOG.warn("deleting {} to make space for the next backup", backups.getFirst());
            Files.delete(backups.removeFirst());
        }
    }
}
