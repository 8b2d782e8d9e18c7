package coop.sahkar.deploy.cli;

import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/** A model that somebody names to a command which takes files only. */
final class ModelFile {
    private ModelFile() {}

    /** Refuses one that cannot be read; null, none was named. */
    static void check(@Nullable Path named) {
        if (named != null && !Files.isReadable(named)) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "%s is no file that can be read; name a GGUF file on this machine."
                            .formatted(named));
        }
    }
}
