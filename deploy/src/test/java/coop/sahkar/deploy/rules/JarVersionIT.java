package coop.sahkar.deploy.rules;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.Release;
import coop.sahkar.coordinator.gateway.download.DonorFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.TreeMap;
import java.util.jar.Attributes;
import java.util.jar.JarFile;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Every module's jar declares its version, and the distribution its release. */
class JarVersionIT {
    private static final Path LIBRARIES = SourceTree.root().resolve("deploy/target/sahkar/lib");

    @Test
    void everyProjectJarHasItsManifestVersionInItsName() throws IOException {
        Map<String, String> versions = new TreeMap<>();
        try (Stream<Path> jars = Files.list(LIBRARIES)) {
            for (Path jar : jars.toList()) {
                String name = jar.getFileName().toString();
                if (name.startsWith("sahkar-") && name.endsWith(".jar")) {
                    versions.put(name, version(jar));
                }
            }
        }
        assertThat(versions).hasSizeGreaterThanOrEqualTo(6);
        assertThat(versions)
                .allSatisfy((name, version) ->
                        assertThat(name.replace("-unshaded", "")).endsWith("-" + version + ".jar"));
    }

    @Test
    void theDistributionHasTheVersionAndABuildId() throws IOException {
        Release release = Release.of(LIBRARIES.resolveSibling("."));
        assertThat(LIBRARIES.resolve("sahkar-base-" + release.version() + ".jar")).exists();
        assertThat(release.buildId())
                .matches(
                        Files.exists(SourceTree.root().resolve(".git"))
                                ? "\\d{12}\\.\\p{XDigit}{8,}(\\.dirty)?"
                                : "unknown");
        assertThat(DonorFiles.program(LIBRARIES.resolveSibling(".").normalize()))
                .containsKey(Release.FILE);
    }

    private static String version(Path jar) throws IOException {
        try (JarFile file = new JarFile(jar.toFile())) {
            Attributes main = file.getManifest().getMainAttributes();
            return String.valueOf(main.getValue(Attributes.Name.IMPLEMENTATION_VERSION));
        }
    }
}
