package coop.sahkar.worker.agent.host;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.Fingerprints;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.worker.llama.binding.StageOptions;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.LayerProbe;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.OffloadedKv;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageShape;
import coop.sahkar.worker.stage.TokenSampler;
import coop.sahkar.worker.stage.Vocabulary;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** Records load requests and returns stages that compute nothing. */
final class StubStageLoader implements StageLoader {
    final List<Path> loaded = new CopyOnWriteArrayList<>();
    final AtomicInteger open = new AtomicInteger();

    final List<StageOptions.KvType> kvTypes = new CopyOnWriteArrayList<>();
    volatile Runnable onLoad = () -> {};

    /** Runs in every batch. */
    volatile Runnable onCompute = () -> {};

    final AtomicInteger probes = new AtomicInteger();
    volatile float probeValue = 1;
    volatile String refusal = "";
    volatile int maxSequences = Integer.MAX_VALUE;
    volatile String projectorRefusal = "";
    final List<Path> projectors = new CopyOnWriteArrayList<>();

    /** Freeing weights blocks until this completes. */
    volatile CompletableFuture<Void> mayFree = CompletableFuture.completedFuture(null);

    @Override
    public Loaded load(Path file, Span span, ModelFootprint footprint, StageOptions options)
            throws StageException {
        kvTypes.add(options.kvType());
        onLoad.run();
        loaded.add(file);
        if (!refusal.isEmpty()) {
            throw new StageException(refusal);
        }
        open.incrementAndGet();
        StageShape shape =
                new StageShape(
                        span,
                        footprint.blockCount(),
                        8,
                        3,
                        options.kvCells(),
                        Math.min(maxSequences, options.maxSequences()),
                        options.maxRows());
        LoadedStage stage =
                new LoadedStage(new StubStage(shape, () -> onCompute.run()), new ThreeTokens());
        return new Loaded() {
            @Override
            public void loadProjector(Path projector, int threads) throws StageException {
                if (!projectorRefusal.isEmpty()) {
                    throw new StageException(projectorRefusal);
                }
                projectors.add(projector);
            }

            @Override
            public LoadedStage stage() {
                return stage;
            }

            @Override
            public void close() {
                mayFree.join();
                open.decrementAndGet();
            }
        };
    }

    /** Runs the check with a probe whose only layer adds {@link #probeValue}. */
    @Override
    public Loaded load(
            Path file, Span span, ModelFootprint footprint, StageOptions options, LoadCheck check)
            throws StageException {
        Optional<String> finding =
                check.run(
                        new LayerProbe() {
                            @Override
                            public Trace run(long seed, ByteString input, Set<Integer> inputsOf) {
                                probes.incrementAndGet();
                                Fingerprints.Builder fingerprints = new Fingerprints.Builder();
                                IntStream.range(0, Fingerprints.ROWS)
                                        .forEach(row ->
                                                fingerprints.set(0, row, new float[] {probeValue}));
                                return new Trace(fingerprints.build(), Map.of());
                            }

                            @Override
                            public boolean usesGpu() {
                                return false;
                            }
                        });
        if (finding.isPresent()) {
            throw new StageException(finding.get());
        }
        return load(file, span, footprint, options);
    }

    private record StubStage(StageShape shape, Runnable onCompute) implements Stage {
        @Override
        public void branch(int from, int to, int shared, int end) {}

        @Override
        public void compute(BatchInput rows) {
            onCompute.run();
        }

        @Override
        public MemorySegment hiddenStates() {
            return Arena.ofAuto()
                    .allocate(ValueLayout.JAVA_FLOAT, (long) shape.maxRows() * shape.width());
        }

        @Override
        public MemorySegment logits(int row) {
            return MemorySegment.NULL;
        }

        @Override
        public int truncate(int sequence, int position) {
            return 0;
        }

        @Override
        public boolean copyPrefix(int from, int to, int end) {
            return false;
        }

        @Override
        public @Nullable OffloadedKv offload(int sequence, long maxBytes) {
            return null;
        }

        @Override
        public boolean restore(OffloadedKv offloaded, int sequence, int positions) {
            return false;
        }

        @Override
        public TokenSampler newSampler(Sampling sampling) {
            throw new UnsupportedOperationException("a stub stage does not sample");
        }

        @Override
        public void close() {}
    }

    private record ThreeTokens() implements Vocabulary {
        @Override
        public int size() {
            return 3;
        }

        @Override
        public int[] tokenize(String text, boolean addSpecial, boolean parseSpecial) {
            return new int[] {1};
        }

        @Override
        public byte[] piece(int token) {
            return new byte[0];
        }

        @Override
        public boolean isEndOfGeneration(int token) {
            return token == 0;
        }
    }
}
