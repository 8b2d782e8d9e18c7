package coop.sahkar.model.store.disk;

import coop.sahkar.proto.files.DurableFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.SortedMap;

/**
 * The paths that belong to one stored file.
 *
 * @param file the file itself; exists only when it is complete
 * @param partial the file during the download
 * @param journal the download progress of {@code partial}
 * @param pieces the {@link PieceIndex}
 * @param stamp the {@link FileStamp}
 */
record StoredPaths(Path file, Path partial, Path journal, Path pieces, Path stamp) {
    static final String PIECES_SUFFIX = ".pieces";

    static StoredPaths of(Path directory, String fileName) {
        return new StoredPaths(
                directory.resolve(fileName),
                directory.resolve(fileName + ".partial"),
                directory.resolve(fileName + ".journal"),
                directory.resolve(fileName + PIECES_SUFFIX),
                directory.resolve(fileName + ".verified"));
    }

    void delete() throws IOException {
        Files.deleteIfExists(stamp);
        Files.deleteIfExists(file);
        Files.deleteIfExists(partial);
        Files.deleteIfExists(journal);
        Files.deleteIfExists(pieces);
    }

    /** Turns the complete file into a partial download that has these bytes of each piece. */
    void reopen(SortedMap<Integer, Long> pieceBytes) throws IOException {
        Files.deleteIfExists(stamp);
        DownloadJournal.create(journal, pieceBytes).close();
        DurableFiles.rename(file, partial);
    }
}
