package coop.sahkar.worker.agent.host;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.LayerBytes;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.proto.memory.MtpProfile;
import coop.sahkar.testing.FootprintFixture;
import coop.sahkar.worker.agent.config.GpuOffload;
import coop.sahkar.worker.llama.binding.Gpu;
import coop.sahkar.worker.llama.binding.WeightPlacement;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class GpuPlanTest {
    private static final long MB = 1_000_000;
    private static final long AMPLE = 1L << 40;
    private static final int LAYERS = 24;
    private static final int CELLS = 4096;
    private static final Span WHOLE = new Span(0, LAYERS);

    /** About gpt-oss-20b: 450 MB per layer, of which 420 MB are experts. */
    private static final ModelFootprint MODEL =
            FootprintFixture.of(
                    Collections.nCopies(LAYERS, 450 * MB),
                    600 * MB,
                    600 * MB,
                    false,
                    0,
                    2048,
                    new ShardBuffers(2880, 201_088, 64));

    private static GpuPlan.Shard shard(Span span, long expertBytes) {
        return new GpuPlan.Shard(
                MODEL,
                span,
                CELLS,
                KvMode.F16,
                LayerBytes.uniform(span.length(), expertBytes),
                span.isTail(LAYERS));
    }

    @Test
    void aShardThatFitsGoesToTheGpuWithWideBatches() {
        GpuPlan plan = shard(WHOLE, 420 * MB).fit(cards(AMPLE), AMPLE);

        assertThat(withoutShares(plan.weights()))
                .isEqualTo(new WeightPlacement(LAYERS + 1, 0, true));
        assertThat(plan.rows()).isEqualTo(512);
    }

    @Test
    void anMtpBlockIsOneMoreLayerEvenIfItIsSkipped() {
        MtpProfile block = new MtpProfile(450 * MB, true, 2048, 1);
        ModelFootprint model =
                new ModelFootprint(
                        MODEL.blockBytes(),
                        600 * MB,
                        0,
                        600 * MB,
                        false,
                        0,
                        0,
                        MODEL.buffers(),
                        MODEL.profile().withMtp(block));
        LayerBytes experts = LayerBytes.uniform(LAYERS + 1, 0);
        GpuPlan plain = shard(WHOLE, 0).fit(cards(AMPLE), AMPLE);

        GpuPlan loaded =
                new GpuPlan.Shard(model, WHOLE, CELLS, KvMode.F16, experts, true)
                        .fit(cards(AMPLE), AMPLE);
        GpuPlan skipped =
                new GpuPlan.Shard(MODEL, WHOLE, CELLS, KvMode.F16, experts, true)
                        .fit(cards(AMPLE), AMPLE);

        assertThat(List.of(loaded, skipped))
                .allMatch(plan -> plan.weights().gpuLayers() == LAYERS + 2);
        assertThat(skipped.gpuBytes()).isEqualTo(plain.gpuBytes());
        assertThat(loaded.gpuBytes() - plain.gpuBytes())
                .isEqualTo(
                        block.blockBytes()
                                + model.mtpCacheBytes(CELLS, KvMode.F16)
                                + MODEL.computeBytes(WHOLE, CELLS, loaded.rows()));
    }

    @Test
    void expertsLeaveTheGpuBeforeAnyLayerDoes() {
        GpuPlan plan = shard(WHOLE, 420 * MB).fit(cards(7_000 * MB), AMPLE);

        assertThat(withoutShares(plan.weights()))
                .isEqualTo(new WeightPlacement(LAYERS + 1, 13, true));
        assertThat(plan.hostBytes()).isGreaterThan(13 * 420 * MB);
    }

    @Test
    void aProjectorGoesOnlyToAGpuOfItsHeadThatHasRoom() {
        GpuPlan head = shard(WHOLE, 0).fit(cards(AMPLE), AMPLE);

        assertThat(head.projectorGpu(cards(MB), MB).map(Gpu::name)).contains("CUDA0");
        assertThat(head.projectorGpu(cards(MB - 1, AMPLE), MB)).isEmpty();
        assertThat(shard(WHOLE, 0).onCpu().projectorGpu(cards(AMPLE), MB)).isEmpty();
    }

    @Test
    void expertsInRamGetTheWidestBatchesThatFit() {
        GpuPlan.Shard shard = shard(WHOLE, 420 * MB);
        GpuPlan widest = shard.fit(cards(7_000 * MB), AMPLE, _ -> Map.of());

        assertThat(widest.rows()).isEqualTo(4096);
        assertThat(widest.gpuBytes()).isLessThanOrEqualTo(7_000 * MB);
        assertThat(shard.fit(cards(7_000 * MB), widest.hostBytes() - 1, _ -> Map.of()).rows())
                .isEqualTo(2048);
        assertThat(
                        shard.fit(
                                        cards(7_000 * MB),
                                        AMPLE,
                                        plan -> Map.of("CUDA0", 2 * MB * plan.rows()))
                                .rows())
                .as("as without flash attention")
                .isEqualTo(2048);
        assertThat(shard.fit(cards(AMPLE), AMPLE, _ -> Map.of()).rows()).isEqualTo(512);
    }

    @Test
    void theMemoryThatIsLeftCachesExpertsIfItHoldsThoseOfAToken() {
        GpuPlan.Shard shard = shard(WHOLE, 420 * MB);
        GpuPlan plan = shard.fit(cards(7_000 * MB), AMPLE);
        long budget = plan.gpuBytes() + 400 * MB;

        assertThat(shard.withExpertCache(plan, cards(budget), 1.0 / 32).gpuBytes())
                .isBetween(budget - 10 * MB, budget);
        assertThat(shard.withExpertCache(plan, cards(budget), 1.0 / 8)).isEqualTo(plan);
    }

    @Test
    void theLargestCacheTakesThePlaceOfAllExpertsThatRamHolds() {
        GpuPlan.Shard shard = shard(WHOLE, 420 * MB);
        List<GpuPlan.Budget> card = cards(7_000 * MB);
        GpuPlan usual = shard.fit(card, AMPLE);

        GpuPlan all = shard.withLargestExpertCache(usual, card, AMPLE, _ -> Map.of(), 1.0 / 8);
        GpuPlan some =
                shard.withLargestExpertCache(
                        usual, card, usual.hostBytes() + 1_300 * MB, _ -> Map.of(), 1.0 / 8);

        assertThat(withoutShares(all.weights()))
                .isEqualTo(new WeightPlacement(LAYERS + 1, LAYERS, true));
        assertThat(all.expertCache().bytes()).isGreaterThan(11 * 420 * MB - 20 * MB);
        assertThat(some.weights().hostExpertLayers()).isEqualTo(13 + 3);
        assertThat(List.of(all, some))
                .allSatisfy(plan -> assertThat(plan.gpuBytes()).isBetween(6_990 * MB, 7_000 * MB));
    }

    @Test
    void noExpertsMoveToRamForACacheThatCannotExist() {
        GpuPlan.Shard shard = shard(WHOLE, 420 * MB);
        for (List<GpuPlan.Budget> cards :
                List.of(cards(7_000 * MB), cards(4_000 * MB, 4_000 * MB))) {
            GpuPlan usual = shard.fit(cards, AMPLE);
            long hostBytes = cards.size() == 1 ? usual.hostBytes() + 500 * MB : AMPLE;

            assertThat(
                            shard.withLargestExpertCache(
                                    usual, cards, hostBytes, _ -> Map.of(), 1.0 / 8))
                    .isEqualTo(usual);
        }
    }

    @Test
    void aDenseModelOffloadsWholeLayers() {
        assertThat(withoutShares(shard(WHOLE, 0).fit(cards(7_000 * MB), AMPLE).weights()))
                .isEqualTo(new WeightPlacement(13 + 1, 0, true));
    }

    @Test
    void aHeadKeepsItsUnusedOutputMatrixOffTheGpu() {
        GpuPlan plan = shard(new Span(0, 2), 0).fit(cards(AMPLE), AMPLE);

        assertThat(plan.weights().outputOnGpu()).isFalse();
        assertThat(plan.gpuBytes()).isBetween(900 * MB, 1_100 * MB);
    }

    @Test
    void batchesStayNarrowIfTheHostHasNoRoomForWideOnes() {
        assertThat(shard(WHOLE, 0).fit(cards(AMPLE), 800 * MB).rows())
                .isEqualTo(ShardBuffers.MAX_ROWS);
    }

    @Test
    void everyPlanObeysItsBudgetAndAccountsForTheWholeShard() {
        for (long expertBytes : List.of(0L, 420 * MB)) {
            for (Span span : List.of(WHOLE, new Span(0, 8), new Span(8, 16), new Span(16, 24))) {
                for (long budget = 0; budget < 14_000 * MB; budget += 97 * MB) {
                    GpuPlan plan = shard(span, expertBytes).fit(cards(budget), AMPLE);

                    assertThat(plan.gpuBytes()).isLessThanOrEqualTo(budget);
                    assertThat(plan.gpuBytes() + plan.hostBytes())
                            .isGreaterThanOrEqualTo(MODEL.memoryBytes(span, CELLS, KvMode.F16));
                }
            }
        }
    }

    @Test
    void theGpuSettingIsOffAutoOrANumber() {
        assertThat(GpuOffload.parse("off")).isEqualTo(GpuOffload.OFF);
        assertThat(GpuOffload.parse("auto")).isEqualTo(GpuOffload.AUTO);
        assertThat(GpuOffload.parse("20")).isEqualTo(new GpuOffload(20, true));
        assertThat(GpuOffload.parse("0")).isEqualTo(GpuOffload.OFF);
        for (String invalid : new String[] {"on", "-1", "2.5", ""}) {
            assertThatThrownBy(() -> GpuOffload.parse(invalid))
                    .isInstanceOf(IllegalArgumentException.class)
                    .hasMessageContaining("off, auto, or a number of layers");
        }
    }

    @Test
    void measuredBuffersThatOverfillACardMoveLayersToTheNext() {
        List<GpuPlan.Budget> cards = cards(7_000 * MB, AMPLE);
        GpuPlan estimate = shard(WHOLE, 0).fit(cards, AMPLE);

        GpuPlan plan = shard(WHOLE, 0).fit(cards, AMPLE, _ -> Map.of("CUDA0", 2_000 * MB));

        WeightPlacement.Share first = plan.weights().shares().getFirst();
        assertThat(first.layers()).isEqualTo(10);
        assertThat(first.bytes()).isBetween((10 * 450 + 2_000) * MB, 7_000 * MB);
        assertThat(plan.weights().gpuLayers()).isEqualTo(LAYERS + 1);
        assertThat(shard(WHOLE, 0).fit(cards, AMPLE, _ -> Map.of())).isEqualTo(estimate);
    }

    @Test
    void measuredBuffersLargerThanTheCardLeaveTheShardOnTheCpu() {
        GpuPlan plan =
                shard(WHOLE, 0).fit(cards(7_000 * MB), AMPLE, _ -> Map.of("CUDA0", 8_000 * MB));

        assertThat(plan).isEqualTo(shard(WHOLE, 0).onCpu());
    }

    private static List<GpuPlan.Budget> cards(long... bytes) {
        return IntStream.range(0, bytes.length)
                .mapToObj(i -> new GpuPlan.Budget(card("CUDA" + i, "RTX", ""), bytes[i]))
                .toList();
    }

    private static Gpu card(String name, String product, String busId) {
        return new Gpu(name, product, 0, 0, false, busId, 0);
    }

    private static WeightPlacement withoutShares(WeightPlacement weights) {
        return new WeightPlacement(
                weights.gpuLayers(), weights.hostExpertLayers(), weights.outputOnGpu());
    }

    /** Adds up each card's bytes anew, from the layers that llama.cpp would give it. */
    @Test
    void neitherOfTwoUnevenCardsOverflowsWhenExpertsStayInRam() {
        for (long first = 1_000 * MB; first < 9_000 * MB; first += 530 * MB) {
            for (long second = 100 * MB; second <= first; second += 410 * MB) {
                List<GpuPlan.Budget> cards = cards(first, second);
                GpuPlan plan = shard(WHOLE, 420 * MB).fit(cards, AMPLE);
                int layer = LAYERS + 1 - plan.weights().gpuLayers();
                for (WeightPlacement.Share share : plan.weights().shares()) {
                    long bytes = MODEL.computeBytes(new Span(0, 1), CELLS, plan.rows());
                    for (int end = layer + share.layers(); layer < end; layer++) {
                        bytes +=
                                layer == LAYERS
                                        ? 600 * MB
                                        : (layer < plan.weights().hostExpertLayers() ? 30 : 450)
                                                        * MB
                                                + 2048L * CELLS;
                    }
                    assertThat(bytes)
                            .isLessThanOrEqualTo(
                                    share.card().name().equals("CUDA0") ? first : second);
                }
                assertThat(layer).isEqualTo(LAYERS + 1);
            }
        }
    }

    @Test
    void aSecondCardTakesFewButHeavyLayers() {
        GpuPlan plan = shard(WHOLE, 420 * MB).fit(cards(5_000 * MB, 3_000 * MB), AMPLE);

        assertThat(plan.weights().hostExpertLayers())
                .isLessThan(
                        shard(WHOLE, 420 * MB)
                                .fit(cards(5_000 * MB), AMPLE)
                                .weights()
                                .hostExpertLayers());
        assertThat(plan.weights().shares()).hasSize(2);
        assertThat(plan.weights().shares().getLast().layers())
                .as("by count it would be 9")
                .isBetween(3, 6);
    }

    @Test
    void aNumberOfLayersIsOffloadedAsGivenEvenIfTheCardsAreTooSmall() {
        for (int layers : List.of(1, 20)) {
            assertThat(shard(WHOLE, 0).withGpuLayers(layers, cards(MB, 0)).weights().gpuLayers())
                    .as("llama.cpp counts the output layer too")
                    .isEqualTo(layers + 1);
        }
    }

    @Test
    void aCardThatTwoBackendsListCountsOnce() {
        List<Gpu> listed =
                List.of(
                        card("CUDA0", "RTX 3060", "0000:01:00.0"),
                        card("CUDA1", "RTX 3060", "0000:02:00.0"),
                        card("Vulkan0", "NVIDIA RTX 3060", "0000:01:00.0"),
                        card("Vulkan1", "RTX 3060", ""),
                        card("Vulkan2", "Radeon RX 7900", ""));

        assertThat(Gpu.distinct(listed))
                .extracting(Gpu::name)
                .containsExactly("CUDA0", "CUDA1", "Vulkan2");
        assertThat(listed)
                .filteredOn(gpu -> gpu.isNamedBy("radeon") || gpu.isNamedBy("cuda1"))
                .extracting(Gpu::name)
                .containsExactly("CUDA1", "Vulkan2");
    }

    @Test
    void adviceWithoutAGpuSuitsTheSystem() {
        assertThat(GpuDetector.gpuAdvice("Windows 11"))
                .contains("maker's current driver")
                .doesNotContain("/dev");
        assertThat(GpuDetector.gpuAdvice("Mac OS X")).contains("Apple silicon");
    }
}
