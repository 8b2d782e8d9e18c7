package coop.sahkar.model.manifest;

import coop.sahkar.model.architecture.Architecture;
import coop.sahkar.model.architecture.CausalReranker;
import coop.sahkar.model.architecture.Encoders;
import coop.sahkar.model.architecture.ModelShape;
import coop.sahkar.model.gguf.GgufException;
import coop.sahkar.model.gguf.GgufModel;
import coop.sahkar.model.gguf.GgufTensor;
import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.model.gguf.TensorNames;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.proto.Limits;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;

/**
 * Validates a manifest. Nothing in it is trusted: every derivable field is derived again and
 * compared.
 */
public final class ManifestValidator {
    private static final Pattern NAME = Pattern.compile("[A-Za-z0-9][A-Za-z0-9._-]*");

    private final GgufManifest manifest;
    private final String displayName;

    private ManifestValidator(GgufManifest manifest) {
        this.manifest = manifest;
        this.displayName = "the manifest of " + GgufException.sanitize(manifest.name());
    }

    /**
     * Checks that a manifest is consistent.
     *
     * @throws GgufException describing the first problem found
     */
    public static void validate(GgufManifest manifest) throws GgufException {
        new ManifestValidator(manifest).check();
    }

    /**
     * Checks the complete key-value pairs, once downloaded, against the manifest.
     *
     * @throws GgufException if the manifest was not built from them
     */
    public static void validateKeyValues(GgufManifest manifest, Metadata metadata)
            throws GgufException {
        ManifestValidator validator = new ManifestValidator(manifest);
        validator.rejectIf(
                !GgufManifest.filterMetadata(metadata)
                                .equals(GgufManifest.filterMetadata(manifest.metadata()))
                        || metadata.keys().size() != manifest.keyValues().count(),
                "its metadata is not that of the published file");
        if (CausalReranker.matches(metadata) && CausalReranker.templateParts(metadata).isEmpty()) {
            throw validator.rejection(
                    "it is a reranker without a prompt for a query and a document (%s); convert it with a current llama.cpp"
                            .formatted(CausalReranker.TEMPLATE_KEY));
        }
        long tokens = metadata.arrayLength("tokenizer.ggml.tokens");
        validator.rejectIf(
                tokens != manifest.vocabulary()
                        && manifest.hasWeights()
                        && !Architecture.of(manifest.architecture()).isUntested(),
                "its tokenizer has %d tokens and its embedding %d rows"
                        .formatted(tokens, manifest.vocabulary()));
    }

    private void check() throws GgufException {
        if (!NAME.matcher(manifest.name()).matches()
                || manifest.name().length() > Limits.MAX_MODEL_NAME) {
            throw rejection(
                    "the name must be 1 to %d letters, digits, dots, hyphens and underscores"
                            .formatted(Limits.MAX_MODEL_NAME));
        }
        rejectIf(
                manifest.metadata().encodedBytes() > Limits.MAX_MANIFEST_BYTES,
                "the metadata is larger than %d bytes".formatted(Limits.MAX_MANIFEST_BYTES));
        checkKeyValues(manifest.keyValues());
        rejectIf(
                manifest.tensors().size() > Limits.MAX_TENSORS,
                "it has more than %d tensors".formatted(Limits.MAX_TENSORS));
        for (TensorEntry tensor : manifest.tensors()) {
            checkTensor(tensor);
        }
        checkNamesAndRanges();
        checkParts();
        rejectIf(
                !manifest.projector().map(Projector::isValid).orElse(true),
                "its projector has an invalid size, checksum or path");
        List<String> names = manifest.tensors().stream().map(TensorEntry::name).toList();
        ModelShape shape = ModelShape.of(manifest.metadata(), names, displayName);
        if (manifest.hasWeights() && !shape.architecture().isUntested()) {
            checkModelTensors(shape);
        }
        checkDerived(shape);
        if (Encoders.isEncoder(manifest.metadata())) {
            Optional<String> problem = EncoderOutputs.problem(manifest);
            if (problem.isPresent()) {
                throw rejection(problem.get());
            }
        }
    }

    private void checkKeyValues(KeyValueSection section) throws GgufException {
        rejectIf(
                manifest.ggufVersion() != 2 && manifest.ggufVersion() != 3,
                "it has GGUF version %d; only versions 2 and 3 are supported"
                        .formatted(manifest.ggufVersion()));
        rejectIf(
                manifest.metadata().keys().stream().anyMatch(GgufManifest::isTokenizerKey),
                "its metadata holds keys of the tokenizer");
        rejectIf(
                section.bytes() < 1
                        || section.bytes() > Limits.MAX_MANIFEST_BYTES
                        || section.offset() < 0
                        || section.offset() > manifest.fileBytes() - section.bytes(),
                "the key-value section lies outside the published file or is absurdly large");
        rejectIf(!ModelDigest.isHex(section.sha256()), "the key-value section has no SHA-256");
    }

