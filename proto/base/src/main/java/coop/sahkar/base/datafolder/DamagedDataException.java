package coop.sahkar.base.datafolder;

import java.io.IOException;
import java.nio.file.Path;

/**
 * Thrown when a coordinator has lost acknowledged data, which only a backup or a peer still has.
 */
public final class DamagedDataException extends IOException {
    private static final long serialVersionUID = 1;

    public DamagedDataException(Path file, String problem) {
        super("%s is damaged: %s".formatted(file, problem));
    }
}
