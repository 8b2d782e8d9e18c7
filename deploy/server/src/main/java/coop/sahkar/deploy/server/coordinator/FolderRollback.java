package coop.sahkar.deploy.server.coordinator;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Removes what a failed {@code coordinator init} added to the data folder, and nothing else. */
final class FolderRollback {
    private static final Logger LOG = LoggerFactory.getLogger(FolderRollback.class);

    private final Path folder;
    private final List<Path> existing;

    private FolderRollback(Path folder, List<Path> existing) {
        this.folder = folder;
        this.existing = existing;
    }

    /**
     * Records what the folder, which need not exist, contains now.
     *
     * @throws IOException if it cannot be listed
     */
    static FolderRollback of(Path folder) throws IOException {
        return new FolderRollback(folder, contents(folder));
    }

    /** Deletes the files and folders that were added since. A failure is only logged. */
    void rollBack() {
        try {
            for (Path path : contents(folder)) {
                if (!existing.contains(path)) {
                    Files.delete(path);
                }
            }
        } catch (IOException e) {
            LOG.warn("Delete {} before you repeat the command: {}", folder, e.toString());
        }
    }

    /** Everything below the folder, children before their parents. */
    private static List<Path> contents(Path folder) throws IOException {
        if (!Files.isDirectory(folder)) {
            return List.of();
        }
        try (Stream<Path> paths = Files.walk(folder.toRealPath())) {
            return paths.skip(1).sorted(Comparator.reverseOrder()).toList();
        } catch (UncheckedIOException e) {
            throw new IOException(e.getMessage(), e);
        }
    }
}
