package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.Footprints;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.TensorSize;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;

/**
 * Validates the parts of a manifest that a coordinator depends on: the numbers used for planning
 * must be consistent, and a false claim must not be able to exhaust the pool's memory. Workers
 * verify the rest (metadata, checksums) before loading anything.
 */
public final class ManifestRules {
    /**
     * The size limit for a manifest in the log; the largest known models need less than a quarter
     * of it.
     */
    public static final int MAX_MANIFEST_BYTES = 8 * 1024 * 1024;

    private static final int MAX_NAME_CHARS = 64;
    private static final int SHA256_BYTES = 32;
    private static final int MAX_TENSOR_NAME = 256;
    private static final long MAX_FILE_BYTES = 1L << 50;
    private static final long MAX_KV_BYTES = 1L << 32;

    /** The limit below {@link FeatureLevel#WIDER_MANIFESTS}. */
    private static final int LEGACY_MAX_TENSORS = 32_768;

    private ManifestRules() {}

    /**
     * Returns why coordinators at this feature level would refuse an otherwise valid manifest;
     * empty if they would accept it. All coordinators must judge a log entry the same way.
     */
    private static Optional<String> checkFeatureLevel(ModelManifest manifest, int level) {
        if (!manifest.hasWeights() && level < FeatureLevel.ENGINE_MODELS) {
            return Optional.of(
                    "not every coordinator of the pool knows models without weights; give them this release first, and wait a moment");
        }
        if (level >= FeatureLevel.WIDER_MANIFESTS) {
            return Optional.empty();
        }
        List<String> names = manifest.tensors().stream().map(ModelManifest.Tensor::name).toList();
        try {
            require(names.size() <= LEGACY_MAX_TENSORS, "%s tensors", names.size());
            require(names.contains(Footprints.OUTPUT_NORM), "no %s", Footprints.OUTPUT_NORM);
            for (String name : names) {
                require(
                        ModelFootprint.blockIndex(name).orElse(0) < manifest.blockCount(),
                        "blocks beyond the last, which only predict");
            }
            return Optional.empty();
        } catch (InvalidManifestException e) {
            return Optional.of(
                    "not every coordinator of the pool knows models with "
                            + e.getMessage()
                            + "; give them this release first, and wait a moment");
        }
    }

    /** Returns the first validation error at this feature level; empty if the manifest is valid. */
    public static Optional<String> validate(ModelManifest manifest, int level) {
        return validate(manifest).or(() -> checkFeatureLevel(manifest, level));
    }

    private static Optional<String> validate(ModelManifest manifest) {
        try {
            checkStrings(manifest);
            checkNumbers(manifest);
            Set<String> names = new LinkedHashSet<>();
            for (ModelManifest.Tensor tensor : manifest.tensors()) {
                checkTensor(manifest, tensor);
                require(names.add(tensor.name()), "tensor %s stands in it twice", tensor.name());
            }
            checkBlocks(manifest, names);
            checkRanges(manifest);
            return Optional.empty();
        } catch (InvalidManifestException e) {
            return Optional.of("the manifest cannot be right: " + e.getMessage());
        }
    }

    private static void checkStrings(ModelManifest manifest) {
        require(
                manifest.encoded().bytes().length <= MAX_MANIFEST_BYTES,
                "it has more than %s bytes",
                MAX_MANIFEST_BYTES);
        require(
                manifest.name()
                        .matches(
                                "[A-Za-z0-9][A-Za-z0-9._-]{0," + (Limits.MAX_MODEL_NAME - 1) + "}"),
                "the name must be 1 to %s letters, digits, dots, dashes and underscores",
                Limits.MAX_MODEL_NAME);
        require(
                manifest.digest().matches("[0-9a-f]{64}"),
                "the digest must be the 32 bytes of a SHA-256");
        require(
                manifest.architecture().matches("[A-Za-z0-9._-]{1," + MAX_NAME_CHARS + "}"),
                "the architecture must be a short name");
        require(manifest.quantization().length() <= MAX_NAME_CHARS, "the quantization is too long");
    }

