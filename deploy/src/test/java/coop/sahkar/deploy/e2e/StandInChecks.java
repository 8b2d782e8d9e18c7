package coop.sahkar.deploy.e2e;

import static coop.sahkar.deploy.e2e.WeightlessModel.GEMMA4_31B;
import static coop.sahkar.deploy.e2e.WeightlessModel.GPT_OSS_120B;
import static coop.sahkar.deploy.e2e.WeightlessModel.GPT_OSS_20B;
import static coop.sahkar.deploy.e2e.WeightlessModel.QWEN35_27B;
import static coop.sahkar.deploy.e2e.WeightlessModel.QWEN35_35B_A3B;
import static coop.sahkar.deploy.e2e.WeightlessModel.QWEN3_8B;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.deploy.e2e.StandInGpu.Backend;
import coop.sahkar.deploy.e2e.StandInGpu.Fault;
import coop.sahkar.deploy.e2e.StandInGpu.Field;
import coop.sahkar.deploy.e2e.StandInWorker.Loaded;
import coop.sahkar.deploy.e2e.WeightlessModel.Shard;
import coop.sahkar.model.architecture.Architecture;
import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.gguf.GgufLayout;
import coop.sahkar.model.gguf.GgufLayout.TensorSpec;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.manifest.ManifestBuilder;
import coop.sahkar.model.manifest.ModelSizes;
import coop.sahkar.model.shard.ShardPlan;
import coop.sahkar.model.synthetic.RandomModel;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.LayerBytes;
import coop.sahkar.worker.agent.config.ExpertLayout;
import coop.sahkar.worker.agent.config.GpuOffload;
import coop.sahkar.worker.encoder.Encoder;
import coop.sahkar.worker.llama.LlamaModel;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.llama.binding.StageOptions;
import coop.sahkar.worker.llama.binding.StageOptions.KvType;
import coop.sahkar.worker.llama.binding.WeightPlacement;
import coop.sahkar.worker.stage.OffloadedKv;
import coop.sahkar.worker.stage.StageException;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.assertj.core.api.SoftAssertions;

/** The checks of {@link StandInGpuIT}, for a JVM of their own. They print their figures. */
final class StandInChecks {
    private static final long MIB = 1 << 20;
    private static final long PLENTY = 1L << 40;
    private static final double MAX_RATIO = 1.3;
    private static final int CELLS = 65_536;
    private static final int POSITIONS = 32_768;
    private static final int DECODE_STEPS = 256;
    private static final List<WeightlessModel> MODELS =
            List.of(QWEN3_8B, QWEN35_27B, QWEN35_35B_A3B, GEMMA4_31B, GPT_OSS_20B);

    /** A span at which every model can be split. A middle shard loads fast, having no tokenizer. */
    private static final Span MIDDLE = new Span(12, 24);

    private final StandInGpu gpu;
    private final LlamaLibrary library;
    private final SoftAssertions softly = new SoftAssertions();

    private StandInChecks(StandInGpu gpu) throws StageException {
        this.gpu = gpu;
        library = LlamaLibrary.inDirectory(gpu.release());
    }

    /** Takes the release's folder, the backend, and the names of methods of this class. */
    public static void main(String[] arguments) throws Exception {
        StandInChecks checks =
                new StandInChecks(
                        new StandInGpu(Path.of(arguments[0]), Backend.valueOf(arguments[1])));
        for (String name : List.of(arguments).subList(2, arguments.length)) {
            StandInChecks.class.getDeclaredMethod(name).invoke(checks);
            checks.softly.assertThat(checks.gpu.get(Field.ALLOCATED)).as(name).isZero();
        }
        checks.softly.assertAll();
    }

    void wholeModelsTakeAboutAsMuchAsInLlamaServer() throws Exception {
        for (WeightlessModel model : MODELS) {
            // The two checkpoints per session are large beside this model's small KV cache.
            double maxRatio = model == QWEN35_35B_A3B ? 1.35 : MAX_RATIO;
            compareWithServer(
                    shard(model, model.whole()),
                    model.writeWithoutTokenizer(gpu.release()),
                    maxRatio);
        }
    }

