package coop.sahkar.worker.agent.host;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.LayerBytes;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.worker.gguf.GgufFile;
import coop.sahkar.worker.gguf.GgufTensor;
import coop.sahkar.worker.llama.WeightPlacement;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.regex.Pattern;

/**
 * How a shard is divided between GPU and host memory. All sizes come from {@link ModelFootprint}.
 *
 * @param weights the weights that go to the GPU
 * @param rows the most rows per batch
 */
record GpuPlan(WeightPlacement weights, int rows, long gpuBytes, long hostBytes) {
    private static final Pattern EXPERTS = Pattern.compile("\\." + WeightPlacement.EXPERT_TENSOR);

    /**
     * A shard that is to be placed.
     *
     * @param expertBytes for each layer of the span, the part of its weights that is routed experts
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
                    ShardBuffers.MAX_ROWS,
                    0,
                    model.memoryBytes(span, kvCells, mode));
        }

        /**
         * Offloads as much as fits. Experts go last, since a token reads few of them: every layer's
         * attention and KV cache gain more from the GPU. Batches are wide if that costs no layer
         * its place on the GPU, and the host has room for them.
         */
        GpuPlan fit(long gpuBudget, long hostBudget) {
            GpuPlan narrow = fitWeights(gpuBudget, ShardBuffers.MAX_ROWS);
            GpuPlan wide = fitWeights(gpuBudget, wideRows());
            return wide.weights.gpuLayers() == narrow.weights.gpuLayers()
                            && wide.hostBytes <= hostBudget
                    ? wide
                    : narrow;
        }

        /** Plans for a number of layers that the donor has set, as llama.cpp counts them. */
        GpuPlan withGpuLayers(int gpuLayers) {
            return plan(Math.min(span.length(), gpuLayers - 1), 0, wideRows());
        }

        /** A batch's hidden states must fit in one frame. */
        private int wideRows() {
            boolean fits =
                    (long) ModelFootprint.GPU_ROWS * model.buffers().width() * Float.BYTES
                            <= Limits.MAX_FRAME_BYTES;
            return fits ? ModelFootprint.GPU_ROWS : ShardBuffers.MAX_ROWS;
        }

        private GpuPlan fitWeights(long gpuBudget, int rows) {
            int maxExpertLayers = expertBytes.max() > 0 ? span.length() : 0;
            for (int layers = span.length(); layers > 0; layers--) {
                int from = layers == span.length() ? 0 : maxExpertLayers;
                for (int expertLayers = from; expertLayers <= maxExpertLayers; expertLayers++) {
                    GpuPlan plan = plan(layers, expertLayers, rows);
                    if (plan.gpuBytes <= gpuBudget) {
                        return plan;
                    }
                }
            }
            return onCpu();
        }

        private GpuPlan plan(int layers, int hostExpertLayers, int rows) {
            long layerBytes = 0;
            if (layers > 0) {
                Span offloaded = new Span(span.end() - layers, span.end());
                layerBytes =
                        model.blockBytes().sum(offloaded)
                                + model.cacheBytes(offloaded, kvCells, mode);
            }
            if (hostExpertLayers > span.length() - layers) {
                layerBytes -= expertBytes.sum(new Span(span.length() - layers, hostExpertLayers));
            }
            boolean tail = span.isTail(model.blockCount());
            boolean outputOnGpu = computesLogits && (tail || span.isHead());
            long outputBytes = outputOnGpu ? outputBytes(tail) : 0;
            long computeBytes =
                    model.computeBytes(
                            outputOnGpu ? new Span(span.first(), model.blockCount()) : span,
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
                            - layerBytes
                            - hostLogits
                            - (outputOnGpu && hasOwnOutput(tail) ? outputBytes : 0);
            return new GpuPlan(
                    new WeightPlacement(layers + 1, hostExpertLayers, outputOnGpu),
                    rows,
                    layerBytes + outputBytes + computeBytes,
                    hostBytes);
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
            return (tail && span.isHead()) ? !model.tied() : model.profile().placeholderBytes() > 0;
        }
    }

    /** Reads the size of each layer's routed experts from a shard's file. */
    static LayerBytes expertBytes(Path shard, int layers) throws IOException {
        List<Long> bytes = new ArrayList<>(Collections.nCopies(layers, 0L));
        try (GgufFile file = GgufFile.open(shard)) {
            for (GgufTensor tensor : file.tensors()) {
                int layer = ModelFootprint.blockIndex(tensor.name()).orElse(layers);
                if (layer < layers && EXPERTS.matcher(tensor.name()).find()) {
                    bytes.set(layer, bytes.get(layer) + tensor.bytes());
                }
            }
        }
        return new LayerBytes(bytes);
    }
}
