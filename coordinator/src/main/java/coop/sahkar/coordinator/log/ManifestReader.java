package coop.sahkar.coordinator.log;

import com.google.protobuf.InvalidProtocolBufferException;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.Experts;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.rules.ManifestRules;
import coop.sahkar.model.architecture.ModelShape;
import coop.sahkar.model.architecture.SlidingWindows;
import coop.sahkar.model.gguf.GgufException;
import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.memory.MemoryProfile;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.proto.v1.Manifest;
import coop.sahkar.proto.v1.TensorEntryMessage;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;

/**
 * Parses the parts of a manifest that a coordinator needs. Validation is left to {@link
 * ManifestRules}.
 */
public final class ManifestReader {
    private ManifestReader() {}

    /**
     * Parses a manifest from its published bytes.
     *
     * @throws LogFormatException if the bytes are not a manifest or a number overflows
     */
    public static ModelManifest read(byte[] encoded) {
        if (encoded.length > ManifestRules.MAX_MANIFEST_BYTES) {
            throw new LogFormatException(
                    "the manifest has %d bytes; at most %d are taken"
                            .formatted(encoded.length, ManifestRules.MAX_MANIFEST_BYTES));
        }
        try {
            return read(Manifest.parseFrom(encoded), encoded);
        } catch (InvalidProtocolBufferException e) {
            throw new LogFormatException("the manifest is garbled: " + e.getMessage());
        }
    }

    private static ModelManifest read(Manifest m, byte[] encoded) {
        if (m.getTensorsCount() > Limits.MAX_TENSORS) {
            throw new LogFormatException(
                    "the manifest lists %d tensors; at most %d are taken"
                            .formatted(m.getTensorsCount(), Limits.MAX_TENSORS));
        }
        List<ModelManifest.Tensor> tensors = new ArrayList<>(m.getTensorsCount());
        for (TensorEntryMessage tensor : m.getTensorsList()) {
            tensors.add(
                    new ModelManifest.Tensor(
                            tensor.getName(),
                            tensor.getType(),
                            tensor.getShapeList(),
                            tensor.getData().getOffset(),
                            tensor.getData().getBytes(),
                            tensor.getData().getSha256().size()));
        }
        return new ModelManifest(
                m.getName(),
                HexFormat.of().formatHex(m.getDigest().toByteArray()),
                m.getArchitecture(),
                m.getQuantization(),
                m.getBlockCount(),
                m.getWidth(),
                m.getVocabulary(),
                m.getContextLength(),
                m.getGrain(),
                Cuts.isValid(m.getBlockCount(), m.getSplitPointsList())
                        ? m.getSplitPointsList()
                        : List.of(),
                LlamaRelease.named(m.getOldestLlama()),
                m.getFileBytes(),
                m.getKvBytesPerPositionPerBlock(),
                m.getAttentionHeads(),
                memoryProfile(m),
                m.getKeyValues().getBytes(),
                tensors,
                experts(m),
                hasWeights(m),
                new Encoded(encoded));
    }

    private static Optional<MemoryProfile> memoryProfile(Manifest manifest) {
        byte[] metadata = manifest.getMetadata().toByteArray();
        return MemoryProfile.fromWire(manifest.getMemory(), manifest.getBlockCount())
                .map(profile ->
                        profile.withWindow(
                                SlidingWindows.of(
                                        metadata,
                                        LlamaRelease.named(manifest.getOldestLlama()),
                                        profile.kvBytesPerPosition())));
    }

    private static boolean hasWeights(Manifest manifest) {
        try {
            return Metadata.decode(manifest.getMetadata().toByteArray(), "the manifest")
                    .type(ModelShape.NO_WEIGHTS_KEY)
                    .isEmpty();
        } catch (GgufException _) {
            return true;
        }
    }

    /** A model whose metadata does not count its experts is taken as dense. */
    private static Experts experts(Manifest manifest) {
        double layerBytes = 0;
        double expertBytes = 0;
        for (TensorEntryMessage tensor : manifest.getTensorsList()) {
            if (ModelFootprint.blockIndex(tensor.getName()).isPresent()) {
                layerBytes += tensor.getData().getBytes();
                expertBytes += tensor.getName().contains("exps.") ? tensor.getData().getBytes() : 0;
            }
        }
        if (expertBytes == 0) {
            return Experts.NONE;
        }
        try {
            Metadata metadata =
                    Metadata.decode(manifest.getMetadata().toByteArray(), "the manifest");
            String prefix = manifest.getArchitecture() + ".expert_";
            return new Experts(
                    expertBytes / layerBytes,
                    (double) metadata.integer(prefix + "used_count").orElse(0)
                            / metadata.integer(prefix + "count").orElse(0));
        } catch (GgufException _) {
            return Experts.NONE;
        }
    }

    /** Returns the GGUF key-value pairs of a manifest that has been read. */
    public static byte[] metadata(ModelManifest manifest) {
        try {
            return Manifest.parseFrom(manifest.encoded().bytes()).getMetadata().toByteArray();
        } catch (InvalidProtocolBufferException e) {
            throw new LogFormatException("the manifest is garbled: " + e.getMessage());
        }
    }
}
