package coop.sahkar.worker.agent.host;

import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.gguf.GgufTensor;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.LayerBytes;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.proto.memory.WindowProfile;
import coop.sahkar.worker.llama.binding.ExpertCache;
import coop.sahkar.worker.llama.binding.Gpu;
import coop.sahkar.worker.llama.binding.WeightPlacement;
import coop.sahkar.worker.llama.binding.WeightPlacement.Share;
import coop.sahkar.worker.stage.StageTimes;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/**
 * How a shard is divided between GPU and host memory. Sizes come from {@link ModelFootprint},
 * except for compute buffers that were measured to be larger.
 *
 * @param weights the weights that go to the GPU
 * @param rows the most rows per batch
 * @param bufferBytes for each share of the weights, the part of its bytes that is compute buffers
 * @param expertCache takes GPU memory beyond the shares
 */
record GpuPlan(
        WeightPlacement weights,
        int rows,
        List<Long> bufferBytes,
        long hostBytes,
        ExpertCache expertCache) {
    private static final int MAX_MEASUREMENTS = 4;

    /** Added to measured buffers, for alignment and for the weights outside the layers. */
    private static final long MEASUREMENT_MARGIN_BYTES = 8L << 20;

    private static final double OVERFILL_STEP = 1.1;

    /**
     * Where uploading an expert takes longer than computing it, few misses replace a cached one.
     */
    private static final float CACHE_MISSES_ON_CPU = 0.95f;

    /** Wider batches may move the experts of one more layer to RAM for this many that are there. */
    private static final int HOST_LAYERS_PER_DISPLACED = 2;

    private static final Pattern EXPERTS = Pattern.compile("\\." + WeightPlacement.EXPERT_TENSOR);

    /** Measures the compute buffers of a plan that is not loaded. */
    @FunctionalInterface
    interface Meter {
        /** Returns their bytes by {@link Gpu#name}; a card without an entry keeps its estimate. */
        Map<String, Long> measure(GpuPlan plan);
    }

    boolean usesGpu() {
        return weights.gpuLayers() > 0;
    }

    long gpuBytes() {
        return weights.shares().stream().mapToLong(Share::bytes).sum() + expertCache.bytes();
    }

    private long bytesOn(Gpu card) {
        return weights.shares().stream()
                .filter(share -> share.card().equals(card))
                .mapToLong(Share::bytes)
                .sum();
    }

    /** Returns this plan with each card's buffers raised to their measured size. */
    GpuPlan measuredBy(Meter meter) {
        Map<String, Long> measured = usesGpu() ? meter.measure(this) : Map.of();
        List<Share> shares = new ArrayList<>();
        List<Long> buffers = new ArrayList<>();
        for (Share share : weights.shares()) {
            long estimate = bufferBytes.get(shares.size());
            long bytes =
                    Math.max(
                            estimate,
                            measured.getOrDefault(share.card().name(), 0L)
                                    + MEASUREMENT_MARGIN_BYTES);
            shares.add(new Share(share.card(), share.layers(), share.bytes() - estimate + bytes));
            buffers.add(bytes);
        }
        return new GpuPlan(
                new WeightPlacement(
                        weights.gpuLayers(),
                        weights.hostExpertLayers(),
                        weights.outputOnGpu(),
                        shares),
                rows,
                buffers,
                hostBytes,
                ExpertCache.NONE);
    }

    /**
     * Places a head's projector on one of the GPUs that this plan uses; empty if none has room.
     *
     * @param cards the memory that is left after this plan's weights are loaded
     */
    Optional<Gpu> projectorGpu(List<Budget> cards, long bytes) {
        return cards.stream()
                .filter(budget -> budget.bytes() >= bytes)
                .map(Budget::card)
                .filter(card ->
                        weights.gpuLayers() > 0
                                && weights.shares().stream()
                                        .anyMatch(share -> share.card().name().equals(card.name())))
                .findFirst();
    }

    /** The memory that a plan may use on one card. */
    record Budget(Gpu card, long bytes) {}

    /**
     * A shard that is to be placed.
     *
     * @param expertBytes for each layer in the shard's file, the part of its weights that is routed
     *     experts; llama.cpp counts a multi-token prediction block as the last layer, even if it
     *     skips it
     * @param computesLogits whether llama.cpp reads the shard's output matrix
     */
    record Shard(
            ModelFootprint model,
            Span span,
            int kvCells,
            KvMode mode,
            LayerBytes expertBytes,
            boolean computesLogits) {

        /** Plans for all layers on the CPU. */
        GpuPlan onCpu() {
            return new GpuPlan(
                    WeightPlacement.CPU,
                    model.batchRows(),
                    List.of(),
                    model.memoryBytes(span, kvCells, mode),
                    ExpertCache.NONE);
        }

        /**
         * Offloads as much as fits. Experts go last, since a token reads few of them: every layer's
         * attention and KV cache gain more from the GPU. Batches are wide if that costs no layer
         * its place on the GPU, and the host has room for them.
         */
        GpuPlan fit(List<Budget> cards, long hostBudget) {
            GpuPlan narrow = fitWeights(cards, model.batchRows());
            GpuPlan wide = fitWeights(cards, wideRows());
            return wide.weights.gpuLayers() == narrow.weights.gpuLayers()
                            && wide.hostBytes <= hostBudget
                    ? wide
                    : narrow;
        }

        /**
         * Like {@link #fit(List, long)}, with measured buffers. Experts in RAM are uploaded for
         * each batch of a prompt, so batches then grow as far as memory allows.
         */
        GpuPlan fit(List<Budget> cards, long hostBudget, Meter meter) {
            GpuPlan usual = fitMeasured(cards, meter, reduced -> fit(reduced, hostBudget));
            int inRam = usual.weights.hostExpertLayers();
            Predicate<GpuPlan> affordable =
                    plan ->
                            plan.weights.gpuLayers() == usual.weights.gpuLayers()
                                    && plan.hostBytes <= hostBudget
                                    && plan.weights.hostExpertLayers()
                                            <= inRam
                                                    + Math.ceilDiv(
                                                            inRam, HOST_LAYERS_PER_DISPLACED);
            boolean widens = inRam > 0 && usual.rows == ModelFootprint.GPU_ROWS;
            for (int rows = Math.min(StageTimes.MAX_ROWS, kvCells);
                    widens && rows > usual.rows;
                    rows /= 2) {
                int tried = rows;
                GpuPlan wider =
                        affordable.test(fitWeights(cards, rows))
                                ? fitMeasured(cards, meter, reduced -> fitWeights(reduced, tried))
                                : onCpu();
                if (affordable.test(wider)) {
                    return wider;
                }
            }
            return usual;
        }

        /**
         * Gives the memory that a plan leaves on its only card to llama.cpp's cache for experts, if
         * that holds those of one token. A head keeps it for its projector.
         *
         * @param usedShare the part of a layer's experts that a token reads
         */
        GpuPlan withExpertCache(GpuPlan plan, List<Budget> cards, double usedShare) {
            int inRam = plan.weights.hostExpertLayers();
            if (inRam == 0
                    || cards.size() > 1
                    || (span.isHead() && model.profile().projector().fileBytes() > 0)) {
                return plan;
            }
            long left = cards.getFirst().bytes() - plan.gpuBytes() - MEASUREMENT_MARGIN_BYTES;
            // llama.cpp reserves up to two layers' worth of further slots.
            return left < usedShare * expertBytes.max() * (inRam + 2)
                    ? plan
                    : new GpuPlan(
                            plan.weights,
                            plan.rows,
                            plan.bufferBytes,
                            plan.hostBytes,
                            new ExpertCache(left, CACHE_MISSES_ON_CPU));
        }

        /**
         * Moves the experts of as many further layers to RAM as it has room for, and gives their
         * place to the cache. Returns the same plan if there would be no cache.
         */
        GpuPlan withLargestExpertCache(
                GpuPlan plan, List<Budget> cards, long hostBudget, Meter meter, double usedShare) {
            int layers = plan.weights.gpuLayers() - 1;
            for (int inRam = fileLayers(); inRam > plan.weights.hostExpertLayers(); inRam--) {
                Optional<GpuPlan> moved =
                        plan(cards, layers, inRam, plan.rows)
                                .filter(each -> each.hostBytes <= hostBudget)
                                .map(each ->
                                        withExpertCache(each.measuredBy(meter), cards, usedShare));
                if (moved.isPresent()) {
                    return moved.filter(each -> each.expertCache.bytes() > 0).orElse(plan);
                }
            }
            return plan;
        }

        /**
         * If measured buffers overfill a card, plans again and leaves room for the difference from
         * their estimate.
         */
        private GpuPlan fitMeasured(
                List<Budget> cards, Meter meter, Function<List<Budget>, GpuPlan> estimator) {
            List<Budget> reduced = new ArrayList<>(cards);
            for (int attempt = 0; attempt < MAX_MEASUREMENTS; attempt++) {
                GpuPlan estimate = estimator.apply(reduced);
                GpuPlan plan = estimate.measuredBy(meter);
                if (cards.stream()
                        .allMatch(each -> plan.bytesOn(each.card()) <= Math.max(0, each.bytes()))) {
                    return plan;
                }
                for (int i = 0; i < cards.size(); i++) {
                    Gpu card = cards.get(i).card();
                    long room = cards.get(i).bytes() - plan.bytesOn(card) + estimate.bytesOn(card);
                    reduced.set(i, new Budget(card, Math.min(room, reduced.get(i).bytes())));
                }
            }
            return onCpu();
        }

        /**
         * Plans for a number of layers that the donor has set. If the cards are too small, all are
         * overfilled alike.
         */
        GpuPlan withGpuLayers(int layers, List<Budget> cards) {
            for (double factor = 1; ; factor *= OVERFILL_STEP) {
                double scale = factor;
                List<Budget> larger =
                        cards.stream()
                                .map(budget ->
                                        new Budget(
                                                budget.card(),
                                                (long) (Math.max(1, budget.bytes()) * scale)))
                                .toList();
                Optional<GpuPlan> plan =
                        plan(larger, Math.min(fileLayers(), layers), 0, wideRows());
                if (plan.isPresent()) {
                    return plan.get();
                }
            }
        }

        /** A batch's hidden states must fit in one frame. */
        private int wideRows() {
            boolean fits =
                    (long) ModelFootprint.GPU_ROWS * model.buffers().width() * Float.BYTES
                            <= Limits.MAX_FRAME_BYTES;
            return fits ? ModelFootprint.GPU_ROWS : model.batchRows();
        }

        private int fileLayers() {
            return expertBytes.size();
        }

        private GpuPlan fitWeights(List<Budget> cards, int rows) {
            int maxExpertLayers = expertBytes.max() > 0 ? fileLayers() : 0;
            for (int layers = fileLayers(); layers > 0; layers--) {
                int from = layers == fileLayers() ? 0 : maxExpertLayers;
                for (int expertLayers = from; expertLayers <= maxExpertLayers; expertLayers++) {
                    Optional<GpuPlan> plan = plan(cards, layers, expertLayers, rows);
                    if (plan.isPresent()) {
                        return plan.get();
                    }
                }
            }
            return onCpu();
        }

        /** Returns the size on a GPU of each of the last layers, with its cache. */
        private long[] layerBytes(int layers, int hostExpertLayers, int furtherRows) {
            return IntStream.range(fileLayers() - layers, fileLayers())
                    .mapToLong(index -> {
                        long onHost =
                                index < hostExpertLayers
                                        ? expertBytes.sum(new Span(index, index + 1))
                                        : 0;
                        return Math.max(0, wholeLayerBytes(index) - onHost)
                                + furtherRows * windowRowBytes(index);
                    })
                    .toArray();
        }

        /** The cache of a layer with a sliding window has a cell for each row of a batch. */
        private long windowRowBytes(int index) {
            WindowProfile window = model.profile().window();
            int layer = span.first() + index;
            return window.positions() == 0 || layer == span.end()
                    ? 0
                    : window.bytesPerPosition().sum(new Span(layer, layer + 1));
        }

        /**
         * The buffers of a row beyond a GPU's usual batch. It is a prompt's, so a tail needs no
         * logits for it.
         */
        private long furtherRowBytes() {
            boolean hasLogits = computesLogits && span.isHead() && !span.isTail(model.blockCount());
            int masks = model.profile().window().positions() == 0 ? 1 : 2;
            return (model.hasMtp(span) ? 2 : 1) * model.promptRowBytes(kvCells, masks)
                    + (hasLogits ? (long) model.buffers().vocabulary() * Float.BYTES : 0);
        }

        private long wholeLayerBytes(int index) {
            if (index == span.length()) {
                return model.profile().mtp().blockBytes() + model.mtpCacheBytes(kvCells, mode);
            }
            Span layer = new Span(span.first() + index, span.first() + index + 1);
            return model.blockBytes().sum(layer) + model.cacheBytes(layer, kvCells, mode);
        }

        /**
         * Fills the cards in their order, each beside its own buffers; empty if they are too small.
         */
        private static List<Share> divide(
                List<Budget> cards, long[] layers, long buffers, long outputBuffers) {
            List<Share> shares = new ArrayList<>();
            int next = 0;
            for (Budget budget : cards) {
                long rest = Arrays.stream(layers, next, layers.length).sum() + outputBuffers;
                if (rest <= budget.bytes()) {
                    shares.add(new Share(budget.card(), layers.length - next + 1, rest));
                    return shares;
                }
                int first = next;
                long bytes = buffers;
                while (next < layers.length && bytes + layers[next] <= budget.bytes()) {
                    bytes += layers[next++];
                }
                if (next > first) {
                    shares.add(new Share(budget.card(), next - first, bytes));
                }
            }
            return List.of();
        }

        private Optional<GpuPlan> plan(
                List<Budget> cards, int layers, int hostExpertLayers, int maxRows) {
            int rows = Math.min(maxRows, ModelFootprint.GPU_ROWS);
            long furtherBytes = (maxRows - rows) * furtherRowBytes();
            long[] sizes = layerBytes(layers, hostExpertLayers, maxRows - rows);
            long layerBytes = Arrays.stream(layerBytes(layers, hostExpertLayers, 0)).sum();
            boolean tail = span.isTail(model.blockCount());
            boolean outputOnGpu = computesLogits && (tail || span.isHead());
            long outputBytes = outputOnGpu ? outputBytes(tail) : 0;
            long computeBytes =
                    furtherBytes
                            + (tail ? model : model.withoutMtp())
                                    .computeBytes(
                                            outputOnGpu
                                                    ? new Span(span.first(), model.blockCount())
                                                    : span,
                                            kvCells,
                                            rows);
            // Logits are computed on the GPU only; the host's other buffers remain.
            long hostLogits =
                    tail
                            ? (long) Math.min(rows, kvCells)
                                    * model.buffers().vocabulary()
                                    * Float.BYTES
                            : 0;
            long hostBytes =
                    model.memoryBytes(span, kvCells, mode, rows)
                            + furtherBytes
                            - layerBytes
                            - hostLogits
                            - (outputOnGpu && hasOwnOutput(tail) ? outputBytes : 0);
            Span withoutOutput = new Span(span.first(), Math.max(span.first() + 1, span.end() - 1));
            long innerBytes = furtherBytes + model.computeBytes(withoutOutput, kvCells, rows);
            List<Share> shares = divide(cards, sizes, innerBytes, outputBytes + computeBytes);
            if (shares.isEmpty()) {
                return Optional.empty();
            }
            List<Long> buffers =
                    new ArrayList<>(Collections.nCopies(shares.size() - 1, innerBytes));
            buffers.add(computeBytes);
            WeightPlacement weights =
                    new WeightPlacement(layers + 1, hostExpertLayers, outputOnGpu, shares);
            return Optional.of(new GpuPlan(weights, maxRows, buffers, hostBytes, ExpertCache.NONE));
        }

        /** The size of the matrix that llama.cpp takes for the output. */
        private long outputBytes(boolean tail) {
            long placeholder = model.profile().placeholderBytes();
            return tail
                    ? model.outputBytes()
                    : placeholder > 0 ? placeholder : model.embeddingBytes();
        }

        /** False if that matrix is also the shard's embedding, of which the host keeps a copy. */
        private boolean hasOwnOutput(boolean tail) {
            return (tail && span.isHead())
                    ? !model.tied()
                    : model.profile().placeholderBytes() > 0
                            || (model.hasMtp(span) && model.profile().mtp().needsEmbedding());
        }
    }

    /**
     * Reads the size of each layer's routed experts from a shard's file; an MTP block adds a layer.
     */
    static LayerBytes expertBytes(Path shard, int layers) throws IOException {
        List<Long> bytes = new ArrayList<>(Collections.nCopies(layers, 0L));
        try (GgufFile file = GgufFile.open(shard)) {
            for (GgufTensor tensor : file.tensors()) {
                int layer = ModelFootprint.blockIndex(tensor.name()).orElse(-1);
                if (layer == layers && bytes.size() == layers) {
                    bytes.add(0L);
                }
                if (layer >= 0 && layer <= layers && EXPERTS.matcher(tensor.name()).find()) {
                    bytes.set(layer, bytes.get(layer) + tensor.bytes());
                }
            }
        }
        return new LayerBytes(bytes);
    }
}
