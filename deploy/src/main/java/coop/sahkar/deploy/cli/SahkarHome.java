package coop.sahkar.deploy.cli;

import java.nio.file.Path;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Where the distribution that this program runs from was unpacked; its launcher tells. */
final class SahkarHome {
    private SahkarHome() {}

    static Path folder() {
        return told("sahkar.home");
    }

    /** The same; null if no launcher has started this. */
    static @Nullable Path folderIfAny() {
        return Optional.ofNullable(System.getProperty("sahkar.home")).map(Path::of).orElse(null);
    }

    /** Where the launcher looks for what 'sahkar prepare' has recorded. */
    static Path records() {
        return told("sahkar.records");
    }

    private static Path told(String property) {
        return Optional.ofNullable(System.getProperty(property))
                .map(Path::of)
                .orElseThrow(() ->
                        new CommandFailure(
                                ExitCode.FAILED,
                                "This command starts workers through bin/sahkar; start it the same way."));
    }

    /** What starts a sahkar command in a process of its own. */
    static Path launcher() {
        if (System.getProperty("os.name").startsWith("Windows")) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "This command starts other processes, which it cannot on Windows; run it in WSL.");
        }
        return folder().resolve("bin/sahkar");
    }
}
