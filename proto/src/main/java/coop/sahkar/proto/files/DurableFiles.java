package coop.sahkar.proto.files;

import coop.sahkar.proto.Internal;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.ClosedByInterruptException;
import java.nio.channels.FileChannel;
import java.nio.file.AtomicMoveNotSupportedException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileAttribute;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * File operations whose result survives a power cut once they return. Syncing a file saves only its
 * content; its name is saved by syncing its directory.
 */
@Internal
public final class DurableFiles {
    private static final Logger LOG = LoggerFactory.getLogger(DurableFiles.class);
    private static final boolean WINDOWS = File.separatorChar != '/';
    private static final AtomicBoolean WARNED = new AtomicBoolean();

    private DurableFiles() {}

    /** Creates a directory and its missing parents, and returns it. */
    public static Path createDirectories(Path directory, FileAttribute<?>... attributes)
            throws IOException {
        List<Path> missing = new ArrayList<>();
        for (Path path = directory.toAbsolutePath();
                path != null && !Files.exists(path);
                path = path.getParent()) {
            missing.add(path);
        }
        Files.createDirectories(directory, attributes);
        for (Path path : missing) {
            syncName(path);
        }
        return directory;
    }

    /**
     * Syncs a file or a directory tree and renames it over the target, atomically if the file
     * system supports that. Returns the target.
     */
    public static Path rename(Path source, Path target) throws IOException {
        sync(source);
        try {
            Files.move(source, target, StandardCopyOption.ATOMIC_MOVE);
        } catch (AtomicMoveNotSupportedException e) {
            Files.move(source, target, StandardCopyOption.REPLACE_EXISTING);
        }
        syncName(target);
        return target;
    }

    /** Syncs the content of a file or a directory tree, without following symbolic links. */
    public static void sync(Path root) throws IOException {
        try (Stream<Path> paths = Files.walk(root)) {
            for (Path path : paths.toList()) {
                if (Files.isDirectory(path, LinkOption.NOFOLLOW_LINKS)) {
                    syncDirectory(path);
                } else if (!Files.isSymbolicLink(path)) {
                    force(path);
                }
            }
        } catch (UncheckedIOException e) {
            throw e.getCause();
        }
    }

    /** Syncs the creation, renaming or deletion of a file or directory. */
    public static void syncName(Path path) throws IOException {
        Path parent = path.toAbsolutePath().getParent();
        if (WINDOWS && Files.isRegularFile(path)) {
            forceIfSupported(path); // This also flushes the NTFS journal, which has the name.
        } else if (parent != null) {
            syncDirectory(parent);
        }
    }

    /** Syncs the names in a directory, except on Windows, where Java cannot open one. */
    public static void syncDirectory(Path directory) throws IOException {
        if (!WINDOWS) {
            forceIfSupported(directory);
        }
    }

    /** Some network file systems refuse to sync a directory, and Java hides the error number. */
    private static void forceIfSupported(Path path) throws IOException {
        try {
            force(path);
        } catch (ClosedByInterruptException | NoSuchFileException e) {
            throw e;
        } catch (IOException e) {
            if (!WARNED.getAndSet(true)) {
                LOG.warn(
                        "{} cannot be synced ({}), so a power cut may undo its latest changes",
                        path,
                        e.toString());
            }
        }
    }

    private static void force(Path path) throws IOException {
        try (FileChannel channel =
                FileChannel.open(
                        path, WINDOWS ? StandardOpenOption.WRITE : StandardOpenOption.READ)) {
            channel.force(true);
        }
    }
}
