package coop.sahkar.deploy.cli.support;

import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.XdgFolders;
import coop.sahkar.proto.files.DurableFiles;
import coop.sahkar.proto.tls.PrivateFiles;
import java.io.IOException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The {@code --data} option: the base folder for persistent data. */
public final class DataOptions {
    @Option(
            names = "--data",
            paramLabel = "DIR",
            description = {
                "Keep data under this folder. Default: ~/.local/share/sahkar.",
                "Each coordinator and each worker on a machine needs its own subfolder;"
                        + " give a second worker a different --data."
                        + SavedOptions.NOT_REMEMBERED
            })
    private @Nullable Path data;

    /** The folder from the command line; null for the default. */
    public @Nullable Path explicitFolder() {
        return data;
    }

    /** The absolute path of a subfolder, which may not exist. */
    public Path path(String subfolder) {
        Path base = data == null ? XdgFolders.data(System.getenv()) : data;
        return base.resolve(subfolder).toAbsolutePath();
    }

    /** Returns a subfolder that only its owner can open, creating it if necessary. */
    public Path createFolder(String subfolder) {
        Path folder = path(subfolder);
        try {
            PrivateFiles.restrict(DurableFiles.createDirectories(folder));
            return folder;
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The data folder %s cannot be created (%s); choose another with --data."
                            .formatted(folder, FileErrors.reason(e)),
                    e);
        }
    }
}
