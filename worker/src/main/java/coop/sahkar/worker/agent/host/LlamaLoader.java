package coop.sahkar.worker.agent.host;

import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.proto.memory.ProjectorProfile;
import coop.sahkar.worker.encoder.Encoder;
import coop.sahkar.worker.engine.StageWarmup;
import coop.sahkar.worker.llama.Gpu;
import coop.sahkar.worker.llama.LlamaEncoder;
import coop.sahkar.worker.llama.LlamaLibrary;
import coop.sahkar.worker.llama.LlamaModel;
import coop.sahkar.worker.llama.LlamaProjector;
import coop.sahkar.worker.llama.LlamaStage;
import coop.sahkar.worker.llama.StageOptions;
import coop.sahkar.worker.stage.ImageEncoder;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageLostException;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Loads shards with llama.cpp. */
public final class LlamaLoader implements StageLoader {
    private final LlamaLibrary library;
    private final GpuAllocator gpus;

    public LlamaLoader(LlamaLibrary library, GpuAllocator gpus) {
        this.library = library;
        this.gpus = gpus;
    }

    private final class Model implements Loaded {
        private final LlamaModel model;
        private final LoadedStage stage;
        private final GpuPlan allocation;
        private final ProjectorProfile projectorProfile;
        private volatile long projectorGpuBytes;
        private volatile @Nullable LlamaProjector projector;

        Model(
                LlamaModel model,
                LoadedStage stage,
                GpuPlan allocation,
                ProjectorProfile projectorProfile) {
            this.model = model;
            this.stage = stage;
            this.allocation = allocation;
            this.projectorProfile = projectorProfile;
        }

        @Override
        public LoadedStage stage() {
            return stage;
        }

        @Override
        public void loadProjector(Path file, int threads) throws StageException {
            long bytes = projectorProfile.fileBytes() + projectorProfile.bufferBytes();
            Gpu gpu = gpus.allocateProjector(allocation, bytes).orElse(null);
            projectorGpuBytes = gpu == null ? 0 : bytes;
            projector = LlamaProjector.open(model, file, threads, gpu);
        }

        @Override
        public Optional<ImageEncoder> imageEncoder() {
            return Optional.ofNullable(projector);
        }

        @Override
        public void close() {
            Optional.ofNullable(projector).ifPresent(LlamaProjector::close);
            model.close();
            gpus.releaseProjector(projectorGpuBytes);
            gpus.release(allocation);
        }
    }

    /** Turns loaded weights into something that computes with them. */
    @FunctionalInterface
    private interface Opener<T> {
        T open(LlamaModel model, GpuPlan allocation) throws StageException;
    }

    @Override
    public Loaded load(Path file, Span span, ModelFootprint footprint, StageOptions options)
            throws StageException {
        return load(
                file,
                span,
                footprint,
                options,
                (model, allocation) -> openStage(model, span, footprint, options, allocation));
    }

    @Override
    public Encoder loadEncoder(Path file, ModelFootprint footprint, StageOptions options)
            throws StageException {
        return load(
                file,
                new Span(0, footprint.blockCount()),
                footprint,
                options,
                (model, allocation) ->
                        LlamaEncoder.open(
                                model,
                                options,
                                () -> {
                                    model.close();
                                    gpus.release(allocation);
                                }));
    }

    private <T> T load(
            Path file, Span span, ModelFootprint footprint, StageOptions options, Opener<T> opener)
            throws StageException {
        GpuPlan allocation = gpus.allocate(file, span, footprint, options);
        boolean mtp = footprint.hasMtp(span);
        if (allocation.weights().gpuLayers() > 0) {
            gpus.detector().writeCrashMarker();
            try {
                return load(file, allocation, mtp, opener);
            } catch (StageException | StageLostException e) {
                gpus.detector().disable(String.valueOf(e.getMessage()));
            } finally {
                gpus.detector().deleteCrashMarker();
            }
            allocation = gpus.allocate(file, span, footprint, options);
        }
        return load(file, allocation, mtp, opener);
    }

    private <T> T load(Path file, GpuPlan allocation, boolean mtp, Opener<T> opener)
            throws StageException {
        Deque<Runnable> undo = new ArrayDeque<>(List.of(() -> gpus.release(allocation)));
        try {
            LlamaModel model = LlamaModel.load(library, file, allocation.weights(), mtp);
            undo.push(model::close);
            T opened = opener.open(model, allocation);
            undo.clear();
            return opened;
        } finally {
            undo.forEach(Runnable::run);
        }
    }

    private Loaded openStage(
            LlamaModel model,
            Span span,
            ModelFootprint footprint,
            StageOptions options,
            GpuPlan allocation)
            throws StageException {
        int blockCount = footprint.blockCount();
        // A draft model keeps its smaller batches.
        boolean widen = options.maxRows() == ShardBuffers.MAX_ROWS;
        LlamaStage opened =
                model.openStage(
                        span, blockCount, widen ? options.withMaxRows(allocation.rows()) : options);
        try {
            boolean needsVocabulary = span.isHead() || span.isTail(blockCount);
            LoadedStage stage =
                    new LoadedStage(opened, needsVocabulary ? model.vocabulary() : null);
            StageWarmup.warmUp(stage);
            return new Model(model, stage, allocation, footprint.profile().projector());
        } catch (RuntimeException | Error e) {
            opened.close();
            throw e;
        }
    }
}
