package coop.sahkar.deploy.cli.model;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/** Validates the model argument of commands that accept only local files. */
public final class ModelFile {
    private ModelFile() {}

    /** Rejects an unreadable file; null means that none was given. */
    public static void requireReadable(@Nullable Path file) {
        if (file != null && !Files.isReadable(file)) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "%s is not a readable file; specify a GGUF file on this machine."
                            .formatted(file));
        }
    }
}
