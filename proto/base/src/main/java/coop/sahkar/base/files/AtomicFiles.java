package coop.sahkar.base.files;

import coop.sahkar.proto.files.DurableFiles;
import coop.sahkar.proto.tls.PrivateFiles;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;

/** Replaces files atomically and durably, even if the process, the machine or the disk fails. */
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

    /** Like {@link #write}, for text in UTF-8. */
    public static void writeString(Path file, String text) throws IOException {
        write(file, text.getBytes(StandardCharsets.UTF_8));
    }

    /** Like {@link #write}, for content that need not fit into memory. */
    public static <T> T stream(Path file, Content<T> content) throws IOException {
        Path partial = partial(file);
        try {
            T result;
            try (OutputStream out = new BufferedOutputStream(Files.newOutputStream(partial))) {
                result = content.writeTo(out);
            }
            DurableFiles.rename(partial, file);
            return result;
        } catch (IOException | RuntimeException e) {
            Files.deleteIfExists(partial);
            throw e;
        }
    }

    /** Like {@link #stream}, for a file that only its owner may read. */
    public static <T> T streamPrivately(Path file, Content<T> content) throws IOException {
        PrivateFiles.create(partial(file));
        return stream(file, content);
    }

    private static Path partial(Path file) {
        return file.resolveSibling(file.getFileName() + ".partial");
    }
}