    private void checkTensor(TensorEntry tensor) throws GgufException {
        String label = "the tensor " + GgufException.sanitize(tensor.name());
        rejectIf(
                tensor.name().getBytes(StandardCharsets.UTF_8).length > GgufTensor.MAX_NAME_BYTES,
                label + " has a name longer than ggml allows");
        rejectIf(
                tensor.shape().isEmpty() || tensor.shape().size() > GgufTensor.MAX_DIMENSIONS,
                label + " must have 1 to 4 dimensions");
        long bytes = -1;
        try {
            bytes = tensor.type().bytes(tensor.shape());
        } catch (ArithmeticException e) {
            rejectIf(true, "%s has an impossible shape: %s".formatted(label, e.getMessage()));
        }
        rejectIf(
                bytes != tensor.bytes(),
                "%s claims %d bytes; its shape gives %d".formatted(label, tensor.bytes(), bytes));
        rejectIf(
                tensor.offset() < 0
                        || tensor.offset() > manifest.fileBytes()
                        || bytes > manifest.fileBytes() - tensor.offset(),
                label + " lies outside the published file");
        rejectIf(!ModelDigest.isHex(tensor.sha256()), label + " has no SHA-256");
    }

    private void checkNamesAndRanges() throws GgufException {
        Set<String> names = new HashSet<>();
        for (TensorEntry tensor : manifest.tensors()) {
            rejectIf(!names.add(tensor.name()), "the tensor " + tensor.name() + " appears twice");
        }
        List<TensorEntry> sorted = new ArrayList<>(manifest.tensors());
        sorted.sort(Comparator.comparingLong(TensorEntry::offset));
        for (int i = 1; i < sorted.size(); i++) {
            TensorEntry before = sorted.get(i - 1);
            rejectIf(
                    before.offset() + before.bytes() > sorted.get(i).offset(),
                    "the tensors %s and %s overlap".formatted(before.name(), sorted.get(i).name()));
        }
    }

    /**
     * Checks that no tensor or key-value section straddles two published files, since each is
     * fetched whole.
     */
    private void checkParts() throws GgufException {
        List<Long> parts = manifest.partBytes();
        long declared = manifest.metadata().integer(GgufModel.COUNT_KEY).orElse(1);
        rejectIf(
                declared != parts.size(),
                "it describes a split model but lists the sizes of %d files instead of %d"
                        .formatted(parts.size(), declared));
        NavigableSet<Long> ends = new TreeSet<>();
        long end = 0;
        for (long bytes : parts) {
            rejectIf(
                    bytes < 1 || bytes > manifest.fileBytes() - end,
                    "its files' lengths are wrong");
            end += bytes;
            ends.add(end);
        }
        rejectIf(end != manifest.fileBytes(), "its files' lengths are wrong");
        rejectIf(
                manifest.keyValues().offset() + manifest.keyValues().bytes() > parts.getFirst(),
                "the key-value section goes past the first file");
        for (TensorEntry tensor : manifest.tensors()) {
            Long next = ends.higher(tensor.offset());
            rejectIf(
                    tensor.bytes() > 0 && (next == null || tensor.offset() + tensor.bytes() > next),
                    "the tensor %s spans two files"
                            .formatted(GgufException.sanitize(tensor.name())));
        }
    }

    private void checkModelTensors(ModelShape shape) throws GgufException {
        List<Set<String>> blocks = new ArrayList<>();
        for (int i = 0; i < shape.blockCount(); i++) {
            blocks.add(new HashSet<>());
        }
        Set<String> others = new HashSet<>();
        for (TensorEntry tensor : manifest.tensors()) {
            OptionalInt block = TensorNames.block(tensor.name());
            boolean known =
                    block.isPresent()
                            ? block.getAsInt() < shape.blockCount() + shape.mtpBlocks()
                            : shape.allowsGlobalTensor(tensor.name());
            if (!known) {
                throw rejection(
                        "the tensor %s does not belong in a model with %d layers and the architecture %s; use a file from llama.cpp's own converter"
                                .formatted(
                                        GgufException.sanitize(tensor.name()),
                                        shape.blockCount(),
                                        shape.architecture().id()));
            }
            if (block.isPresent() && block.getAsInt() < shape.blockCount()) {
                blocks.get(block.getAsInt()).add(TensorNames.inBlock(tensor.name()));
            } else if (block.isEmpty()) {
                others.add(tensor.name());
            }
        }
        checkRequiredTensors(shape, blocks, others);
        if (shape.splitPoints().cuts().units() > 1) {
            checkOutputScales();
        }
    }