    void shardsTakeAboutAsMuchAsInLlamaServer() throws Exception {
        for (WeightlessModel model : MODELS) {
            Shard shard = middle(model);
            compareWithServer(shard, shard.file(), MAX_RATIO);
        }
    }

    /** Mistral Large 4's middle shard reads the KV cache of layer 35, which it does not have. */
    void shardsOfTheLargestModelsStayWithinTheirPlans() throws Exception {
        for (WeightlessModel model :
                List.of(
                        WeightlessModel.MUSE_GLIMMER_30B,
                        WeightlessModel.MUSE_SPARK_816B,
                        WeightlessModel.MISTRAL_LARGE_4,
                        WeightlessModel.HY3_295B,
                        WeightlessModel.LAGUNA_XS_2)) {
            Cuts cuts = model.splitPoints(gpu.release());
            int middle = 2 * cuts.units() / 3;
            System.out.printf("%s has %d parts%n", model, cuts.units());
            for (Span span :
                    List.of(
                            cuts.span(0, 2),
                            cuts.span(middle, middle + 2),
                            cuts.span(cuts.units() - 2, cuts.units()))) {
                softly.assertThat(span.length()).as("%s", model).isLessThan(10);
                Shard shard = shard(model, span);
                StandInWorker worker = worker(PLENTY, PLENTY);
                try (Loaded loaded = worker.load(shard, CELLS, KvType.F16)) {
                    assertWithinPlan(worker, shard, loaded);
                }
            }
        }
    }

    private void compareWithServer(Shard shard, Path serverModel, double maxRatio)
            throws Exception {
        long server = gpu.serverBytes(serverModel, CELLS);
        StandInWorker worker = worker(PLENTY, PLENTY);
        try (Loaded loaded = worker.load(shard, CELLS, KvType.F16)) {
            assertWithinPlan(worker, shard, loaded);
            long taken = gpu.get(Field.PEAK) - gpu.get(Field.WEIGHTS);
            System.out.printf("    llama-server takes %d MiB%n", server / MIB);
            softly.assertThat(taken)
                    .as("%s", shard)
                    .isLessThanOrEqualTo((long) (maxRatio * server));
        }
    }

    private void assertWithinPlan(StandInWorker worker, Shard shard, Loaded loaded)
            throws StageException {
        long graphs = gpu.get(Field.GRAPHS_COMPUTED);
        loaded.prefill(loaded.stage.shape().maxRows());
        loaded.decode();
        long weights = gpu.get(Field.WEIGHTS);
        System.out.printf(
                "%s, %s: %d MiB of weights; cache and buffers take %d MiB, of %d planned%n",
                gpu.backend(),
                shard,
                weights / MIB,
                (gpu.get(Field.PEAK) - weights) / MIB,
                (worker.plannedBytes() - weights) / MIB);
        softly.assertThat(gpu.get(Field.GRAPHS_COMPUTED)).as("%s", shard).isGreaterThan(graphs);
        softly.assertThat(gpu.get(Field.PEAK))
                .as("%s", shard)
                .isLessThanOrEqualTo(worker.plannedBytes());
    }

    /** A cache that is converted to F16, experts that are staged on the GPU, recurrent states. */
    void buffersBeyondTheEstimateAreMeasured() throws Exception {
        assertFitsInLess(shard(GEMMA4_31B, new Span(12, 18)), KvType.Q8_0);
        assertFitsInLess(shard(GPT_OSS_120B, new Span(12, 16)), KvType.F16);
        assertFitsInLess(shard(QWEN35_27B, new Span(12, 16)), KvType.F16);
    }

