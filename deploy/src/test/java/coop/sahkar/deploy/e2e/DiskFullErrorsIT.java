package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.base.process.ExitCode;
import coop.sahkar.client.ModelInfo;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.model.store.publish.Publication;
import coop.sahkar.model.store.publish.PublishOptions;
import coop.sahkar.model.store.publish.Publisher;
import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.testing.StricterInCampaign;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A full disk produces a clear error, and nodes recover once space is available. */
@SystemStage
@StricterInCampaign
class DiskFullErrorsIT {
    private static final int AMPLE_KILOBYTES = 200_000;
    private static final int COORDINATOR_KILOBYTES = 8_000;
    private static final int MAX_PUBLISHED = 200;
    private static final Duration MAX_RESPONSE_TIME = Duration.ofSeconds(10);

    @TempDir private Path scratch = Path.of("");

    @Test
    void aWorkerReportsAFullDiskAndServesOnceThereIsSpace() throws Exception {
        Path shards = scratch.resolve("worker-1/worker/shards");
        try (SmallDisk disk = SmallDisk.mount(shards, 100);
                TestPool pool = TestPool.start(scratch)) {
            pool.startWorker("worker-1");
            pool.awaitPresent(1);
            try (Publication model = publish(pool, "tiny")) {
                await().until(() ->
                        explanation(pool).contains("disk space, and the workers can take"));

                disk.grow(AMPLE_KILOBYTES);

                await().until(() -> ready(pool));
                assertThat(
                                pool.client()
                                        .complete(Questions.brief(model.modelId(), "Who are you?"))
                                        .text())
                        .contains("Sahkar");
            }
        }
    }

    @Test
    void aWorkerTakesNoMoreDiskThanItsDonorLends() throws Exception {
        try (TestPool pool = TestPool.start(scratch)) {
            Node worker = pool.startWorker("worker-1", "--disk", "2000000");
            pool.awaitPresent(1);
            try (Publication model = publish(pool, "tiny")) {
                await().until(() -> explanation(pool).contains("lend more with --disk"));
                assertThat(Folders.size(scratch.resolve("worker-1/worker/shards")))
                        .isLessThanOrEqualTo(2_000_000);

                worker.close();
                pool.startWorker("worker-1", "--disk", "20M");

                await().until(() -> ready(pool));
                assertThat(Folders.size(scratch.resolve("worker-1/worker/shards")))
                        .isBetween(2_000_000L, 20L << 20);
                assertThat(model.modelId()).isEqualTo(pool.shards().getFirst().getModelId());
            }
        }
    }

    @Test
    @CampaignOnly
    void aCoordinatorReportsAFullDiskAndExitsWithoutDataLoss() throws Exception {
        Path data = scratch.resolve("coordinator");
        try (SmallDisk disk = SmallDisk.mount(data, COORDINATOR_KILOBYTES);
                TestPool pool = TestPool.start(scratch)) {
            Node coordinator = pool.coordinator();
            List<String> acknowledged = new ArrayList<>();
            acknowledged.add(publishAndClose(pool, "first"));
            disk.fill();

            Duration slowest = Duration.ZERO;
            StoreException refusal = null;
            for (int i = 0; i < MAX_PUBLISHED && refusal == null; i++) {
                long startNanos = System.nanoTime();
                try {
                    acknowledged.add(publishAndClose(pool, "model-" + i));
                } catch (StoreException e) {
                    refusal = e;
                }
                Duration took = Duration.ofNanos(System.nanoTime() - startNanos);
                slowest = took.compareTo(slowest) > 0 ? took : slowest;
            }

            assertThat(refusal).hasMessageContaining("No space left").hasMessageContaining("log");
            TimeLimit.check("the slowest publishing", slowest, MAX_RESPONSE_TIME);
            await("the coordinator to exit").until(() -> !coordinator.alive());
            assertThat(coordinator.exitCode()).isEqualTo(ExitCode.LOG_FAILED);
            assertThat(coordinator.output()).contains("No space left").contains("start");

            disk.fill();
            try (Node tooEarly = pool.launchCoordinator()) {
                await("the coordinator to exit").until(() -> !tooEarly.alive());
                assertThat(tooEarly.exitCode()).isEqualTo(ExitCode.LOG_FAILED);
            }

            disk.empty();
            pool.startCoordinator();

            assertThat(pool.client().models()).extracting(ModelInfo::id).containsAll(acknowledged);
            assertThat(publishAndClose(pool, "afterwards")).startsWith("afterwards@");
        }
    }

    private static String publishAndClose(TestPool pool, String name) throws Exception {
        try (Publication publication = publish(pool, name)) {
            return publication.modelId();
        }
    }

    private static Publication publish(TestPool pool, String name) throws Exception {
        return Publisher.publish(
                Distribution.bundledModel(),
                PublishOptions.local(List.of(pool.address()), TestDefaults.TIME).withName(name),
                ProgressListener.NONE);
    }

    private static boolean ready(TestPool pool) {
        return pool.client().models().stream().allMatch(ModelInfo::ready);
    }

    private static String explanation(TestPool pool) {
        return pool.client().models().getFirst().explanation();
    }
}
