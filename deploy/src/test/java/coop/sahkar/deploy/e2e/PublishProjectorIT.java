package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.deploy.cli.model.ModelLocator;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.manifest.Projector;
import coop.sahkar.model.store.ModelsClient;
import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.FetchProgress;
import coop.sahkar.model.store.publish.ModelOrigin;
import coop.sahkar.model.store.publish.PublishOptions;
import coop.sahkar.model.store.publish.ServedCopy;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.ring.RingOptions;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Finding and publishing a projector, in a pool whose bundled llama.cpp cannot load it. */
@SystemStage
class PublishProjectorIT {
    @TempDir Path folder;

    private final List<String> notes = new ArrayList<>();

    private Optional<String> found(Path model) throws InterruptedException {
        try (ModelOrigin origin = ModelLocator.open(model.toString(), Map.of(), notes::add)) {
            return origin.projector().map(Projector::path);
        }
    }

    @Test
    void aProjectorIsFoundOnlyIfItBelongsToTheModel() throws Exception {
        Path model = RandomVisionModel.IDEFICS3.write(folder);
        Path projector = RandomVisionModel.projectorOf(model);
        Path generic = Files.move(projector, model.resolveSibling("mmproj F16.gguf"));
        assertThat(found(model.resolveSibling(""))).contains("mmproj%20F16.gguf");

        Path quantized =
                Files.createDirectory(model.resolveSibling("Q8_0")).resolve(model.getFileName());
        assertThat(found(Files.copy(model, quantized))).contains("../mmproj%20F16.gguf");

        Path other = Files.copy(model, model.resolveSibling("other.gguf"));
        assertThat(found(other)).isEmpty();
        assertThat(notes.getLast()).contains("may belong to another model", "--mmproj");
        Files.move(generic, projector);
        assertThat(found(model)).contains("mmproj-idefics3.gguf");
        assertThat(found(other)).isEmpty();
    }

    @Test
    void theProjectorOfAnOllamaModelIsFound() throws Exception {
        Path model = RandomVisionModel.IDEFICS3.write(folder);
        Path blobs = Files.createDirectories(folder.resolve("ollama/blobs"));
        Files.move(RandomVisionModel.projectorOf(model), blobs.resolve("sha256-" + "b".repeat(64)));
        Path weights = Files.move(model, blobs.resolve("sha256-" + "a".repeat(64)));
        String layer =
                "{\"mediaType\":\"application/vnd.ollama.image.%s\",\"digest\":\"sha256:%s\"}";
        Path manifest =
                Files.createDirectories(folder.resolve("ollama/manifests/host/library/tiny"))
                        .resolve("latest");
        Files.writeString(
                manifest,
                "{\"layers\":[%s,%s]}"
                        .formatted(
                                layer.formatted("model", "a".repeat(64)),
                                layer.formatted("projector", "b".repeat(64))));

        assertThat(found(manifest)).contains("sha256-" + "b".repeat(64));
        assertThat(found(weights)).isEqualTo(found(manifest));
    }

    @Test
    void aProjectorIsAddedToAPublishedModel() throws Exception {
        Path model = RandomVisionModel.IDEFICS3.write(folder);
        Path foreign = RandomVisionModel.projectorOf(RandomVisionModel.GEMMA3.write(folder));
        try (InProcessPool pool = InProcessPool.start(folder.resolve("pool"), ManualTime.START)) {
            pool.startWorkers(1, RingOptions.FAST_LINK_CODECS);
            String text = pool.run("publish", model.toString(), "--no-mmproj").strip();
            assertThat(imageProblem(pool).kind()).isEqualTo(Problem.Kind.INVALID_REQUEST);
            assertThat(pool.fails("publish", model.toString(), "--mmproj", foreign.toString()))
                    .contains("cannot be the projector of idefics3.gguf");

            String vision = pool.run("publish", model.toString()).strip();
            assertThat(pool.coordinators().getFirst().modelsNamed("idefics3"))
                    .extracting(ModelStatus::getModelId)
                    .containsExactly(vision);
            assertThat(pool.client().models())
                    .allMatch(info -> info.vision() == info.id().equals(vision));
            assertThat(pool.run("models")).contains("reads images");
            assertThat(pool.run("complete", "--model", "idefics3", "--max-tokens", "4", "a"))
                    .isNotEmpty();
            assertThat(imageProblem(pool).message())
                    .contains("serve only text", "worker-1", "sahkar llama");
            assertThat(pool.run("status")).contains("reads no images for idefics3");
            checkReplacement(pool, model);
            Path original = Files.copy(model, folder.resolve("original.gguf"));
            checkCopies(pool, model, text, vision);
            assertThat(
                            pool.run(
                                            "publish",
                                            original.toString(),
                                            "--name",
                                            "idefics3",
                                            "--replace",
                                            "--no-mmproj")
                                    .strip())
                    .isEqualTo(text);
        }
    }

    private static Problem imageProblem(InProcessPool pool) {
        Coordinator coordinator = pool.coordinators().getFirst();
        RouteResult result =
                coordinator
                        .routes()
                        .select(
                                RouteQuery.newSession("idefics3", 16)
                                        .withNeeds(Set.of(Capability.IMAGE_ROWS)));
        return ((RouteResult.NoRoute) result).problem();
    }

    private void checkReplacement(InProcessPool pool, Path model) throws Exception {
        Path alone = Files.createDirectories(folder.resolve("text/only")).resolve("idefics3.gguf");
        assertThat(pool.fails("publish", Files.copy(model, alone).toString(), "--replace"))
                .contains("reads images", "--mmproj FILE", "--no-mmproj");
    }

    /**
     * A coordinator's copy has the projector, and takes the tensors from the previous version's.
     */
    private void checkCopies(InProcessPool pool, Path model, String textId, String visionId)
            throws Exception {
        ModelsClient models = new ModelsClient(pool.gateways(), Transport.OPEN, TestDefaults.TIME);
        GgufManifest vision = models.manifest(visionId);
        PublishOptions options = PublishOptions.local(pool.gateways(), TestDefaults.TIME);
        Cancellation none = new Cancellation();
        Path projector = RandomVisionModel.projectorOf(model);
        Path alone = Files.copy(model, folder.resolve("alone.gguf"));
        assertThat(ServedCopy.inPlace(vision, alone, options, none)).isEmpty();
        try (ServedCopy old =
                        ServedCopy.inPlace(models.manifest(textId), alone, options, none)
                                .orElseThrow();
                ServedCopy source =
                        ServedCopy.inPlace(vision, model, options, none).orElseThrow()) {
            Files.write(model, new byte[0]);
            assertThat(source.isIntact()).isFalse();
            List<String> sources =
                    pool.coordinators().getFirst().sourcesOf(visionId).stream()
                            .filter(address ->
                                    !address.contains("relay")
                                            && pool.status().getWorkersList().stream()
                                                    .noneMatch(worker ->
                                                            address.endsWith(
                                                                    worker.getHello()
                                                                            .getEndpoint())))
                            .toList();
            Path copy = folder.resolve("copy");
            ServedCopy.download(
                            vision, copy, sources, List.of(old), options, FetchProgress.NONE, none)
                    .close();
            assertThat(copy.resolve(visionId).resolve("mmproj.gguf"))
                    .hasSameBinaryContentAs(projector);
        }
    }
}
