package coop.sahkar.deploy.cli.support;

import coop.sahkar.base.process.XdgFolders;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/** Adds the affected folder to the operating system's disk-full errors, which do not name it. */
public final class DiskFullErrors {
    private static final List<String> OS_MESSAGES =
            List.of("No space left on device", "Disk quota exceeded");

    /** A disk with less free space counts as full. */
    private static final long MIN_FREE_BYTES = 1 << 20;

    private DiskFullErrors() {}

    /** True if the message reports a full disk without naming a path. */
    public static boolean lacksPath(@Nullable String message) {
        return message != null
                && OS_MESSAGES.stream().anyMatch(message::contains)
                && !message.contains("/");
    }

    /** The folders that a command may write to. */
    public static List<Path> writeFolders(CommandSpec command, Map<String, String> environment) {
        OptionSpec data = command.findOption("--data");
        return Stream.of(
                        data == null ? null : data.<Path>getValue(),
                        XdgFolders.data(environment),
                        Path.of(System.getProperty("java.io.tmpdir")),
                        Path.of(""))
                .filter(folder -> folder != null)
                .map(Path::toAbsolutePath)
                .distinct()
                .toList();
    }

    /** Extends the message with the folders that are full and a remedy. */
    public static String withFullFolders(String message, List<Path> folders) {
        String full =
                folders.stream()
                        .filter(folder ->
                                nearestExisting(folder).toFile().getUsableSpace() < MIN_FREE_BYTES)
                        .map(Path::toString)
                        .collect(Collectors.joining(" and "));
        return "%s: free some space %s, or choose a folder on another disk with --data."
                .formatted(
                        message.replaceFirst("\\.$", ""),
                        full.isEmpty() ? "where this command writes" : "for " + full);
    }

    private static Path nearestExisting(Path folder) {
        Path current = folder;
        while (!Files.exists(current) && current.getParent() != null) {
            current = current.getParent();
        }
        return current;
    }
}
