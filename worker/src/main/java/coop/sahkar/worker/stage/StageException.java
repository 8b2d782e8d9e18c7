package coop.sahkar.worker.stage;

import java.io.Serial;

/**
 * Thrown if a shard cannot be loaded or the library rejects a batch. The message names a remedy.
 */
public sealed class StageException extends Exception permits KvCacheFullException {
    @Serial private static final long serialVersionUID = 1L;

    public StageException(String message) {
        super(message);
    }

    public StageException(String message, Throwable cause) {
        super(message, cause);
    }
}
