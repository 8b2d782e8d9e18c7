package coop.sahkar.base.files;

import java.io.BufferedOutputStream;
import java.io.File;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.AtomicMoveNotSupportedException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;

/** Writes files atomically, even if the process, the machine or the disk fails. */
public final class AtomicFiles {
    private AtomicFiles() {}

    /** Writes a file's content, and returns a result. */
    @FunctionalInterface
    public interface Content<T> {
        T writeTo(OutputStream out) throws IOException;
    }

    /**
     * Replaces a file's content; on failure the old content remains.
     *
     * @throws IOException if it cannot be written, for example on a full disk
     */
    public static void write(Path file, byte[] content) throws IOException {
        stream(
                file,
                out -> {
                    out.write(content);
                    return file;
                });
    }

    /** Like {@link #write}, for content that need not fit into memory. */
    public static <T> T stream(Path file, Content<T> content) throws IOException {
        T result;
        Path partial = file.resolveSibling(file.getFileName() + ".partial");
        try (FileChannel channel =
                FileChannel.open(
                        partial,
                        StandardOpenOption.CREATE,
                        StandardOpenOption.TRUNCATE_EXISTING,
                        StandardOpenOption.WRITE)) {
            OutputStream out = new BufferedOutputStream(Channels.newOutputStream(channel));
            result = content.writeTo(out);
            out.flush();
            channel.force(true);
        } catch (IOException | RuntimeException e) {
            Files.deleteIfExists(partial);
            throw e;
        }
        Files.move(
                partial, file, StandardCopyOption.ATOMIC_MOVE, StandardCopyOption.REPLACE_EXISTING);
        return result;
    }

    /**
     * Renames a file over the target, atomically if the file system supports it. Does not sync the
     * file to disk.
     */
    public static void rename(Path source, Path target) throws IOException {
        try {
            Files.move(source, target, StandardCopyOption.ATOMIC_MOVE);
        } catch (AtomicMoveNotSupportedException e) {
            Files.move(source, target, StandardCopyOption.REPLACE_EXISTING);
        }
    }

    /** Makes the names in a directory survive a power loss. */
    public static void syncDirectory(Path directory) throws IOException {
        if (File.separatorChar == '/') { // Windows cannot open a directory.
            try (FileChannel channel = FileChannel.open(directory)) {
                channel.force(true);
            }
        }
    }
}
