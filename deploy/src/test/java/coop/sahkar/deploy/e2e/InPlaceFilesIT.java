package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.coordinator.copies.ModelCopies;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.store.publish.OriginalFiles;
import coop.sahkar.model.store.publish.PublishOptions;
import coop.sahkar.model.store.publish.Publisher;
import coop.sahkar.model.store.publish.StoredCopy;
import coop.sahkar.proto.v1.ModelCopy;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The owner of a file that a coordinator serves in place can delete, move or replace it. */
@SystemStage
class InPlaceFilesIT {
    private static final Path OPEN_FILES = Path.of("/proc/self/fd");

    @TempDir private Path scratch = Path.of("");
    @TempDir private Path drive = Path.of("");

    private InProcessPool pool() throws Exception {
        InProcessPool pool = InProcessPool.start(scratch, Instant.now());
        pool.startWorkers(1, List.of());
        return pool;
    }

    private List<String> filesOnDrive() {
        return Stream.of(drive.toFile().listFiles()).map(File::toString).toList();
    }

    private static ModelCopy copy(Pool pool) {
        return pool.status().getModels(0).getCopy();
    }

    private static void awaitServedFrom(Pool pool, Path file) {
        await().until(
                        () -> copy(pool),
                        copy -> copy.getComplete() && copy.getFile().equals(file.toString()));
    }

    /** A restart applies earlier publications again, whose publishers have exited. */
    private static void replayPublication(Pool pool) throws Exception {
        PublishOptions options =
                PublishOptions.local(List.of(pool.address()), TestDefaults.TIME)
                        .withName("one")
                        .withSources(List.of("sahkar://" + pool.address()), false);
        Publisher.publish(Distribution.bundledModel(), options, ProgressListener.NONE).close();
    }

    @Test
    void aDeletedFileIsReportedAndNotCopiedAndOneThatReturnsIsServed() throws Exception {
        Path file = Files.copy(Distribution.bundledModel(), drive.resolve("one.gguf"));
        try (InProcessPool pool = pool();
                ModelCopies _ = pool.keepCopies(this::filesOnDrive)) {
            pool.run("publish", file.toString());
            awaitServedFrom(pool, file);

            Path moved = Files.move(file, drive.resolve("moved.gguf"));
            awaitServedFrom(pool, moved);

            Files.delete(moved);
            await().until(
                            () -> copy(pool),
                            copy ->
                                    !copy.getProblem().isEmpty()
                                            || (copy.getComplete() && copy.getFile().isEmpty()));
            assertThat(StoredCopy.list(scratch.resolve(StoredCopy.PARENT))).isEmpty();
            for (String command : List.of("status", "doctor", "models")) {
                assertThat(pool.asOperator(command).out().replaceAll("\\s+", " "))
                        .contains(moved + " is gone", "sahkar models rm one");
            }

            replayPublication(pool);
            await().until(
                            () -> copy(pool),
                            copy -> copy.getComplete() || !copy.getProblem().isEmpty());
            assertThat(StoredCopy.list(scratch.resolve(StoredCopy.PARENT))).isEmpty();

            Files.copy(Distribution.bundledModel(), moved);
            awaitServedFrom(pool, moved);

            Files.delete(moved);
            pool.run("publish", Distribution.bundledModel().toString(), "--name", "one");
            assertThat(StoredCopy.list(scratch.resolve(StoredCopy.PARENT)))
                    .as("after publishing from another machine")
                    .hasSize(1);
        }
    }

    @Test
    void anIdlePoolHasNoOpenFileOnTheDrive() throws Exception {
        assumeTrue(Files.isDirectory(OPEN_FILES));
        Path file = Files.copy(Distribution.bundledModel(), drive.resolve("one.gguf"));
        try (InProcessPool pool = pool();
                ModelCopies _ = pool.keepCopies(this::filesOnDrive)) {
            pool.run("publish", file.toString());
            awaitServedFrom(pool, file);

            await().untilAsserted(() -> assertThat(openFiles()).doesNotContain(file.toFile()));
        }
    }

    private static List<File> openFiles() throws IOException {
        List<File> files = new ArrayList<>();
        for (File descriptor : OPEN_FILES.toFile().listFiles()) {
            files.add(descriptor.getCanonicalFile());
        }
        return files;
    }

    @Test
    void theAdviceToReplaceAChangedFileEndsWithTheReplacement() throws Exception {
        Path file = Files.copy(Distribution.bundledModel(), drive.resolve("one.gguf"));
        try (InProcessPool pool = pool()) {
            String id = pool.run("publish", file.toString()).strip();
            OriginalFiles.of(List.of(file)).save(scratch.resolve(StoredCopy.PARENT), id);
            try (ModelCopies _ = pool.keepCopies()) {
                awaitServedFrom(pool, file);
                byte[] corrected = Files.readAllBytes(file);
                corrected[corrected.length - 100] ^= 1;
                Files.write(file, corrected);
                await().until(() -> pool.run("status").contains("--replace"));

                pool.run("publish", file.toString(), "--replace");

                for (String command : List.of("status", "doctor", "models")) {
                    assertThat(pool.asOperator(command).out()).doesNotContain("--replace");
                }
                assertThat(new Http(pool.address()).get("/v1/pool").body())
                        .contains("file_problem")
                        .doesNotContain("--replace");
            }
        }
    }
}
