package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.testing.SystemStage;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A pool of processes outlives its first donors, and says why it is down while it is. */
@SystemStage
class StayingUpIT {
    private static final String MODEL = "sahkar-tiny-q8_0";

    @Test
    void theModelReturnsByItselfAfterEveryDonorIsReplaced(@TempDir Path scratch) throws Exception {
        try (TestPool pool = TestPool.start(scratch).withDonorCopy()) {
            Node first = pool.startWorker("first", "--name", "Kitchen <b>", "--owner", "asha");
            Path file = Files.copy(Distribution.bundledModel(), scratch.resolve(MODEL + ".gguf"));
            String id = pool.run("publish", file.toString()).strip();
            Files.delete(file);
            pool.awaitServed(id);
            String key = pool.createKey("bela");
            String before = pool.client().complete(Questions.steady(id)).text();

            await().until(() ->
                    Files.readString(scratch.resolve("first/worker/state"))
                            .contains("Without this machine"));
            assertThat(Pool.succeeded(pool.asDonor("first", "pause", "8h")))
                    .contains("Without this machine, the pool cannot serve " + MODEL);
            Node small = pool.withWorkers("2M", Map.of()).startWorker("small");
            small.awaitOutput("more memory");
            HttpResponse<String> toMember = new Http(pool.address()).chat(MODEL, key);
            assertThat(toMember.statusCode()).isEqualTo(503);
            assertThat(toMember.body())
                    .contains("more memory", "Machine Kitchen <b> (asha)", "is paused until")
                    .doesNotContain("publish the file");
            assertThat(complete(pool))
                    .contains("A machine", "is paused until")
                    .doesNotContain("Kitchen", "asha");

            first.kill();
            small.kill();
            Pool.succeeded(pool.asDonor("first", "drain", "--retire", "keep"));
            assertThat(pool.status().getWorkersList())
                    .map(worker -> worker.getHello().getWorkerId())
                    .containsExactly("small");
            pool.node(Pool.COORDINATOR).kill();
            pool.startCoordinator("--public-visibility=none");
            assertThat(new Http(pool.address()).chat(MODEL, key).body()).contains("Machine small");
            assertThat(complete(pool)).contains("model_incomplete").doesNotContain("A machine");

            pool.withWorkers("2G", Map.of()).startWorker("newcomer");
            await().ignoreExceptions().until(pool::ready);
            assertThat(pool.client().complete(Questions.steady(id)).text()).isEqualTo(before);
        }
    }

    @Test
    void publishSaysSoIfTheCoordinatorKeepsNoCopy(@TempDir Path scratch) throws Exception {
        try (TestPool pool =
                TestPool.start(
                        scratch, Pool.LOOPBACK, new Distribution(scratch), "--model-disk=1M")) {
            pool.startWorker("only");
            String file = Distribution.bundledModel().toString();
            pool.run("publish", file);
            assertThat(pool.run("models"))
                    .contains("the coordinator keeps no copy", "--model-disk");

            Folders.delete(scratch.resolve("only/worker/shards"));
            await().until(() -> !pool.status().getModels(0).getOnDisks());
            assertThat(pool.fails("publish", file))
                    .contains("on no worker's disk", "--keep-serving");
        }
    }

    @Test
    void aFileInTheCoordinatorsFolderIsServedInPlace(@TempDir Path scratch) throws Exception {
        Path folder = Files.createDirectory(scratch.resolve("models"));
        Path file = Files.copy(Distribution.bundledModel(), folder.resolve(MODEL + ".gguf"));
        try (TestPool pool =
                TestPool.start(
                        scratch,
                        Pool.LOOPBACK,
                        new Distribution(scratch),
                        "--publish-from=" + folder)) {
            Node first = pool.startWorker("first");
            pool.awaitServed(pool.run("publish", file.toString()).strip());
            first.kill();
            await().until(() -> !pool.ready());

            pool.startWorker("newcomer");

            await().ignoreExceptions().until(pool::ready);
            try (Stream<Path> files = Files.walk(scratch.resolve(Pool.COORDINATOR))) {
                assertThat(files)
                        .filteredOn(Files::isDirectory)
                        .noneMatch(path -> path.toString().contains(MODEL + "@"));
            }
        }
    }

    @Test
    void aRestoreKeepsTheCopiesOfLaterModels(@TempDir Path scratch) throws Exception {
        try (TestPool pool = TestPool.start(scratch)) {
            pool.awaitFeatures();
            String backup = scratch.resolve("pool.backup").toString();
            pool.run("coordinator", "backup", backup);
            Node first = pool.startWorker("first");
            String file = Distribution.bundledModel().toString();
            String id = pool.run("publish", file).strip();
            String spareId = pool.run("publish", file, "--name", "spare").strip();
            first.kill();
            pool.coordinator().kill();
            Path data = scratch.resolve(Pool.COORDINATOR);
            Folders.delete(data.resolve("coordinator"));
            InProcessCli.Run restore =
                    pool.asDonor(Pool.COORDINATOR, "coordinator", "restore", backup);
            assertThat(restore.err()).contains("published after the backup are kept");
            pool.startCoordinator().awaitOutput("sahkar publish spare@");
            Path weights = data.resolve("model-copies/%s/%s/weights.bin".formatted(id, id));
            FileTime copiedAt = Files.getLastModifiedTime(weights);

            assertThat(pool.run("models"))
                    .contains("sahkar publish " + MODEL + "@", "sahkar models discard spare@");
            assertThat(
                            pool.asDonor(
                                            Pool.COORDINATOR,
                                            "doctor",
                                            "--coordinator",
                                            pool.address())
                                    .out())
                    .contains("has a copy of spare@");
            assertThat(pool.fails("publish", MODEL, "--name", "other")).contains("as it was");
            pool.startWorker("newcomer");
            assertThat(pool.run("publish", MODEL).strip()).isEqualTo(id);
            await().ignoreExceptions()
                    .until(() -> !pool.client().complete(Questions.steady(id)).text().isEmpty());
            assertThat(Files.getLastModifiedTime(weights)).isEqualTo(copiedAt);
            assertThat(pool.fails("models", "discard", MODEL)).contains("models withdraw");

            pool.withdraw(id);
            await().until(() -> !Files.exists(data.resolve("model-copies/" + id)));
            assertThat(pool.run("models", "discard", "spare")).contains("Deleted the copy");
            assertThat(data.resolve("model-copies/" + spareId)).doesNotExist();
        }
    }

    private static String complete(TestPool pool) throws Exception {
        return new Http(pool.address())
                .post("/v1/completions", "{\"model\":\"%s\",\"prompt\":\"a\"}".formatted(MODEL))
                .body();
    }
}