    /** Only an NVFP4 or FP8 output matrix has these scales; llama.cpp aborts if that is tied. */
    private void checkOutputScales() throws GgufException {
        boolean scalable =
                manifest.tensor(TensorNames.OUTPUT)
                        .filter(output ->
                                output.type() == TensorType.NVFP4
                                        || output.type() == TensorType.F8_E4M3)
                        .isPresent();
        for (TensorEntry tensor : manifest.tensors()) {
            rejectIf(
                    TensorNames.OUTPUT_SCALES.contains(tensor.name())
                            && !(scalable && tensor.shape().equals(List.of(1L))),
                    "the tensor %s must be a single value that scales an NVFP4 or FP8 %s"
                            .formatted(tensor.name(), TensorNames.OUTPUT));
        }
    }

    private void checkRequiredTensors(
            ModelShape shape, List<Set<String>> blocks, Set<String> others) throws GgufException {
        Architecture architecture = shape.architecture();
        rejectIf(
                architecture.isSplittable()
                        && !others.contains(TensorNames.OUTPUT_NORM)
                        && !others.contains(TensorNames.OUTPUT_NORM_LFM2)
                        && !others.contains(TensorNames.OUTPUT_NORM_STREAMS),
                "the tensor %s is missing".formatted(TensorNames.OUTPUT_NORM));
        rejectIf(
                architecture.has(Architecture.Flag.OWN_OUTPUT)
                        && !others.contains(TensorNames.OUTPUT),
                "the tensor %s is missing".formatted(TensorNames.OUTPUT));
        for (int block = 0; block < blocks.size(); block++) {
            for (List<String> alternatives : architecture.layerTensors()) {
                rejectIf(
                        alternatives.stream().noneMatch(blocks.get(block)::contains),
                        "layer %d has no tensor %s"
                                .formatted(block, String.join(" or ", alternatives)));
            }
        }
        for (String matrix : List.of(TensorNames.EMBEDDING, TensorNames.OUTPUT)) {
            Optional<TensorEntry> tensor = manifest.tensor(matrix);
            rejectIf(
                    tensor.isPresent()
                            && (tensor.get().shape().size() != 2
                                    || tensor.get().shape().getFirst() != shape.width()),
                    "the tensor %s is not a matrix of width %d".formatted(matrix, shape.width()));
        }
    }

    private void checkDerived(ModelShape shape) throws GgufException {
        int vocabulary = vocabulary(manifest.tensors());
        rejectIf(
                vocabulary < 1,
                "the tensor %s is missing or has no rows".formatted(TensorNames.EMBEDDING));
        requireEqual("architecture", manifest.architecture(), shape.architecture().id());
        requireEqual("blockCount", manifest.blockCount(), shape.blockCount());
        requireEqual("width", manifest.width(), shape.width());
        requireEqual("vocabulary", manifest.vocabulary(), vocabulary);
        requireEqual("contextLength", manifest.contextLength(), shape.contextLength());
        // A model published before its architecture became splittable still runs unsplit.
        if (manifest.granularity() != shape.blockCount()) {
            requireEqual("grain", manifest.granularity(), shape.splitPoints().grain());
        }
        requireEqual(
                "quantization",
                manifest.quantization(),
                Quantization.label(manifest.metadata(), manifest.tensors()));
        requireEqual(
                "digest",
                manifest.digest(),
                ModelDigest.of(manifest.metadata(), manifest.keyValues(), manifest.tensors()));
    }

    /** Returns the number of rows of the token embedding; 0 if there is none. */
    static int vocabulary(List<TensorEntry> tensors) {
        return tensors.stream()
                .filter(tensor -> tensor.name().equals(TensorNames.EMBEDDING))
                .filter(tensor -> tensor.shape().size() == 2)
                .mapToInt(tensor -> (int) Math.min(tensor.shape().get(1), Integer.MAX_VALUE))
                .findFirst()
                .orElse(0);
    }

    private void requireEqual(String field, Object declared, Object derived) throws GgufException {
        rejectIf(
                !declared.equals(derived),
                "it declares %s %s, but its contents give %s"
                        .formatted(field, GgufException.sanitize(declared.toString()), derived));
    }

    private void rejectIf(boolean invalid, String problem) throws GgufException {
        if (invalid) {
            throw rejection(problem + GgufException.REMEDY);
        }
    }

    private GgufException rejection(String problem) {
        return new GgufException("%s is refused: %s".formatted(displayName, problem));
    }
}
