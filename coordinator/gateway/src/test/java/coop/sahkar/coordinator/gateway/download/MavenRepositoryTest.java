package coop.sahkar.coordinator.gateway.download;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.core.DownloadSource;
import java.io.IOException;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class MavenRepositoryTest {
    private static final String POM =
            "<project><version>0.2.0</version><version>7</version></project>";

    @TempDir private Path folder = Path.of("");

    @BeforeEach
    void createDistribution() throws IOException {
        Path maven = Files.createDirectories(folder.resolve("lib/maven"));
        Files.writeString(maven.resolve("sahkar-parent.pom"), POM);
        build("lib", "sahkar-proto", POM);
        build("lib/maven", "sahkar-client", POM);
    }

    private void build(String lib, String artifact, String pom) throws IOException {
        Path file = folder.resolve(lib).resolve(artifact + "-0.2.0.jar");
        try (FileSystem jar = FileSystems.newFileSystem(file, Map.of("create", true))) {
            Path inside =
                    Files.createDirectories(jar.getPath("META-INF/maven/coop.sahkar", artifact));
            Files.writeString(inside.resolve("pom.xml"), pom);
        }
    }

    private MavenRepository release(String name) {
        return new MavenRepository(
                new DownloadSource(
                        folder, folder, folder.resolve("downloads"), name, Optional.empty()));
    }

    @Test
    void aVersionThatWasServedOutlastsAnUpgrade() throws IOException {
        List<String> old = List.of("sahkar-client", "0.2.0-1.a", "sahkar-client-0.2.0-1.a.pom");
        assertThat(release("0.2.0+1.a").find(old).orElseThrow())
                .hasContent("<project><version>0.2.0-1.a</version><version>7</version></project>");

        MavenRepository upgraded = release("0.2.0+2.b");

        assertThat(upgraded.find(old)).isPresent();
        assertThat(upgraded.find(List.of("sahkar-client", "maven-metadata.xml")).orElseThrow())
                .content()
                .contains("<release>0.2.0-2.b<", "<version>0.2.0-1.a<");
    }

    @ParameterizedTest
    @ValueSource(strings = {"0.2.0+1.a.dirty", "0.2.0+unknown"})
    void aBuildThatNoCommitIdentifiesGetsAVersionFromItsContent(String name) throws IOException {
        String first = release(name).version();
        assertThat(first).startsWith(name.replace('+', '-')).isEqualTo(release(name).version());

        build("lib/maven", "sahkar-client", POM + " ");

        String second = release(name).version();
        assertThat(second).isNotEqualTo(first);
        assertThat(release(name).find(clientJar(second)).orElseThrow())
                .hasSameBinaryContentAs(folder.resolve("lib/maven/sahkar-client-0.2.0.jar"));
    }

    @Test
    void aRebuildOfACommitDoesNotChangeAVersionThatWasServed() throws IOException {
        List<String> jar = clientJar("0.2.0-1.a");
        byte[] served = Files.readAllBytes(release("0.2.0+1.a").find(jar).orElseThrow());

        build("lib/maven", "sahkar-client", POM + " ");

        assertThat(release("0.2.0+1.a").find(jar).orElseThrow()).hasBinaryContent(served);
    }

    private static List<String> clientJar(String version) {
        return List.of("sahkar-client", version, "sahkar-client-" + version + ".jar");
    }

    @Test
    void aPathStaysWithinTheRepository() throws IOException {
        MavenRepository repository = release("0.2.0+1.a");
        assertThat(repository.find(List.of("sahkar-client", "0.2.0-1.a"))).isEmpty();
        assertThat(repository.find(List.of("..", "lib", "maven", "sahkar-parent.pom"))).isEmpty();
    }
}
