package coop.sahkar.base.process;

import java.nio.file.Path;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Paths of the installed distribution, which the launcher script passes as system properties. */
public final class SahkarHome {
    private SahkarHome() {}

    public static Path folder() {
        return requirePathProperty("sahkar.home");
    }

    /** The distribution folder; null if the JVM was not started by the launcher. */
    public static @Nullable Path folderOrNull() {
        return Optional.ofNullable(System.getProperty("sahkar.home")).map(Path::of).orElse(null);
    }

    /** The folder where the launcher looks for the AOT caches from {@code sahkar prepare}. */
    public static Path aotCacheFolder() {
        return requirePathProperty("sahkar.records");
    }

    private static Path requirePathProperty(String property) {
        return Optional.ofNullable(System.getProperty(property))
                .map(Path::of)
                .orElseThrow(() ->
                        new CommandFailure(
                                ExitCode.FAILED,
                                "This command starts workers through bin/sahkar; start it the same way."));
    }

    /** The script that runs a sahkar command in a new process. */
    public static Path launcher() {
        if (WindowsProcess.IS_WINDOWS) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "This command starts other processes, which is not supported on Windows; run it in WSL.");
        }
        return folder().resolve("bin/sahkar");
    }
}
