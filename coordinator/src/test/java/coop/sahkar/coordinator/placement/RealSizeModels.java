package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.GpuMemory;
import coop.sahkar.coordinator.liveness.WorkerTraits;
import coop.sahkar.coordinator.state.Experts;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.memory.LayerBytes;
import coop.sahkar.proto.memory.MemoryProfile;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.proto.memory.WindowProfile;
import coop.sahkar.testing.FootprintFixture;
import java.util.List;
import java.util.Random;
import java.util.TreeMap;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Named;

/** Models and donors of the size that the pool exists for, in 4-bit weights. */
final class RealSizeModels {
    static final long GB = 1_000_000_000L;
    static final int CONTEXT = 65_536;

    static final PlanModel DENSE_70B =
            model(
                    "70b",
                    42.5,
                    new Cuts(80, 1),
                    ShardBuffers.of(8192, 128_256, 64),
                    4096,
                    Experts.NONE,
                    WindowProfile.NONE);

    static final PlanModel GPT_OSS =
            model(
                    "gpt-oss-120b",
                    63.4,
                    new Cuts(36, 2),
                    ShardBuffers.of(2880, 201_088, 64),
                    2048,
                    new Experts(0.97, 4 / 128.0),
                    new WindowProfile(
                            128,
                            new LayerBytes(
                                    IntStream.range(0, 36)
                                            .mapToObj(layer -> layer % 2 == 0 ? 2048L : 0)
                                            .toList())));

    static final PlanModel QWEN =
            model(
                    "qwen3-235b",
                    142,
                    new Cuts(94, 1),
                    ShardBuffers.of(4096, 151_936, 64),
                    2048,
                    new Experts(0.97, 8 / 128.0),
                    WindowProfile.NONE);

    /** Three regions, named by the last character of an id, 10 ms within and 60 ms between. */
    static final Distances REGIONS = (from, to) -> region(from) == region(to) ? 10_000 : 60_000;

    private RealSizeModels() {}

    static Stream<Named<PlanModel>> all() {
        return Stream.of(DENSE_70B, GPT_OSS, QWEN).map(model -> Named.of(model.name(), model));
    }

    private static PlanModel model(
            String name,
            double gigabytes,
            Cuts cuts,
            ShardBuffers buffers,
            int kvBytes,
            Experts experts,
            WindowProfile window) {
        int layers = cuts.blockCount();
        long matrix = 6L * buffers.width() * buffers.vocabulary() / 8;
        MemoryProfile profile =
                new MemoryProfile(
                                LayerBytes.uniform(layers, kvBytes),
                                LayerBytes.uniform(layers, 0),
                                true,
                                0,
                                0)
                        .withWindow(window);
        LayerBytes weights =
                LayerBytes.uniform(layers, ((long) (gigabytes * GB) - 2 * matrix) / layers);
        ModelFootprint footprint =
                FootprintFixture.of(weights, matrix, matrix, false, 0, 6_000_000, buffers, profile);
        return PlanModel.candidate(
                name, footprint, cuts, LlamaRelease.B4916, "llama", CONTEXT, experts);
    }

    static char region(String workerId) {
        return workerId.charAt(workerId.length() - 1);
    }

    /** A donor with the default disk. Memory is in GB, and speeds are in GB/s. */
    static PlanWorker donor(String id, double ram, int cpu, int vram, int gpu) {
        long disk = (long) (Math.max(50, 2 * (ram + vram)) * GB);
        return new PlanWorker(
                id,
                (long) (ram * GB),
                cpu * GB,
                LlamaRelease.V0_9,
                List.of(),
                List.of(),
                true,
                List.of(),
                disk,
                new GpuMemory(vram * GB, gpu * GB),
                WorkerTraits.of(Capability.values()),
                new TreeMap<>());
    }

    /** Donors of whom 70 % have a GPU of 8 to 24 GB. */
    static List<PlanWorker> mixed(long seed, int count) {
        Random random = new Random(seed * 7919);
        return IntStream.range(0, count)
                .mapToObj(i -> {
                    int kind = random.nextInt(100);
                    String id = "%04d.%d".formatted(i, random.nextInt(3));
                    return kind < 20
                            ? donor(id, 16, 40, 22, 700)
                            : kind < 50
                                    ? donor(id, 16, 40, 11, 300)
                                    : kind < 70
                                            ? donor(id, 8, 30, 7, 220)
                                            : kind < 95
                                                    ? donor(id, 8, 25, 0, 0)
                                                    : donor(id, 64, 50, 0, 0);
                })
                .toList();
    }
}
