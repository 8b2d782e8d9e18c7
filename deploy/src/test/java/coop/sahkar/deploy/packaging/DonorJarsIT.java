package coop.sahkar.deploy.packaging;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;

import coop.sahkar.coordinator.gateway.download.DonorFiles;
import coop.sahkar.deploy.cli.install.Advice;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.donor.install.DonorInstallation;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What the build selects for a donor's installation, and what that code tells its user. */
public class DonorJarsIT {
    /** A command line that a donor cannot run. "sahkar coordinator 1" is a file header. */
    public static final Pattern MISSING_COMMAND =
            Pattern.compile(
                    "sahkar (%s)\\b(?! 1)"
                            .formatted(String.join("|", DonorInstallation.MISSING_COMMANDS)));

    private static final Path LIB = Distribution.folder().resolve("lib");

    @Test
    void theListHasJarsThatAreLoadedIndirectlyAndNoServerLibrary() throws IOException {
        assertThat(Files.readAllLines(Distribution.folder().resolve(DonorFiles.JAR_LIST)))
                .map(jar -> jar.replaceFirst("-\\d.*", ""))
                .contains("commons-lang3", "logback-classic", "jna-jpms", "llama")
                .contains("prometheus-metrics-exposition-formats")
                .noneMatch(jar ->
                        jar.matches(
                                "(armeria|ratis|netty|sahkar-(coordinator|gateway|server|lab)).*"));
    }

    @Test
    void aMissingDependencyOfALibraryFailsTheBuild(@TempDir Path lib) throws IOException {
        try (Stream<Path> files = Files.list(LIB)) {
            for (Path file : files.filter(f -> !f.toString().contains("commons-lang3")).toList()) {
                Files.copy(file, lib.resolve(file.getFileName()));
            }
        }
        try (JarIndex index = new JarIndex(lib)) {
            assertThatIllegalStateException()
                    .isThrownBy(new DonorJars(index)::jars)
                    .withMessageContainingAll(
                            "org/apache/commons/lang3/", "is in no jar", "PortMapping");
        }
    }

    @Test
    void onlyAdviceNamesACommandThatADonorLacks() throws IOException {
        try (JarIndex index = new JarIndex(LIB)) {
            List<String> entries = new ArrayList<>();
            new DonorJars(index)
                    .classes().stream()
                            .filter(name -> name.startsWith("coop/sahkar/"))
                            .forEach(name -> entries.add(name + ".class"));
            // The pool sends these to donors.
            entries.add("coop/sahkar/coordinator/gateway/download/install.sh");
            entries.add("coop/sahkar/coordinator/gateway/download/install.ps1");
            entries.add("coop/sahkar/coordinator/raft/CommandSubmitter.class");
            assertThat(entries)
                    .filteredOn(entry -> namesMissingCommand(index, entry))
                    .containsExactly(Advice.class.getName().replace('.', '/') + ".class");
        }
        assertThat(Advice.values())
                .noneMatch(advice -> MISSING_COMMAND.matcher(advice.donorText()).find());
    }

    private static boolean namesMissingCommand(JarIndex index, String entry) {
        try {
            return MISSING_COMMAND
                    .matcher(new String(index.read(entry), StandardCharsets.ISO_8859_1))
                    .find();
        } catch (IOException e) {
            throw new AssertionError(entry, e);
        }
    }
}
