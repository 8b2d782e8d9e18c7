package coop.sahkar.base.process;

import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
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
                    ExitCode.FAILED, "This command is not supported on Windows; run it in WSL.");
        }
        return folder().resolve("bin/sahkar");
    }

    /**
     * Returns the command line that runs a sahkar command in a new process. On Windows it starts
     * Java itself: cmd.exe would interpret the arguments, and outlive a stop.
     */
    public static List<String> command(List<String> arguments) {
        List<String> words = new ArrayList<>();
        if (WindowsProcess.IS_WINDOWS) {
            List<String> inherited =
                    new ArrayList<>(ManagementFactory.getRuntimeMXBean().getInputArguments());
            jvmOptions("OWN").forEach(inherited::remove);
            words.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
            words.addAll(jvmOptions(arguments.getFirst().equals("worker") ? "WORKER" : "OTHER"));
            words.addAll(inherited);
            words.add("coop.sahkar.deploy.cli.Sahkar");
        } else {
            words.add(launcher().toString());
        }
        words.addAll(arguments);
        return words;
    }

    /** Reads a variable that {@code sahkar.cmd} sets. */
    private static List<String> jvmOptions(String kind) {
        return Stream.of(System.getenv().getOrDefault("JVM_OPTIONS_" + kind, "").split(" ", -1))
                .filter(word -> !word.isEmpty())
                .toList();
    }
}