    private static void checkNumbers(ModelManifest m) {
        requireInRange("block_count", m.blockCount(), 1, Limits.MAX_BLOCKS);
        requireInRange("width", m.width(), 1, Limits.MAX_WIDTH);
        requireInRange("vocabulary", m.vocabulary(), 1, Integer.MAX_VALUE);
        requireInRange("context_length", m.contextLength(), 1, Integer.MAX_VALUE);
        requireInRange("grain", m.grain(), 1, m.blockCount());
        requireInRange("file_bytes", m.fileBytes(), 1, MAX_FILE_BYTES);
        requireInRange(
                "kv_bytes_per_position_per_block", m.kvBytesPerPositionPerBlock(), 0, MAX_KV_BYTES);
        requireInRange("attention_heads", m.attentionHeads(), 0, Limits.MAX_ATTENTION_HEADS);
        requireInRange("tensors", m.tensors().size(), 1, Limits.MAX_TENSORS);
        requireInRange("key_values.bytes", m.keyValueBytes(), 0, m.fileBytes());
    }

    private static void checkTensor(ModelManifest manifest, ModelManifest.Tensor tensor) {
        String name = tensor.name();
        require(!name.isEmpty() && name.length() <= MAX_TENSOR_NAME, "a tensor's name is too long");
        require(tensor.digestBytes() == SHA256_BYTES, "tensor %s has no SHA-256 of 32 bytes", name);
        require(
                !tensor.shape().isEmpty() && tensor.shape().size() <= 4,
                "tensor %s must have 1 to 4 dimensions",
                name);
        long expected = TensorSize.bytes(tensor.type(), tensor.shape());
        require(expected != TensorSize.IMPOSSIBLE, "tensor %s has an impossible shape", name);
        require(
                expected == TensorSize.UNKNOWN_TYPE
                        ? tensor.bytes() > 0
                        : tensor.bytes() == expected,
                "tensor %s claims %s bytes, its shape and type give %s",
                name,
                tensor.bytes(),
                expected);
        require(
                tensor.offset() >= 0
                        && tensor.offset() <= manifest.fileBytes()
                        && tensor.bytes() <= manifest.fileBytes() - tensor.offset(),
                "tensor %s lies outside the file of %s bytes",
                name,
                manifest.fileBytes());
    }

    private static void checkBlocks(ModelManifest manifest, Set<String> names) {
        boolean[] present = new boolean[manifest.blockCount()];
        for (String name : names) {
            OptionalInt block = ModelFootprint.blockIndex(name);
            if (block.isPresent() && block.getAsInt() < present.length) {
                present[block.getAsInt()] = true;
            }
        }
        for (int i = 0; i < present.length; i++) {
            require(present[i], "block %s has no tensor", i);
        }
        require(names.contains(Footprints.EMBEDDING), "tensor %s is missing", Footprints.EMBEDDING);
    }

    private static void checkRanges(ModelManifest manifest) {
        List<ModelManifest.Tensor> sorted = new ArrayList<>(manifest.tensors());
        sorted.sort(Comparator.comparingLong(ModelManifest.Tensor::offset));
        for (int i = 1; i < sorted.size(); i++) {
            ModelManifest.Tensor previous = sorted.get(i - 1);
            require(
                    previous.offset() + previous.bytes() <= sorted.get(i).offset(),
                    "tensors %s and %s overlap",
                    previous.name(),
                    sorted.get(i).name());
        }
    }

    private static void requireInRange(String name, long value, long min, long max) {
        require(
                value >= min && value <= max,
                "%s is %s but must lie between %s and %s",
                name,
                value,
                min,
                max);
    }

    @SuppressWarnings({"FormatStringAnnotation", "AnnotateFormatMethod"})
    private static void require(boolean condition, String message, Object... values) {
        if (!condition) {
            throw new InvalidManifestException(message.formatted(values));
        }
    }

    private static final class InvalidManifestException extends RuntimeException {
        private static final long serialVersionUID = 1;

        InvalidManifestException(String message) {
            super(message, null, false, false);
        }
    }
}
