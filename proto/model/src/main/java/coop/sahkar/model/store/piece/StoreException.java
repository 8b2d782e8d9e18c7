package coop.sahkar.model.store.piece;

import java.io.Serial;

/**
 * Thrown if a shard cannot be obtained or a model cannot be published. The message gives the cause
 * and a remedy.
 */
public final class StoreException extends Exception {
    @Serial private static final long serialVersionUID = 1L;

    public StoreException(String message) {
        super(message);
    }

    public StoreException(String message, Throwable cause) {
        super(message, cause);
    }
}
