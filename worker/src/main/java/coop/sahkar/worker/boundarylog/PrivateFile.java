package coop.sahkar.worker.boundarylog;

import coop.sahkar.proto.tls.PrivateFiles;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.PosixFilePermissions;

/**
 * A page file that other users cannot read. It has mode 600 and, where the OS allows, is unlinked
 * as soon as it is open, so it disappears however the process exits.
 */
final class PrivateFile implements PageFile {
    private static final String PREFIX = "rows-";

    private final FileChannel channel;

    private PrivateFile(FileChannel channel) {
        this.channel = channel;
    }

    /** Creates the directory if needed and deletes files left by a crash. */
    static void prepare(Path directory) throws IOException {
        Files.createDirectories(directory);
        if (Files.getFileAttributeView(directory, PosixFileAttributeView.class) != null) {
            Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwx------"));
        }
        PrivateFiles.restrictAcl(directory);
        try (DirectoryStream<Path> leftovers = Files.newDirectoryStream(directory, PREFIX + "*")) {
            for (Path file : leftovers) {
                Files.delete(file);
            }
        }
    }

    static PrivateFile create(Path directory) throws IOException {
        // Created with mode 600 before any data is written.
        Path path = Files.createTempFile(directory, PREFIX, "");
        return new PrivateFile(
                FileChannel.open(
                        path,
                        StandardOpenOption.READ,
                        StandardOpenOption.WRITE,
                        StandardOpenOption.DELETE_ON_CLOSE));
    }

    @Override
    public void write(ByteBuffer bytes, long offset) throws IOException {
        long next = offset;
        while (bytes.hasRemaining()) {
            next += channel.write(bytes, next);
        }
    }

    @Override
    public void read(ByteBuffer into, long offset) throws IOException {
        long next = offset;
        while (into.hasRemaining()) {
            int read = channel.read(into, next);
            if (read < 0) {
                throw new EOFException("the file ends at " + next);
            }
            next += read;
        }
    }

    @Override
    public void close() throws IOException {
        channel.close();
    }
}