    /** Loads a shard with ample memory, and then with a little less than it took. */
    private void assertFitsInLess(Shard shard, KvType type) throws Exception {
        long vramBytes = PLENTY;
        for (int i = 0; i < 2; i++) {
            StandInWorker worker = worker(PLENTY, vramBytes);
            try (Loaded _ = worker.load(shard, CELLS, type)) {
                long taken = gpu.get(Field.PEAK);
                System.out.printf(
                        "%s, %s: takes %d MiB; %s%n",
                        shard, type, taken / MIB, worker.messages.getLast());
                softly.assertThat(worker.plannedBytes())
                        .as("%s", shard)
                        .isPositive()
                        .isBetween(taken, vramBytes);
                vramBytes = (taken / MIB - 1) * MIB;
            }
        }
    }

    void aPromptUploadsExpertsNoMoreOftenThanInLlamaServer() throws Exception {
        int tokens = 8_000;
        long hostBytes = 16_384 * MIB;
        for (List<Span> spans :
                List.of(List.of(GPT_OSS_20B.whole()), List.of(new Span(0, 12), new Span(12, 24)))) {
            List<Loaded> shards = new ArrayList<>();
            int expertLayers = 0;
            long planned = 0;
            for (Span span : spans) {
                StandInWorker worker = worker(hostBytes, 6_144 * MIB / spans.size());
                shards.add(worker.load(shard(GPT_OSS_20B, span), POSITIONS / 2, KvType.F16));
                expertLayers += worker.hostExpertLayers();
                planned += worker.plannedBytes();
                System.out.println(worker.messages.getLast());
            }
            StandInRing ring =
                    new StandInRing(
                            gpu,
                            shards.stream().map(each -> each.shard.stage()).toList(),
                            hostBytes);
            ring.prefill(200);
            long before = gpu.get(Field.BYTES_FROM_HOST);
            ring.prefill(tokens);
            long ours = gpu.get(Field.BYTES_FROM_HOST) - before;
            long server =
                    gpu.serverUploads(
                            GPT_OSS_20B.writeWithoutTokenizer(gpu.release()),
                            POSITIONS / 2,
                            expertLayers,
                            tokens);
            System.out.printf(
                    "%d stages upload %d MiB for %d tokens, and llama-server %d MiB%n",
                    spans.size(), ours / MIB, tokens, server / MIB);
            softly.assertThat((double) ours / server)
                    .as("%s", shards.stream().map(each -> each.stage.shape()).toList())
                    .isBetween(0.8, 1.1);
            softly.assertThat(gpu.get(Field.PEAK)).isLessThanOrEqualTo(planned);
            shards.forEach(Loaded::close);
        }
    }

    void aCacheForExpertsTakesTheMemoryThatIsLeft() throws Exception {
        StandInWorker worker = worker(PLENTY, 2_048 * MIB);
        Shard shard = shard(GPT_OSS_120B, new Span(12, 16));
        try (Loaded loaded = worker.load(shard, 8192, KvType.F16)) {
            softly.assertThat(worker.messages.getLast()).contains("a GPU cache of");
            assertWithinPlan(worker, shard, loaded);
            softly.assertThat(gpu.get(Field.PEAK)).isGreaterThan(1_900 * MIB);
        }
    }

    void theCacheLayoutGivesTheCacheTheCard() throws Exception {
        Shard shard = shard(GPT_OSS_20B, MIDDLE);
        for (ExpertLayout layout : ExpertLayout.values()) {
            StandInWorker worker =
                    new StandInWorker(
                            gpu, library, PLENTY, 3_500 * MIB, GpuOffload.AUTO.withExperts(layout));
            try (Loaded loaded = worker.load(shard, 8192, KvType.F16)) {
                System.out.println(layout + ": " + worker.messages.getLast());
                assertWithinPlan(worker, shard, loaded);
                softly.assertThat(worker.hostExpertLayers() == MIDDLE.length())
                        .isEqualTo(layout == ExpertLayout.CACHE);
                softly.assertThat(worker.messages.getLast().matches(".*a GPU cache of \\S+ GiB.*"))
                        .isEqualTo(layout == ExpertLayout.CACHE);
                softly.assertThat(gpu.get(Field.PEAK)).isGreaterThan(2_048 * MIB);
            }
        }
    }

