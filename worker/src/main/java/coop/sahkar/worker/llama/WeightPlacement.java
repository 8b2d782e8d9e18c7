package coop.sahkar.worker.llama;

/**
 * Which weights of a shard go to the GPU.
 *
 * @param gpuLayers as llama.cpp counts them: the output layer, then layers from the last backwards
 * @param hostExpertLayers the number of leading layers whose experts stay in host memory
 * @param outputOnGpu whether the output matrix goes to the GPU
 */
public record WeightPlacement(int gpuLayers, int hostExpertLayers, boolean outputOnGpu) {
    public static final WeightPlacement CPU = new WeightPlacement(0, 0, false);

    /** Matches the name of a tensor that holds the routed experts of a layer, after its prefix. */
    public static final String EXPERT_TENSOR = "ffn_(up|down|gate|gate_up)_(ch)?exps";
}
