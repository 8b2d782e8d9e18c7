package coop.sahkar.coordinator.gateway.download;

import com.google.common.hash.HashFunction;
import com.google.common.hash.Hasher;
import com.google.common.hash.Hashing;
import coop.sahkar.base.Release;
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
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The Java library of this distribution, in Maven's repository layout. Maven never downloads a
 * version twice, so a version that was served keeps its content, and stays after an upgrade.
 */
final class MavenRepository {
    private static final String PARENT = "sahkar-parent";
    private static final Pattern SAFE_NAME = Pattern.compile("\\w[\\w.-]{0,127}");

    /** The name of a release that was built from a commit, without local changes. */
    private static final Pattern COMMITTED = Pattern.compile(".*\\+\\d+\\.\\p{XDigit}+");

    private static final int HASH_DIGITS = 12;
    private static final String METADATA = "maven-metadata.xml";

    @SuppressWarnings("deprecation") // Maven requires SHA-1 or MD5, against transfer errors only.
    private static final Map<String, HashFunction> CHECKSUMS =
            Map.of(".sha1", Hashing.sha1(), ".md5", Hashing.md5(), ".sha256", Hashing.sha256());

    private final Path parentPom;
    private final SortedMap<String, Path> jars = new TreeMap<>();
    private final Path folder;
    private final String release;
    private @Nullable String version; // guarded by this
    private boolean installed; // guarded by this

    MavenRepository(DownloadSource source) {
        Path lib = source.distribution().resolve("lib");
        release = source.version();
        String suffix = "-" + new Release(release).version() + ".jar";
        parentPom = lib.resolve("maven/" + PARENT + ".pom");
        jars.put("sahkar-proto", lib.resolve("sahkar-proto" + suffix));
        jars.put("sahkar-client", lib.resolve("maven/sahkar-client" + suffix));
        folder = source.cache().resolveSibling("maven");
    }

    /**
     * The version of the library that this release serves: the release's name, and a hash of the
     * files if different builds can have that name. Blocks.
     */
    synchronized String version() throws IOException {
        if (version == null) {
            String name = release.replace('+', '-');
            version = COMMITTED.matcher(release).matches() ? name : name + "." + contentHash();
        }
        return version;
    }

    private String contentHash() throws IOException {
        Hasher hasher = Hashing.sha256().newHasher().putBytes(Files.readAllBytes(parentPom));
        for (Path jar : jars.values()) {
            hasher.putBytes(Files.readAllBytes(jar));
        }
        return hasher.hash().toString().substring(0, HASH_DIGITS);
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
        install(PARENT, Files.readString(parentPom));
        for (Map.Entry<String, Path> library : jars.entrySet()) {
            String artifact = library.getKey();
            Path jar = library.getValue();
            writeOnce(artifact, "jar", Files.readAllBytes(jar));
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
                pom.replaceFirst(
                        "<version>[^<]*</version>", "<version>" + version() + "</version>");
        writeOnce(artifact, "pom", renamed.getBytes(StandardCharsets.UTF_8));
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
                        .formatted(artifact, version(), versions);
        write(
                folder.resolve(artifact).resolve(METADATA),
                metadata.getBytes(StandardCharsets.UTF_8));
    }

    private void writeOnce(String artifact, String extension, byte[] bytes) throws IOException {
        Path file =
                folder.resolve(artifact)
                        .resolve(version())
                        .resolve("%s-%s.%s".formatted(artifact, version(), extension));
        if (!Files.exists(file)) {
            write(file, bytes);
        }
    }

    private static void write(Path file, byte[] bytes) throws IOException {
        Files.createDirectories(file.getParent());
        for (Map.Entry<String, HashFunction> checksum : CHECKSUMS.entrySet()) {
            AtomicFiles.write(
                    file.resolveSibling(file.getFileName() + checksum.getKey()),
                    checksum.getValue()
                            .hashBytes(bytes)
                            .toString()
                            .getBytes(StandardCharsets.US_ASCII));
        }
        AtomicFiles.write(file, bytes); // Last, so that a file that exists has its checksums.
    }
}
