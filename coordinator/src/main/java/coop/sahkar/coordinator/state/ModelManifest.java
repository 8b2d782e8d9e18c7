package coop.sahkar.coordinator.state;

import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.memory.MemoryProfile;
import coop.sahkar.proto.memory.ProjectorProfile;
import java.util.List;
import java.util.Optional;

/**
 * The parts of a model's manifest that a coordinator needs.
 *
 * @param name the display name; the part of the id before {@code @}
 * @param digest 64 hexadecimal digits; the part of the id after {@code @}
 * @param architecture GGUF's {@code general.architecture}
 * @param quantization the quantization's display name
 * @param blockCount the number of transformer layers
 * @param width the size of a hidden state, in floats
 * @param vocabulary the vocabulary size
 * @param contextLength the training context length, in positions
 * @param grain spans begin at multiples of this many layers and have at least this many
 * @param splitPoints the layers at which spans may begin, in place of the grain; usually empty
 * @param oldestRelease the oldest llama.cpp release that loads it
 * @param fileBytes the size of the published file
 * @param kvBytesPerPositionPerBlock the KV cache bytes per position and layer
 * @param attentionHeads query heads per layer; 0 if unspecified
 * @param memoryProfile more exact sizes; empty in manifests of older publishers
 * @param keyValueBytes the size of the GGUF metadata section
 * @param tensors every tensor, in file order
 * @param experts its routed experts
 * @param hasWeights false if only external engines serve it, and placement leaves it out
 * @param encoded the manifest exactly as it was published
 */
public record ModelManifest(
        String name,
        String digest,
        String architecture,
        String quantization,
        int blockCount,
        int width,
        int vocabulary,
        int contextLength,
        int grain,
        List<Integer> splitPoints,
        LlamaRelease oldestRelease,
        long fileBytes,
        long kvBytesPerPositionPerBlock,
        int attentionHeads,
        Optional<MemoryProfile> memoryProfile,
        long keyValueBytes,
        List<Tensor> tensors,
        Experts experts,
        boolean hasWeights,
        Encoded encoded) {

    /**
     * One tensor of the file.
     *
     * @param name its GGUF name
     * @param type the ggml type id
     * @param shape the elements along each dimension, fastest varying first
     * @param offset the file offset of its data
     * @param bytes the length of its data
     * @param digestBytes the length of its checksum; 32 in a valid manifest
     */
    public record Tensor(
            String name, int type, List<Long> shape, long offset, long bytes, int digestBytes) {
        public Tensor {
            shape = List.copyOf(shape);
        }
    }

    public ModelManifest {
        tensors = List.copyOf(tensors);
        splitPoints = List.copyOf(splitPoints);
    }

    /** Returns {@code name@digest}. */
    public String id() {
        return name + "@" + digest;
    }

    /** Returns what the model's projector demands; {@link ProjectorProfile#NONE} if it has none. */
    public ProjectorProfile projector() {
        return memoryProfile.map(MemoryProfile::projector).orElse(ProjectorProfile.NONE);
    }

    /** Returns the size of the model's MTP block if that is in a separate file, otherwise 0. */
    public long separateMtpBytes() {
        boolean inFile =
                tensors.stream()
                        .anyMatch(tensor -> tensor.name().startsWith("blk." + blockCount + "."));
        return inFile ? 0 : memoryProfile.map(profile -> profile.mtp().blockBytes()).orElse(0L);
    }

    /** True if the model was published with a projector. */
    public boolean readsImages() {
        return projector().isPresent();
    }

    /** Returns the points at which the model may be split. */
    public Cuts cuts() {
        return splitPoints.isEmpty()
                ? new Cuts(blockCount, grain)
                : new Cuts(blockCount, splitPoints);
    }

    /** Returns the split points that all coordinators at this feature level accept. */
    public Cuts cuts(int featureLevel) {
        return featureLevel >= FeatureLevel.SPLIT_POINTS ? cuts() : new Cuts(blockCount, grain);
    }

    /**
     * Returns the subset of {@link #cuts(int)} that leaves a head enough layers for the projector.
     */
    public Cuts preferredCuts(int featureLevel) {
        int headBlocks = projector().headBlocks();
        return new Cuts(
                blockCount,
                cuts(featureLevel).starts().stream()
                        .filter(block -> block == 0 || block >= headBlocks)
                        .toList());
    }
}
