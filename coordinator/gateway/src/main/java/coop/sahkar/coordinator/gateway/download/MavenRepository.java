package coop.sahkar.coordinator.gateway.download;

import com.google.common.hash.HashFunction;
import com.google.common.hash.Hashing;
import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.coordinator.gateway.core.DownloadSource;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The Java library of this distribution, in Maven's repository layout. Its version is the release's
 * name, because Maven never downloads a version twice. Versions that were served before an upgrade
 * stay, so that applications still build.
 */
final class MavenRepository {
    private static final String PARENT = "sahkar-parent";
    private static final List<String> LIBRARIES = List.of("sahkar-proto", "sahkar-client");
    private static final Pattern SAFE_NAME = Pattern.compile("\\w[\\w.-]{0,127}");
    private static final String METADATA = "maven-metadata.xml";

    @SuppressWarnings("deprecation") // Maven requires SHA-1 or MD5, against transfer errors only.
    private static final Map<String, HashFunction> CHECKSUMS =
            Map.of(".sha1", Hashing.sha1(), ".md5", Hashing.md5(), ".sha256", Hashing.sha256());

    private final Path lib;
    private final Path folder;
    private final String projectVersion;
    private final String version;
    private boolean installed; // guarded by this

    MavenRepository(DownloadSource source) {
        lib = source.distribution().resolve("lib");
        folder = source.cache().resolveSibling("maven");
        projectVersion = source.version().replaceFirst("\\+.*", "");
        version = source.version().replace('+', '-');
    }

    /** The version of the library that this release serves. */
    String version() {
        return version;
    }

    /**
     * Finds a POM, a jar, an artifact's metadata, or the checksum of one. Blocks.
     *
     * @param path the segments after the group
     */
    Optional<Path> find(List<String> path) throws IOException {
        if (!path.stream().allMatch(SAFE_NAME.asMatchPredicate())) {
            return Optional.empty();
        }
        install();
        return Optional.of(folder.resolve(String.join("/", path))).filter(Files::isRegularFile);
    }

    private synchronized void install() throws IOException {
        if (installed) {
            return;
        }
        install(PARENT, Files.readString(lib.resolve(PARENT + ".pom")));
        for (String artifact : LIBRARIES) {
            Path jar = lib.resolve("%s-%s.jar".formatted(artifact, projectVersion));
            write(file(artifact, "jar"), Files.readAllBytes(jar));
            try (FileSystem contents = FileSystems.newFileSystem(jar)) {
                install(
                        artifact,
                        Files.readString(
                                contents.getPath(
                                        "META-INF/maven/coop.sahkar", artifact, "pom.xml")));
            }
        }
        installed = true;
    }

    private void install(String artifact, String pom) throws IOException {
        // The first version in each POM is the parent's.
        String renamed =
                pom.replaceFirst("<version>[^<]*</version>", "<version>" + version + "</version>");
        write(file(artifact, "pom"), renamed.getBytes(StandardCharsets.UTF_8));
        String versions;
        try (Stream<Path> entries = Files.list(folder.resolve(artifact))) {
            versions =
                    entries.filter(Files::isDirectory)
                            .sorted()
                            .map(entry -> "<version>" + entry.getFileName() + "</version>")
                            .collect(Collectors.joining());
        }
        String metadata =
                """
                <metadata><groupId>coop.sahkar</groupId><artifactId>%s</artifactId><versioning>
                <latest>%s</latest><release>%2$s</release><versions>%s</versions>
                </versioning></metadata>
                """
                        .formatted(artifact, version, versions);
        write(
                folder.resolve(artifact).resolve(METADATA),
                metadata.getBytes(StandardCharsets.UTF_8));
    }

    private Path file(String artifact, String extension) {
        return folder.resolve(artifact)
                .resolve(version)
                .resolve("%s-%s.%s".formatted(artifact, version, extension));
    }

    private static void write(Path file, byte[] bytes) throws IOException {
        Files.createDirectories(file.getParent());
        AtomicFiles.write(file, bytes);
        for (Map.Entry<String, HashFunction> checksum : CHECKSUMS.entrySet()) {
            AtomicFiles.write(
                    file.resolveSibling(file.getFileName() + checksum.getKey()),
                    checksum.getValue()
                            .hashBytes(bytes)
                            .toString()
                            .getBytes(StandardCharsets.US_ASCII));
        }
    }
}
