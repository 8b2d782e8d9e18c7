package coop.sahkar.deploy.server.demo;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The AOT caches that {@code sahkar prepare} records affect only speed. */
@SystemStage
class AotCacheRecorderIT {
    @TempDir private Path scratch = Path.of("");

    @Test
    @CampaignOnly
    void corruptCachesAreHarmless() throws Exception {
        Distribution sahkar = new Distribution(scratch);
        assertThat(sahkar.run("prepare").exitCode()).isZero();
        Path launcher = installationWithCorruptCaches();

        Path out = scratch.resolve("answer.txt");
        Path err = scratch.resolve("said.txt");
        String model = Distribution.bundledModel().toString();
        ProcessBuilder demo =
                sahkar.command(
                        List.of("demo", "--workers", "1", "--model", model, "What is a worker?"));
        demo.command().set(0, launcher.toString());
        demo.redirectOutput(out.toFile()).redirectError(err.toFile());

        ProcessBuilder version = sahkar.command(List.of("version"));
        version.command().set(0, launcher.toString());
        version.redirectErrorStream(true).redirectOutput(out.toFile());

        assertThat(version.start().waitFor()).isZero();
        assertThat(out).content().startsWith("sahkar ").hasLineCount(3);
        assertThat(demo.start().waitFor()).as(Files.readString(err)).isZero();
        assertThat(out).content().containsIgnoringCase("worker");
        assertThat(err).content().contains("worker-1").doesNotContainIgnoringCase("error", "aot");
    }

    /** This includes picocli, whose released class files are too old for an AOT cache. */
    @Test
    void shortCommandsLoadClassesFromTheCache() throws Exception {
        Distribution sahkar = new Distribution(scratch);
        assertThat(sahkar.run("prepare").exitCode()).isZero();
        Path loaded = scratch.resolve("loaded.txt");
        ProcessBuilder version = sahkar.command(List.of("version"));
        version.environment()
                .merge(
                        "SAHKAR_JAVA_OPTS",
                        "-Xlog:class+load:file=" + loaded,
                        (others, log) -> others + " " + log);

        assertThat(version.redirectErrorStream(true).start().waitFor()).isZero();
        assertThat(Files.readAllLines(loaded))
                .filteredOn(line -> line.contains(" picocli.") || line.contains(" coop.sahkar."))
                .hasSizeGreaterThan(100)
                .allMatch(line -> line.contains("shared objects file"));
    }

    /**
     * Copies the built distribution to the scratch folder, corrupts its AOT caches, and returns its
     * launcher.
     */
    private Path installationWithCorruptCaches() throws IOException {
        Path built = Distribution.launcher().resolve("../..").normalize();
        Path home = Files.createDirectory(scratch.resolve("sahkar"));
        copy(built.resolve("bin"), home.resolve("bin"));
        copy(built.resolve("lib"), home.resolve("lib"));
        try (DirectoryStream<Path> builds = Files.newDirectoryStream(built.resolve("aot"))) {
            for (Path build : builds) {
                Path caches = home.resolve("aot").resolve(build.getFileName());
                copy(build, caches);
                corrupt(caches);
            }
        }
        return home.resolve("bin/sahkar");
    }

    private static void copy(Path from, Path to) throws IOException {
        Files.createDirectories(to);
        try (DirectoryStream<Path> files = Files.newDirectoryStream(from)) {
            for (Path file : files) {
                // Preserve timestamps: the JVM rejects a cache unread if the jars' timestamps
                // differ.
                Files.copy(
                        file, to.resolve(file.getFileName()), StandardCopyOption.COPY_ATTRIBUTES);
            }
        }
    }

    private static void corrupt(Path caches) throws IOException {
        for (String name : List.of("worker.aot", "command.aot")) {
            try (RandomAccessFile file =
                    new RandomAccessFile(caches.resolve(name).toFile(), "rw")) {
                file.seek(file.length() / 3);
                file.write(new byte[1 << 20]);
            }
        }
        try (RandomAccessFile file =
                new RandomAccessFile(caches.resolve("coordinator.aot").toFile(), "rw")) {
            file.setLength(file.length() / 2);
        }
    }
}
