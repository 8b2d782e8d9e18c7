package coop.sahkar.worker.agent.host;

import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.worker.engine.StageWarmup;
import coop.sahkar.worker.llama.LlamaLibrary;
import coop.sahkar.worker.llama.LlamaModel;
import coop.sahkar.worker.llama.LlamaStage;
import coop.sahkar.worker.llama.StageOptions;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageLostException;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;

/** Loads shards with llama.cpp. */
public final class LlamaLoader implements StageLoader {
    private final LlamaLibrary library;
    private final GpuAllocator gpus;

    public LlamaLoader(LlamaLibrary library, GpuAllocator gpus) {
        this.library = library;
        this.gpus = gpus;
    }

    private record Model(LlamaModel model, LoadedStage stage, Runnable releaseMemory)
            implements Loaded {
        @Override
        public void close() {
            model.close();
            releaseMemory.run();
        }
    }

    @Override
    public Loaded load(Path file, Span span, ModelFootprint footprint, StageOptions options)
            throws StageException {
        GpuPlan allocation = gpus.allocate(file, span, footprint, options);
        if (allocation.weights().gpuLayers() > 0) {
            gpus.writeCrashMarker();
            try {
                return load(file, span, footprint, options, allocation);
            } catch (StageException | StageLostException e) {
                gpus.disable(String.valueOf(e.getMessage()));
            } finally {
                gpus.deleteCrashMarker();
            }
            allocation = gpus.allocate(file, span, footprint, options);
        }
        return load(file, span, footprint, options, allocation);
    }

    private Loaded load(
            Path file,
            Span span,
            ModelFootprint footprint,
            StageOptions options,
            GpuPlan allocation)
            throws StageException {
        Deque<Runnable> undo = new ArrayDeque<>(List.of(() -> gpus.release(allocation)));
        try {
            LlamaModel model = LlamaModel.load(library, file, allocation.weights());
            undo.push(model::close);
            int blockCount = footprint.blockCount();
            // A draft model keeps its smaller batches.
            boolean widen = options.maxRows() == ShardBuffers.MAX_ROWS;
            LlamaStage opened =
                    model.openStage(
                            span,
                            blockCount,
                            widen ? options.withMaxRows(allocation.rows()) : options);
            undo.push(opened::close);
            boolean needsVocabulary = span.isHead() || span.isTail(blockCount);
            LoadedStage stage =
                    new LoadedStage(opened, needsVocabulary ? model.vocabulary() : null);
            StageWarmup.warmUp(stage);
            undo.clear();
            return new Model(model, stage, () -> gpus.release(allocation));
        } finally {
            undo.forEach(Runnable::run);
        }
    }
}