    void expertsBeyondALimitAreNotPinned() throws Exception {
        Shard shard = shard(GPT_OSS_20B, new Span(12, 16));
        long layerBytes = 404 * MIB;
        WeightPlacement weights =
                new WeightPlacement(5, 4, false)
                        .pinningAtMost(3 * layerBytes / 2, LayerBytes.uniform(4, layerBytes));
        assertThat(library.gpus()).hasSize(1);
        gpu.set(Field.PINNED, 0);
        try (LlamaModel _ = LlamaModel.load(library, shard.file(), weights)) {
            softly.assertThat(gpu.get(Field.PINNED)).isBetween(layerBytes / 2, 3 * layerBytes / 2);
        }
    }

    void aTailWithAnMtpBlockStaysWithinItsPlan() throws Exception {
        Path model = gpu.release().resolve("mtp.gguf");
        RandomModel.small(Architecture.of("qwen35"), TensorType.F16, 1)
                .write(model, ProgressListener.NONE);
        try (GgufFile file = GgufFile.open(model)) {
            GgufManifest manifest = ManifestBuilder.build(file, "mtp", 1, ProgressListener.NONE);
            Span span = new Span(0, manifest.blockCount());
            GgufLayout layout = ShardPlan.of(manifest, span, file.metadata(), true).layout();
            Path path = WeightlessModel.write(layout, gpu.release().resolve("mtp-shard.gguf"));
            Shard shard = new Shard(path, span, ModelSizes.of(manifest).footprint());
            StandInWorker worker = worker(PLENTY, PLENTY);
            try (Loaded loaded = worker.load(shard, CELLS, KvType.F16)) {
                assertThat(loaded.stage.hasMtp()).isTrue();
                assertWithinPlan(worker, shard, loaded);
            }
        }
    }

    void anEncoderStaysWithinItsPlan() throws Exception {
        Path path = gpu.release().resolveSibling("encoder.gguf");
        StandInWorker worker = worker(PLENTY, PLENTY);
        try (GgufFile file = GgufFile.open(path);
                Encoder _ =
                        worker.loader.loadEncoder(
                                path,
                                ModelSizes.of(file).footprint(),
                                new StageOptions(1, 512, 1, 512, KvType.F16),
                                _ -> Optional.empty())) {
            assertThat(gpu.get(Field.ALLOCATED)).isBetween(MIB, worker.plannedBytes());
        }
    }

    void unifiedMemoryIsOneBudget() throws Exception {
        Shard shard = shard(QWEN3_8B, new Span(12, 14));
        long onCpu = shard.footprint().memoryBytes(shard.span(), CELLS, KvMode.F16);
        StandInWorker ample = worker(3 * onCpu, PLENTY);
        assertThat(ample.allocator.lentBytes()).isZero();
        try (Loaded loaded = ample.load(shard, CELLS, KvType.F16)) {
            assertThat(loaded.stage.shape().maxRows()).isEqualTo(512);
        }
        try (Loaded loaded = worker(onCpu + 400 * MIB, PLENTY).load(shard, CELLS, KvType.F16)) {
            assertThat(loaded.stage.shape().maxRows()).isEqualTo(128);
            assertThat(gpu.get(Field.PEAK)).isBetween(MIB, onCpu + 400 * MIB);
        }
        StandInWorker tight = worker(onCpu, PLENTY);
        try (Loaded _ = tight.load(shard, CELLS, KvType.F16)) {
            assertThat(gpu.get(Field.PEAK)).isZero();
            assertThat(tight.messages.getLast()).contains("runs on the CPU", "raise --memory");
        }
    }

