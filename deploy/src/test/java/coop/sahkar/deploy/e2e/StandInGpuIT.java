package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.e2e.StandInGpu.Backend;
import coop.sahkar.deploy.e2e.StandInGpu.Fault;
import coop.sahkar.deploy.e2e.StandInGpu.Field;
import coop.sahkar.deploy.e2e.StandInWorker.Loaded;
import coop.sahkar.deploy.e2e.WeightlessModel.Shard;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.llama.LlamaLibrary;
import coop.sahkar.worker.llama.StageOptions.KvType;
import java.nio.file.Path;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Shards of real size on a {@link StandInGpu}. The checks run in a JVM of their own, because this
 * one may have loaded another release of llama.cpp. They print their figures.
 */
@SystemStage
class StandInGpuIT {
    private static final int GPU_MIB = 200 << 10;
    private static final long PLENTY = 1L << 40;

    @TempDir private Path scratch = Path.of("");

    @ParameterizedTest
    @EnumSource(names = {"CUDA"})
    void everyModelLoadsAndComputes(Backend backend) throws Exception {
        run(backend, "memory");
    }

    private void run(Backend backend, String check) throws Exception {
        StandInGpu gpu = StandInGpu.install(scratch.resolve("llama"), backend, GPU_MIB, Fault.NONE);
        ProcessBuilder java =
                new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-XX:TieredStopAtLevel=1",
                        "-XX:+UseSerialGC",
                        "--enable-native-access=ALL-UNNAMED",
                        Checks.class.getName(),
                        gpu.release().toString(),
                        backend.name(),
                        check);
        java.environment().put("CLASSPATH", System.getProperty("java.class.path"));
        // Makes the worker look for GPUs on a machine without any.
        java.environment().put("GGML_VK_VISIBLE_DEVICES", "0");
        System.out.print(LlamaVision.run(gpu.skippingHoles(java), scratch.resolve("checks.log")));
    }

    /** Takes the release's folder, the backend and the name of a check. */
    record Checks(StandInGpu gpu, LlamaLibrary library) {
        public static void main(String[] arguments) throws Exception {
            StandInGpu gpu = new StandInGpu(Path.of(arguments[0]), Backend.valueOf(arguments[1]));
            new Checks(gpu, LlamaLibrary.inDirectory(gpu.release())).memory();
        }

        private void memory() throws Exception {
            for (WeightlessModel model : WeightlessModel.values()) {
                long server = gpu.serverBytes(model.writeWithoutTokenizer(gpu.release()), 65_536);
                Shard shard = model.writeShard(gpu.release(), model.whole());
                StandInWorker worker = new StandInWorker(gpu, library, PLENTY, PLENTY);
                try (Loaded loaded = worker.load(shard, 65_536, KvType.F16)) {
                    long graphs = gpu.get(Field.GRAPHS_COMPUTED);
                    loaded.prefill(512);
                    loaded.decode();
                    assertThat(gpu.get(Field.GRAPHS_COMPUTED)).isGreaterThan(graphs);
                    long weights = gpu.get(Field.WEIGHTS);
                    System.out.printf(
                            "%s: weights %d, cache and buffers %d, llama-server's %d MiB%n",
                            model,
                            weights >> 20,
                            (gpu.get(Field.PEAK) - weights) >> 20,
                            server >> 20);
                }
                assertThat(gpu.get(Field.ALLOCATED)).isZero();
            }
        }
    }
}
