package coop.sahkar.proto.memory;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.v1.MemoryProfileMessage;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The memory needs of a model that follow from its metadata and not from its tensors. The publisher
 * puts them in the manifest.
 *
 * @param kvBytesPerPosition for each layer, the bytes per position of an F16 KV cache
 * @param stateBytes for each layer, the size of one recurrent state; 0 if it has none
 * @param quantizableKv whether the KV cache can be stored as Q8_0
 * @param placeholderBytes the zero-filled matrix that a head holds in place of the output matrix,
 *     and a tail in place of the embedding, if llama.cpp requires both
 * @param activationsPerRow the floats that are live at once while a row passes through a layer; 0
 *     if unknown
 * @param encoder whether it is an encoder model, which has no KV cache and generates no tokens
 * @param projector what reading images adds
 * @param indexerFloats the floats per row and KV cell that the indexer of sparse attention needs
 * @param mtp what multi-token prediction adds
 * @param window the sliding-window layers; not in the manifest, so that models of older publishers
 *     have it too
 */
public record MemoryProfile(
        LayerBytes kvBytesPerPosition,
        LayerBytes stateBytes,
        boolean quantizableKv,
        long placeholderBytes,
        int activationsPerRow,
        boolean encoder,
        ProjectorProfile projector,
        int indexerFloats,
        MtpProfile mtp,
        WindowProfile window) {
    /** No size in a profile is larger, so that sums and products cannot overflow. */
    private static final long MAX_BYTES = 1L << 32;

    /** The profile of a model without a projector. */
    public MemoryProfile(
            LayerBytes kvBytesPerPosition,
            LayerBytes stateBytes,
            boolean quantizableKv,
            long placeholderBytes,
            int activationsPerRow,
            boolean encoder) {
        this(
                kvBytesPerPosition,
                stateBytes,
                quantizableKv,
                placeholderBytes,
                activationsPerRow,
                encoder,
                ProjectorProfile.NONE,
                0,
                MtpProfile.NONE,
                WindowProfile.NONE);
    }

    /** The profile of a decoder. */
    public MemoryProfile(
            LayerBytes kvBytesPerPosition,
            LayerBytes stateBytes,
            boolean quantizableKv,
            long placeholderBytes,
            int activationsPerRow) {
        this(
                kvBytesPerPosition,
                stateBytes,
                quantizableKv,
                placeholderBytes,
                activationsPerRow,
                false);
    }

    /** The profile of a model whose layers all have the same KV cache. */
    public static MemoryProfile uniform(int layers, long kvBytesPerPosition) {
        return new MemoryProfile(
                LayerBytes.uniform(layers, kvBytesPerPosition),
                LayerBytes.uniform(layers, 0),
                false,
                0,
                0);
    }

    /** Reads a profile; empty if the manifest has none, or one that is out of range. */
    public static Optional<MemoryProfile> fromWire(MemoryProfileMessage wire, int layers) {
        List<Long> kv = wire.getKvBytesPerPositionList();
        List<Long> states = wire.getStateBytesList();
        boolean valid =
                layers > 0
                        && kv.size() == layers
                        && states.size() == layers
                        && wire.getActivationsPerRow() >= 0
                        && wire.getIndexerFloats() >= 0
                        && wire.getIndexerFloats() <= Limits.MAX_ATTENTION_HEADS
                        && Stream.of(kv, states, List.of(wire.getPlaceholderBytes()))
                                .flatMap(List::stream)
                                .allMatch(bytes -> bytes >= 0 && bytes <= MAX_BYTES);
        return valid
                ? Optional.of(
                        new MemoryProfile(
                                new LayerBytes(kv),
                                new LayerBytes(states),
                                wire.getQuantizableKv(),
                                wire.getPlaceholderBytes(),
                                wire.getActivationsPerRow(),
                                wire.getEncoder(),
                                ProjectorProfile.fromWire(wire.getProjector(), layers),
                                wire.getIndexerFloats(),
                                MtpProfile.fromWire(wire.getMtp()),
                                WindowProfile.NONE))
                : Optional.empty();
    }

    public MemoryProfileMessage toWire() {
        MemoryProfileMessage.Builder wire =
                MemoryProfileMessage.newBuilder()
                        .addAllKvBytesPerPosition(kvBytesPerPosition.toList())
                        .addAllStateBytes(stateBytes.toList())
                        .setQuantizableKv(quantizableKv)
                        .setPlaceholderBytes(placeholderBytes)
                        .setActivationsPerRow(activationsPerRow)
                        .setEncoder(encoder)
                        .setIndexerFloats(indexerFloats);
        if (projector.isPresent()) {
            wire.setProjector(projector.toWire());
        }
        if (mtp.isPresent()) {
            wire.setMtp(mtp.toWire());
        }
        return wire.build();
    }

    public MemoryProfile withProjector(ProjectorProfile newProjector) {
        return new MemoryProfile(
                kvBytesPerPosition,
                stateBytes,
                quantizableKv,
                placeholderBytes,
                activationsPerRow,
                encoder,
                newProjector,
                indexerFloats,
                mtp,
                window);
    }

    public MemoryProfile withMtp(MtpProfile newMtp) {
        return new MemoryProfile(
                kvBytesPerPosition,
                stateBytes,
                quantizableKv,
                placeholderBytes,
                activationsPerRow,
                encoder,
                projector,
                indexerFloats,
                newMtp,
                window);
    }

    public MemoryProfile withWindow(WindowProfile newWindow) {
        return new MemoryProfile(
                kvBytesPerPosition,
                stateBytes,
                quantizableKv,
                placeholderBytes,
                activationsPerRow,
                encoder,
                projector,
                indexerFloats,
                mtp,
                newWindow);
    }

    /** True if some layers keep a recurrent state instead of a KV cache. */
    public boolean isHybrid() {
        return stateBytes.max() > 0;
    }
}