    void decodeStepsReuseTheirGraph() throws Exception {
        for (WeightlessModel model : List.of(QWEN3_8B, QWEN35_35B_A3B, GPT_OSS_20B)) {
            Shard shard = shard(model, new Span(12, 16));
            try (Loaded loaded = worker(PLENTY, PLENTY).load(shard, CELLS, KvType.F16)) {
                // Attention masks make a long prefill slow. Only a hybrid copies sequences.
                int positions = loaded.stage.recurrent() ? POSITIONS : POSITIONS / 16;
                loaded.prefill(positions);
                int rebuilt = 0;
                long startNanos = ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime();
                for (int step = 0; step < DECODE_STEPS; step++) {
                    long before = gpu.get(Field.GRAPHS_BUILT) + gpu.get(Field.GRAPHS_CHANGED);
                    loaded.decode();
                    long after = gpu.get(Field.GRAPHS_BUILT) + gpu.get(Field.GRAPHS_CHANGED);
                    rebuilt += after > before ? 1 : 0;
                }
                long nanos =
                        ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime() - startNanos;
                System.out.printf(
                        "%s at %d positions: %d of %d steps rebuild their graph; %.2f ms of host time per token%n",
                        shard, positions, rebuilt, DECODE_STEPS, nanos / 1e6 / DECODE_STEPS);
                softly.assertThat(rebuilt).as("%s", shard).isBetween(1, DECODE_STEPS / 20);
            }
        }
    }

    void aHeadCopiesLittleButItsHiddenStates() throws Exception {
        for (WeightlessModel model : List.of(QWEN3_8B, QWEN35_27B)) {
            Shard shard = shard(model, new Span(0, 4));
            try (Loaded loaded = worker(PLENTY, PLENTY).load(shard, 4096, KvType.F16)) {
                long before = gpu.get(Field.BYTES_TO_HOST);
                loaded.prefill(512);
                long copied = gpu.get(Field.BYTES_TO_HOST) - before;
                long hidden = 512L * loaded.stage.shape().width() * Float.BYTES;
                System.out.printf(
                        "%s: a chunk with %d MiB of hidden states copies %d MiB to the host%n",
                        shard, hidden / MIB, copied / MIB);
                softly.assertThat(copied).as("%s", shard).isBetween(hidden, 3 * hidden);
            }
        }
    }

    /** Counts copies and their bytes. The stand-in cannot see how llama.cpp searches the cache. */
    void aRestoreGrowsLinearly() throws Exception {
        Shard shard = shard(GPT_OSS_20B, new Span(12, 14));
        long[] bytes = new long[2];
        long[] copies = new long[2];
        for (int i = 0; i < 2; i++) {
            int positions = 2048 << (2 * i);
            try (Loaded loaded = worker(PLENTY, PLENTY).load(shard, CELLS, KvType.F16)) {
                loaded.prefill(positions);
                try (OffloadedKv kv = Objects.requireNonNull(loaded.stage.offload(0, PLENTY))) {
                    bytes[i] = -gpu.get(Field.BYTES_FROM_HOST);
                    copies[i] = -gpu.get(Field.COPIES);
                    assertThat(loaded.stage.restore(kv, 0, positions)).isTrue();
                    bytes[i] += gpu.get(Field.BYTES_FROM_HOST);
                    copies[i] += gpu.get(Field.COPIES);
                }
            }
            System.out.printf(
                    "%s: restoring %d positions takes %d copies, of %d MiB together%n",
                    shard, positions, copies[i], bytes[i] / MIB);
        }
        softly.assertThat(bytes[1]).isBetween(bytes[0] + 1, 4 * bytes[0]);
        softly.assertThat(copies[1]).isLessThanOrEqualTo(4 * copies[0]);
    }

