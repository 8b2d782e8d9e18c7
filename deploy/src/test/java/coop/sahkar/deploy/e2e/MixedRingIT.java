package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.model.architecture.Architecture;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.model.synthetic.RandomModel;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Upgrades workers of the baseline release one at a time, after the publisher has left a pool that
 * keeps no copies. They must serve from the shards that they have stored.
 */
@SystemStage
class MixedRingIT {
    /** Families that rewrite a shard's keys, tensors or rows in different ways. */
    private static final List<String> ARCHITECTURES =
            List.of(
                    "gemma3",
                    "deepseek2",
                    "qwen35",
                    "glm-dsa",
                    "step35",
                    "deepseek41",
                    "mistral-large4");

    private static final Layout RING = Layout.of(2, "head", "tail");
    private static final int TOKENS = 8;

    @TempDir private Path scratch = Path.of("");

    @Test
    void releasedAndNewWorkersAnswerWithoutADownload() throws Exception {
        Distribution released =
                new Distribution(scratch)
                        .of(ConfiguredPath.releasedOrSkip("a ring with released workers"));
        try (TestPool pool = TestPool.withEmbeddedCoordinator(scratch).withDonorCopy()) {
            for (String worker : RING.workers()) {
                pool.startWorkerOf(released, worker);
            }
            pool.awaitPresent(RING.stages());
            Map<String, String> answers = new LinkedHashMap<>();
            for (String id : ARCHITECTURES) {
                Path file = scratch.resolve(id + ".gguf");
                RandomModel.small(Architecture.of(id), TensorType.Q8_0, 1)
                        .write(file, ProgressListener.NONE);
                pool.publish(file, RING);
                answers.put(pool.model(), answer(pool));
            }
            Map<Path, FileTime> shards = shards();
            assertThat(shards).hasSize(RING.stages() * ARCHITECTURES.size());

            // First a new head with a released tail, then the reverse.
            for (String upgraded : RING.workers()) {
                restart(pool, upgraded, () -> pool.startWorker(upgraded));
                answers.forEach((model, expected) -> {
                    pool.place(model, RING);
                    assertThat(answer(pool)).as(model).isEqualTo(expected);
                });
                restart(pool, upgraded, () -> pool.startWorkerOf(released, upgraded));
            }
            assertThat(shards()).isEqualTo(shards);
        }
    }

    private static String answer(TestPool pool) {
        return pool.client().complete(Questions.continued(pool.model(), TOKENS)).text();
    }

    private static void restart(TestPool pool, String worker, Callable<Node> start)
            throws Exception {
        int present = Math.toIntExact(pool.present());
        pool.node(worker).kill();
        pool.awaitPresent(present - 1);
        start.call();
        pool.awaitPresent(present);
    }

    /** The workers' shards, with the times when they were written. */
    private Map<Path, FileTime> shards() throws IOException {
        Map<Path, FileTime> shards = new TreeMap<>();
        try (Stream<Path> files = Files.walk(scratch)) {
            for (Path file :
                    files.filter(path -> path.getFileName().toString().matches("blocks-.*\\.gguf"))
                            .toList()) {
                shards.put(file, Files.getLastModifiedTime(file));
            }
        }
        return shards;
    }
}
