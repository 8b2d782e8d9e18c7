package coop.sahkar.worker.agent.host;

import coop.sahkar.proto.Fingerprints;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.proto.memory.ProjectorProfile;
import coop.sahkar.worker.agent.config.Machine;
import coop.sahkar.worker.agent.config.MemoryUse;
import coop.sahkar.worker.agent.host.GpuAllocator.Request;
import coop.sahkar.worker.encoder.Encoder;
import coop.sahkar.worker.engine.StageWarmup;
import coop.sahkar.worker.llama.ComputeBuffers;
import coop.sahkar.worker.llama.ComputeThreads;
import coop.sahkar.worker.llama.LlamaEncoder;
import coop.sahkar.worker.llama.LlamaModel;
import coop.sahkar.worker.llama.LlamaProbe;
import coop.sahkar.worker.llama.LlamaProjector;
import coop.sahkar.worker.llama.LlamaStage;
import coop.sahkar.worker.llama.binding.Gpu;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.llama.binding.StageOptions;
import coop.sahkar.worker.llama.binding.WeightPlacement;
import coop.sahkar.worker.stage.ImageEncoder;
import coop.sahkar.worker.stage.LayerProbe;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageLostException;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Loads shards with llama.cpp. If a GPU runs out of memory, the shard is planned again with less.
 * After any other failure there, the CPU tries, and the GPU is disabled only if the CPU succeeds.
 */
public final class LlamaLoader implements StageLoader {
    private static final Logger LOG = LoggerFactory.getLogger(LlamaLoader.class);
    private static final int MAX_GPU_ATTEMPTS = 4;

    /** The part of a plan's GPU memory that the next attempt may use. */
    private static final double RETRY_FRACTION = 0.75;

    private final LlamaLibrary library;
    private final GpuAllocator gpus;

