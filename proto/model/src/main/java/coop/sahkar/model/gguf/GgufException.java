package coop.sahkar.model.gguf;

import java.io.IOException;
import java.io.Serial;

/**
 * Thrown for an unusable GGUF file or manifest. The message names the file, the problem and its
 * location.
 */
public final class GgufException extends IOException {
    @Serial private static final long serialVersionUID = 1L;

    /** Appended to messages about a corrupt or malformed file. */
    static final String REMEDY = "; download it again, or use another file of that model";

    private final boolean truncated;

    public GgufException(String message) {
        this(message, false);
    }

    GgufException(String message, boolean truncated) {
        super(message);
        this.truncated = truncated;
    }

    /** True if the data was valid up to its last byte, but more was needed. */
    boolean isTruncated() {
        return truncated;
    }
}
