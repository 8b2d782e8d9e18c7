package coop.sahkar.worker.stage;

import java.io.Serial;

/** Thrown if a batch does not fit in the KV cache. It may fit after sequences are released. */
public final class KvCacheFullException extends StageException {
    @Serial private static final long serialVersionUID = 1L;

    public KvCacheFullException(String message) {
        super(message);
    }
}
