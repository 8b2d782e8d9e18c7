package coop.sahkar.model.store.disk;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.Optional;
import java.util.TreeMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The size and times that a stored file had when its checksums were last verified. While they are
 * unchanged, the file is loaded without being hashed first, which would take minutes.
 */
public record FileStamp(String attributes) {
    private static final Logger LOG = LoggerFactory.getLogger(FileStamp.class);

    /** The coarsest resolution of a modification time, that of FAT. */
    private static final long TIME_RESOLUTION_MILLIS = 2_000;

    public static FileStamp of(Path file) throws IOException {
        // Unlike the modification time, ctime cannot be restored after a write.
        boolean hasCtime = file.getFileSystem().supportedFileAttributeViews().contains("unix");
        String names = hasCtime ? "unix:size,lastModifiedTime,ctime" : "size,lastModifiedTime";
        return new FileStamp(new TreeMap<>(Files.readAttributes(file, names)).toString());
    }

    /** Stamps a file that was just written, and backdates it so that any further write shows. */
    static FileStamp ofNewFile(Path file) throws IOException {
        long millis = Files.getLastModifiedTime(file).toMillis() - TIME_RESOLUTION_MILLIS;
        Files.setLastModifiedTime(file, FileTime.fromMillis(millis));
        return of(file);
    }

    /** Returns when a file was last verified; empty if never, or if it has changed since. */
    static Optional<Instant> verifiedAt(StoredPaths paths) {
        try {
            return Files.readString(paths.stamp()).equals(of(paths.file()).attributes)
                    ? Optional.of(Files.getLastModifiedTime(paths.stamp()).toInstant())
                    : Optional.empty();
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    /** Records a verification. If that fails, the file is only verified once more. */
    void save(StoredPaths paths, Instant now) {
        try {
            Files.writeString(paths.stamp(), attributes);
            Files.setLastModifiedTime(paths.stamp(), FileTime.from(now));
        } catch (IOException e) {
            LOG.warn("{} could not be written: {}", paths.stamp(), e.toString());
        }
    }
}
