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

class MavenRepositoryTest {
    private static final String POM =
            "<project><version>0.2.0</version><version>7</version></project>";

    @TempDir private Path folder = Path.of("");

    @BeforeEach
    void createDistribution() throws IOException {
        Path lib = Files.createDirectory(folder.resolve("lib"));
        Files.writeString(lib.resolve("sahkar-parent.pom"), POM);
        for (String artifact : List.of("sahkar-proto", "sahkar-client")) {
            try (FileSystem jar =
                    FileSystems.newFileSystem(
                            lib.resolve(artifact + "-0.2.0.jar"), Map.of("create", true))) {
                Path inside =
                        Files.createDirectories(
                                jar.getPath("META-INF/maven/coop.sahkar", artifact));
                Files.writeString(inside.resolve("pom.xml"), POM);
            }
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

    @Test
    void aPathStaysWithinTheRepository() throws IOException {
        MavenRepository repository = release("0.2.0+1.a");
        assertThat(repository.find(List.of("sahkar-client", "0.2.0-1.a"))).isEmpty();
        assertThat(repository.find(List.of("..", "lib", "sahkar-parent.pom"))).isEmpty();
    }
}
