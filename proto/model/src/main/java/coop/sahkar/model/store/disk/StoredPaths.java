package coop.sahkar.model.store.disk;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * The paths that belong to one stored file.
 *
 * @param file the file itself; exists only when it is complete
 * @param partial the file during the download
 * @param journal the download progress of {@code partial}
 * @param pieces the {@link PieceIndex}
 */
record StoredPaths(Path file, Path partial, Path journal, Path pieces) {
    static final String PIECES_SUFFIX = ".pieces";

    static StoredPaths of(Path directory, String fileName) {
        return new StoredPaths(
                directory.resolve(fileName),
                directory.resolve(fileName + ".partial"),
                directory.resolve(fileName + ".journal"),
                directory.resolve(fileName + PIECES_SUFFIX));
    }

    void delete() throws IOException {
        Files.deleteIfExists(file);
        Files.deleteIfExists(partial);
        Files.deleteIfExists(journal);
        Files.deleteIfExists(pieces);
    }
}
