package coop.sahkar.deploy.cli;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/** The system says that a disk is full, and not which: this looks, and says it. */
final class DiskFullErrors {
    private static final List<String> SIGNS =
            List.of("No space left on device", "Disk quota exceeded");

    /** A disk with less is full to whoever wants to write to it. */
    private static final long LEAST_BYTES = 1 << 20;

    private DiskFullErrors() {}

    /** Whether a sentence tells of a full disk, but of no place. */
    static boolean unnamed(@Nullable String sentence) {
        return sentence != null
                && SIGNS.stream().anyMatch(sentence::contains)
                && !sentence.contains("/");
    }

    /** Where a command writes. */
    static List<Path> places(CommandSpec command, Map<String, String> environment) {
        OptionSpec data = command.findOption("--data");
        return Stream.of(
                        data == null ? null : data.<Path>getValue(),
                        XdgFolders.data(environment),
                        Path.of(System.getProperty("java.io.tmpdir")),
                        Path.of(""))
                .filter(place -> place != null)
                .map(Path::toAbsolutePath)
                .distinct()
                .toList();
    }

    /** The sentence with the places that are full, and what helps. */
    static String named(String sentence, List<Path> places) {
        String full =
                places.stream()
                        .filter(place -> existing(place).toFile().getUsableSpace() < LEAST_BYTES)
                        .map(Path::toString)
                        .collect(Collectors.joining(" and "));
        return "%s: make room %s, or name a folder on another disk with --data."
                .formatted(
                        sentence.replaceFirst("\\.$", ""),
                        full.isEmpty() ? "where this writes" : "for " + full);
    }

    private static Path existing(Path place) {
        Path there = place;
        while (!Files.exists(there) && there.getParent() != null) {
            there = there.getParent();
        }
        return there;
    }
}
