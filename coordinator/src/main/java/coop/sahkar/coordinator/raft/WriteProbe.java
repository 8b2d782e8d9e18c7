package coop.sahkar.coordinator.raft;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/**
 * Tests whether a directory is writable. Ratis does not report why it cannot create a log, and it
 * starts elections forever if it cannot persist its vote.
 */
final class WriteProbe {
    private static final String NAME = "probe";

    /** As much as the log preallocates at a time. */
    private static final int BYTES = 1 << 20;

    private WriteProbe() {}

    /** Returns the error from a test write; empty if it succeeded. */
    static Optional<IOException> writeError(Path directory) {
        Path file = directory.resolve(NAME);
        try {
            Files.createDirectories(directory);
            try {
                Files.write(file, new byte[BYTES]);
            } finally {
                Files.deleteIfExists(file);
            }
            return Optional.empty();
        } catch (IOException e) {
            return Optional.of(e);
        }
    }
}
