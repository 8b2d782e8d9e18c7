package coop.sahkar.deploy.e2e;

import coop.sahkar.deploy.e2e.StandInGpu.Field;
import coop.sahkar.deploy.e2e.WeightlessModel.Shard;
import coop.sahkar.worker.agent.config.GpuOffload;
import coop.sahkar.worker.agent.config.Machine;
import coop.sahkar.worker.agent.config.WorkerListener;
import coop.sahkar.worker.agent.config.WorkerOptions;
import coop.sahkar.worker.agent.host.GpuAllocator;
import coop.sahkar.worker.agent.host.LlamaLoader;
import coop.sahkar.worker.agent.host.StageLoader;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.llama.binding.StageOptions;
import coop.sahkar.worker.llama.binding.StageOptions.KvType;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageException;
import java.lang.foreign.Arena;
import java.util.ArrayList;
import java.util.List;

/** A worker's GPU allocator and shard loader on a {@link StandInGpu}, in this process. */
final class StandInWorker implements WorkerListener {
    final List<String> messages = new ArrayList<>();
    final GpuAllocator allocator;
    final LlamaLoader loader;
    private final StandInGpu gpu;

    StandInWorker(StandInGpu gpu, LlamaLibrary library, long hostBytes, long vramBytes)
            throws StageException {
        this(gpu, library, hostBytes, vramBytes, GpuOffload.AUTO);
    }

    StandInWorker(
            StandInGpu gpu,
            LlamaLibrary library,
            long hostBytes,
            long vramBytes,
            GpuOffload offload)
            throws StageException {
        this.gpu = gpu;
        Machine machine = new Machine(hostBytes, hostBytes, 1);
        WorkerOptions options =
                WorkerOptions.builder(gpu.release(), List.of("127.0.0.1:1"), machine)
                        .gpu(offload)
                        .memoryBytes(hostBytes)
                        .vramBytes(vramBytes)
                        .build();
        allocator = new GpuAllocator(library, options, this);
        loader = new LlamaLoader(library, allocator);
    }

    @Override
    public void onGpuStatus(String message) {
        messages.add(message);
    }

    @Override
    public void onGpuProblem(String message) {
        messages.add(message);
    }

    /** The GPU memory of the last plan, as reported to the donor. */
    long plannedBytes() {
        return Long.parseLong(messages.getLast().replaceFirst(".* (\\d+) MiB planned", "$1")) << 20;
    }

    /** The layers whose experts the last plan leaves in RAM. */
    int hostExpertLayers() {
        return Integer.parseInt(
                messages.getLast().replaceFirst(".*the experts of (\\d+) .*", "$1"));
    }

    Loaded load(Shard shard, int kvCells, KvType kvType) throws StageException {
        gpu.set(Field.PEAK, gpu.get(Field.ALLOCATED));
        StageOptions options =
                new StageOptions(
                        1,
                        kvCells,
                        shard.footprint().maxSequences(kvCells),
                        shard.footprint().batchRows(),
                        kvType);
        return new Loaded(loader.load(shard.file(), shard.span(), shard.footprint(), options));
    }

    /** A loaded shard that computes one session. */
    static final class Loaded implements AutoCloseable {
        final Stage stage;
        final StageLoader.Loaded shard;
        private final Arena arena = Arena.ofConfined();
        private final BatchInput rows;
        private int length;

        private Loaded(StageLoader.Loaded shard) {
            this.shard = shard;
            stage = shard.stage().stage();
            rows = new BatchInput(arena, stage.shape().maxRows(), stage.shape().width());
        }

        /** Appends this many positions, in full batches. */
        void prefill(int positions) throws StageException {
            for (int end = length + positions; length < end; ) {
                rows.clear();
                rows.requestMtp();
                while (length < end && rows.count() < rows.capacity()) {
                    rows.add(0, length++, 0, false);
                }
                stage.compute(rows);
            }
        }

        void decode() throws StageException {
            rows.clear();
            rows.markDecodeStep();
            rows.requestMtp();
            rows.add(0, length++, 0, stage.shape().isTail());
            stage.compute(rows);
        }

        @Override
        public void close() {
            stage.close();
            shard.close();
            arena.close();
        }
    }
}
