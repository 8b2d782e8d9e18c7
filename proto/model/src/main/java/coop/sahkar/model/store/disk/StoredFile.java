package coop.sahkar.model.store.disk;

import java.nio.file.Path;

/**
 * A complete, verified file in the store, pinned against eviction until this handle is closed.
 *
 * @param path the file's path
 * @param bytes the file's size
 * @param release unpins the file
 */
public record StoredFile(Path path, long bytes, Runnable release) implements AutoCloseable {
    @Override
    public void close() {
        release.run();
    }
}
