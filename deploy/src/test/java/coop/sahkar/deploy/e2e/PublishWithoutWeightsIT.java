package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.cli.model.ModelLocator;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.store.ModelsClient;
import coop.sahkar.model.store.ShardStore;
import coop.sahkar.model.store.disk.StoredFile;
import coop.sahkar.model.store.disk.TensorStore;
import coop.sahkar.model.store.piece.FetchPolicy;
import coop.sahkar.model.store.publish.Publication;
import coop.sahkar.model.store.publish.PublishOptions;
import coop.sahkar.model.store.publish.Publisher;
import coop.sahkar.model.store.publish.StoredCopy;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelState;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.ring.RingOptions;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Models that only engines serve, and tokenizers for workers that have no assignment. */
@SystemStage
class PublishWithoutWeightsIT {
    @TempDir Path folder;

    @Test
    void thePoolKeepsOnlyTheTokenizerAndPlacesNothing() throws Exception {
        String file = Files.copy(Distribution.bundledModel(), folder.resolve("m.gguf")).toString();
        try (InProcessPool pool = InProcessPool.start(folder.resolve("pool"), ManualTime.START);
                var _ = pool.keepCopies()) {
            pool.startWorkers(1, RingOptions.FAST_LINK_CODECS);
            String id = pool.run("publish", file, "--no-weights", "--name", "lent").strip();
            assertThat(pool.run("publish", file, "--no-weights", "--name", "lent")).contains(id);

            ModelCoverage model = pool.status().getModels(0);
            assertThat(model.getState()).isEqualTo(ModelState.MODEL_STATE_UNAVAILABLE);
            assertThat(model.getMissingList()).isEmpty();
            assertThat(pool.run("status")).contains("Only engines serve lent", "--engine URL");
            assertThat(pool.fails("complete", "--model", "lent", "a"))
                    .contains("Only engines serve lent");
            assertThat(StoredCopy.list(pool.scratch().resolve(StoredCopy.PARENT)))
                    .singleElement()
                    .matches(copy -> copy.bytes() < Path.of(file).toFile().length() / 4);
            assertTokenizerIsObtainable(pool, id);

            pool.run("publish", file, "--name", "other");
            assertThat(pool.status().getWorkers(0).getAssignedList())
                    .isNotEmpty()
                    .noneMatch(shard -> shard.getModelId().equals(id));

            pool.run("publish", file, "--name", "lent", "--replace");
            assertThat(pool.run("complete", "--model", "lent", "--max-tokens", "4", "a"))
                    .isNotEmpty();
        }
    }

    @Test
    void aTokenizerComesFromAWorkerOnceThePublisherHasGone() throws Exception {
        try (InProcessPool pool = InProcessPool.start(folder.resolve("pool"), ManualTime.START)) {
            pool.startWorkers(1, RingOptions.FAST_LINK_CODECS);
            String id = pool.run("publish", Distribution.bundledModel().toString()).strip();

            assertTokenizerIsObtainable(pool, id);
        }
    }

    @Test
    void onlyTheHeaderOfAHubModelIsRead() throws Exception {
        Path file = Distribution.bundledModel();
        try (LocalHub hub =
                        new LocalHub(file, Sha256.hexOf(Files.readAllBytes(file)), Long.MAX_VALUE);
                InProcessPool pool = InProcessPool.start(folder.resolve("pool"), ManualTime.START);
                Publication published =
                        Publisher.publishWithoutWeights(
                                ModelLocator.open(hub.model(), hub.environment(), _ -> {}),
                                PublishOptions.local(pool.gateways(), TestDefaults.TIME)
                                        .withSources(List.of(), false))) {
            assertTokenizerIsObtainable(pool, published.modelId());
            assertThat(hub.sent()).isLessThan(Files.size(file) / 4);
        }
    }

    private void assertTokenizerIsObtainable(InProcessPool pool, String id) throws Exception {
        ModelsClient models = new ModelsClient(pool.gateways(), Transport.OPEN, TestDefaults.TIME);
        GgufManifest manifest = models.manifest(id);
        TensorStore files = TensorStore.open(folder.resolve("store"), 1 << 20, TestDefaults.TIME);
        try (StoredFile section =
                new ShardStore(files, FetchPolicy.DEFAULT, Transport.OPEN, TestDefaults.TIME)
                        .obtainKeyValues(manifest, models)) {
            assertThat(section.path()).hasSize(manifest.keyValues().bytes());
        }
    }
}