    void aBadFileLeavesTheGpuInUse() throws Exception {
        Shard good = small();
        Shard bad = withExtraTensor(good);
        // With little host memory, the CPU cannot try the file.
        for (long hostBytes :
                List.of(
                        PLENTY,
                        good.footprint().memoryBytes(good.span(), 512, KvMode.F16) * 9 / 10)) {
            StandInWorker worker = worker(hostBytes, PLENTY);
            assertThatThrownBy(() -> worker.load(bad, 512, KvType.F16))
                    .hasMessageContaining("wrong number of tensors");
            assertThat(worker.allocator.lentBytes()).isPositive();
            assertThat(worker.messages).noneMatch(message -> message.contains("GPU disabled"));
        }
        try (Loaded _ = worker(PLENTY, PLENTY).load(good, 512, KvType.F16)) {
            assertThat(gpu.get(Field.WEIGHTS)).isPositive();
        }
    }

    void aFailedAllocationIsPlannedAgainWithLess() throws Exception {
        Shard shard = shard(QWEN3_8B, new Span(12, 16));
        StandInWorker worker = worker(PLENTY, PLENTY);
        long limit = gpu.get(Field.LIMIT);
        long weights;
        try (Loaded _ = worker.load(shard, 4096, KvType.F16)) {
            weights = gpu.get(Field.WEIGHTS);
            gpu.set(Field.LIMIT, gpu.get(Field.PEAK) * 2 / 3);
        }
        try (Loaded _ = worker.load(shard, 4096, KvType.F16)) {
            assertThat(gpu.get(Field.WEIGHTS)).as("%s", worker.messages).isBetween(1L, weights - 1);
        }
        gpu.set(Field.LIMIT, 0);
        try (Loaded loaded = worker.load(small(), 512, KvType.F16)) {
            loaded.decode();
        }
        assertThat(worker.allocator.isUsable()).isTrue();
        gpu.set(Field.LIMIT, limit);
    }

    /** Leaves the GPU disabled in this process. */
    void aGpuThatFailsWhereTheCpuSucceedsIsDisabled() throws Exception {
        StandInWorker worker = worker(PLENTY, PLENTY);
        gpu.set(Fault.FAIL_TO_START);
        try (Loaded loaded = worker.load(small(), 512, KvType.F16)) {
            loaded.decode();
        }
        assertThat(worker.messages.getLast()).startsWith("GPU disabled, falling back to the CPU");
        assertThat(worker.allocator.lentBytes()).isZero();
    }

    private StandInWorker worker(long hostBytes, long vramBytes) throws StageException {
        return new StandInWorker(gpu, library, hostBytes, vramBytes);
    }

    private Shard shard(WeightlessModel model, Span span) throws IOException {
        return model.writeShard(gpu.release(), span);
    }

    private Shard middle(WeightlessModel model) throws IOException {
        return shard(model, model.layers > MIDDLE.end() ? MIDDLE : new Span(6, 18));
    }

    /** A model with weights, which the CPU computes quickly. */
    private Shard small() throws IOException {
        RandomModel model = RandomModel.small(Architecture.of("llama"), TensorType.F16, 1);
        Path path = gpu.release().resolve("small.gguf");
        model.write(path, ProgressListener.NONE);
        try (GgufFile file = GgufFile.open(path)) {
            return new Shard(path, new Span(0, model.blocks()), ModelSizes.of(file).footprint());
        }
    }

    private Shard withExtraTensor(Shard shard) throws IOException {
        try (GgufFile file = GgufFile.open(shard.file())) {
            List<TensorSpec> tensors = new ArrayList<>();
            file.tensors().forEach(t -> tensors.add(new TensorSpec(t.name(), t.type(), t.shape())));
            tensors.add(new TensorSpec("v.patch_embd.weight", TensorType.F32, List.of(32L)));
            Path path = gpu.release().resolve("extra-tensor.gguf");
            WeightlessModel.write(GgufLayout.of(file.metadata(), tensors), path);
            return new Shard(path, shard.span(), shard.footprint());
        }
    }
}