    /** By whether their models compute on the CPU; those on a GPU alone need not wait for them. */
    private final Map<Boolean, ComputeThreads> pools = new ConcurrentHashMap<>();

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
        private volatile @Nullable ImageEncoder imageEncoder;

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
            LlamaProjector opened = LlamaProjector.open(model, file, threads, gpu);
            projector = opened;
            imageEncoder = gpu == null ? pool(true, threads).inTurn(opened) : opened;
        }

        @Override
        public Optional<ImageEncoder> imageEncoder() {
            return Optional.ofNullable(imageEncoder);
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
        return load(file, span, footprint, options, _ -> Optional.empty());
    }

    @Override
    public Loaded load(
            Path file, Span span, ModelFootprint footprint, StageOptions options, LoadCheck check)
            throws StageException {
        Opener<LlamaStage> stage =
                (model, plan) -> {
                    // A draft model keeps its smaller batches.
                    boolean widen = options.maxRows() == footprint.batchRows();
                    int rows = plan.usesGpu() ? plan.rows() : model.cpuRows(footprint, options);
                    return model.openStage(
                            span,
                            footprint.blockCount(),
                            widen
                                    ? options.withMaxRows(rows).withExpertCache(plan.expertCache())
                                    : options);
                };
        GpuPlan.Meter meter =
                plan ->
                        measure(
                                file,
                                plan,
                                footprint.hasMtp(span),
                                model -> stage.open(model, plan).close());
        return load(
                new Request(file, span, footprint, options, meter),
                check,
                (model, plan) -> warmUp(model, stage.open(model, plan), footprint, plan));
    }

    @Override
    public Encoder loadEncoder(
            Path file, ModelFootprint footprint, StageOptions options, LoadCheck check)
            throws StageException {
        GpuPlan.Meter meter =
                plan ->
                        measure(
                                file,
                                plan,
                                false,
                                model -> LlamaEncoder.open(model, options, () -> {}).close());
        return load(
                new Request(file, new Span(0, footprint.blockCount()), footprint, options, meter),
                check,
                (model, allocation) ->
                        LlamaEncoder.open(
                                model,
                                options,
                                () -> {
                                    model.close();
                                    gpus.release(allocation);
                                }));
    }

    @Override
    public Fingerprints recompute(
            Path file, Span span, ModelFootprint footprint, int threads, ProbeRun run)
            throws StageException {
        try (LlamaModel model = LlamaModel.map(library, file)) {
            model.computeOn(pool(true, threads));
            StageOptions options = new StageOptions(threads, 1, 1, 1, StageOptions.KvType.F16);
            return run.apply(probe(model, span, footprint, options)).fingerprints();
        }
    }

    private static LayerProbe probe(
            LlamaModel model, Span span, ModelFootprint footprint, StageOptions options) {
        return new LlamaProbe(
                model, span, footprint.blockCount(), options, footprint.profile().encoder());
    }

    @Override
    public void rejectGpu(String finding) {
        gpus.detector().reject(finding, false);
    }

    /**
     * Runs without the crash marker, so that a file at which llama.cpp aborts does not count
     * against the GPU. A failure is left for the load to report.
     */
    private Map<String, Long> measure(
            Path file, GpuPlan plan, boolean mtp, ComputeBuffers.Contexts contexts) {
        try {
            return ComputeBuffers.measure(library, file, plan.weights(), mtp, contexts);
        } catch (StageException e) {
            LOG.debug("cannot measure the GPU plan: {}", e.getMessage());
            return Map.of();
        }
    }

    private <T> T load(Request request, LoadCheck check, Opener<T> unchecked)
            throws StageException {
        Opener<T> opener =
                (model, plan) -> {
                    Optional<String> finding =
                            check.run(
                                    probe(
                                            model,
                                            request.span(),
                                            request.model(),
                                            request.options()));
                    if (finding.isPresent()) {
                        if (plan.usesGpu()) {
                            gpus.detector().reject(finding.get(), true);
                        }
                        throw new StageException(finding.get());
                    }
                    return unchecked.open(model, plan);
                };
        GpuPlan plan = gpus.allocate(request, Long.MAX_VALUE);
        for (int attempt = 1; plan.usesGpu(); attempt++) {
            String failure;
            gpus.detector().writeCrashMarker();
            try {
                T loaded = load(request, plan, check, opener);
                gpus.detector().onGoodLoad();
                return loaded;
            } catch (StageException | StageLostException e) {
                failure = String.valueOf(e.getMessage());
            } finally {
                gpus.detector().deleteCrashMarker();
            }
            if (check.isCancelled()) {
                throw new StageException(failure);
            }
            if (!BackendProbe.OUT_OF_MEMORY.matcher(failure).find()) {
                return loadAfterGpuFailure(request, check, opener, failure);
            }
            LOG.warn("The GPU has less free memory than it reported; offloading less");
            long maxBytes =
                    attempt < MAX_GPU_ATTEMPTS ? (long) (RETRY_FRACTION * plan.gpuBytes()) : 0;
            plan = gpus.allocate(request, maxBytes);
        }
        return load(request, plan, check, opener);
    }

    private <T> T loadAfterGpuFailure(
            Request request, LoadCheck check, Opener<T> opener, String failure)
            throws StageException {
        GpuPlan onCpu;
        try {
            onCpu = gpus.allocate(request, 0);
        } catch (StageException noRoom) {
            // The CPU cannot try, so the fault may be the file's, unless a batch has failed.
            if (library.hasGpuFailed()) {
                gpus.detector().disable(failure);
            }
            throw new StageException(failure, noRoom);
        }
        T loaded = load(request, onCpu, check, opener);
        gpus.detector().disable(failure);
        return loaded;
    }

    private <T> T load(Request request, GpuPlan allocation, LoadCheck check, Opener<T> opener)
            throws StageException {
        Deque<Runnable> undo = new ArrayDeque<>(List.of(() -> gpus.release(allocation)));
        try {
            long freeGpuBytes = gpus.freeBytes(allocation);
            long ownBytes = MemoryUse.read().ownBytes();
            boolean mtp = request.model().hasMtp(request.span());
            LlamaModel model =
                    LlamaModel.load(
                            library, request.file(), allocation.weights(), mtp, check::isCancelled);
            undo.push(model::close);
            model.computeOn(poolFor(request, allocation.weights()));
            T opened = opener.open(model, allocation);
            undo.clear();
            check.onLoaded(
                    HardwareReport.memory(
                            allocation,
                            freeGpuBytes - gpus.freeBytes(allocation),
                            MemoryUse.read().ownBytes() - ownBytes));
            return opened;
        } finally {
            undo.forEach(Runnable::run);
        }
    }

    private ComputeThreads poolFor(Request request, WeightPlacement weights) {
        return pool(
                weights.gpuLayers() <= request.span().length() || weights.hostExpertLayers() > 0,
                request.options().threads());
    }

    private ComputeThreads pool(boolean onCpu, int threads) {
        return pools.computeIfAbsent(
                onCpu,
                _ ->
                        new ComputeThreads(
                                library, threads, onCpu && 2 * threads > Machine.read().cores()));
    }

    private Loaded warmUp(
            LlamaModel model, LlamaStage opened, ModelFootprint footprint, GpuPlan allocation) {
        try {
            boolean needsVocabulary = opened.shape().isHead() || opened.shape().isTail();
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
