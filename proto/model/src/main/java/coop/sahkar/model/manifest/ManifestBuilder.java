package coop.sahkar.model.manifest;

import coop.sahkar.model.architecture.ModelShape;
import coop.sahkar.model.gguf.GgufException;
import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.gguf.GgufModel;
import coop.sahkar.model.gguf.GgufTensor;
import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.model.gguf.MetadataBuilder;
import coop.sahkar.model.gguf.MetadataValue;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.gguf.TensorSummary;
import coop.sahkar.model.gguf.ValueType;
import coop.sahkar.proto.Sha256;
import java.io.IOException;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.function.Consumer;

/** Builds a model's manifest. */
public final class ManifestBuilder {
    private final GgufModel model;
    private final String name;
    private final String chatTemplate;
    private boolean hasWeights = true;

    /**
     * Creates a builder without reading any data.
     *
     * @param name the model's name; see {@link DefaultName}
     * @param chatTemplate overrides the model's own chat template; empty for no override
     */
    public ManifestBuilder(GgufModel model, String name, String chatTemplate) {
        this.model = model;
        this.name = name;
        this.chatTemplate = chatTemplate;
    }

    /**
     * Hashes the file's tensors on {@code threads} threads and builds the manifest.
     *
     * @throws GgufException if the pool cannot serve the model
     */
    public static GgufManifest build(
            GgufFile file, String name, int threads, ProgressListener progress)
            throws IOException, InterruptedException {
        ManifestBuilder builder = new ManifestBuilder(file.model(), name, "");
        builder.check();
        return builder.build(TensorSummary.digests(file.scan(threads, progress)));
    }

    /** Builds the manifest of a model that only external engines serve, from the header alone. */
    public GgufManifest buildWithoutWeights() throws GgufException {
        if (model.metadata().arrayLength("tokenizer.ggml.tokens") == 0) {
            throw new GgufException(
                    "%s has no tokenizer; use a language model's file"
                            .formatted(model.displayName()));
        }
        ManifestBuilder builder = new ManifestBuilder(model, name, chatTemplate);
        builder.hasWeights = false;
        return builder.buildWithoutDigests();
    }

    /**
     * Runs all checks that do not need the tensor data.
     *
     * @throws GgufException if the pool cannot serve the model
     */
    public void check() throws GgufException {
        buildWithoutDigests();
    }

    /**
     * Builds a manifest from the header alone. It describes the model's sizes, and cannot be
     * published.
     */
    public GgufManifest buildWithoutDigests() throws GgufException {
        String placeholderDigest = "0".repeat(ModelDigest.HEX_DIGITS);
        return build(Collections.nCopies(model.tensors().size(), placeholderDigest));
    }

    /**
     * Builds the manifest.
     *
     * @param digests hex SHA-256 of each tensor's data, in the model's order
     * @throws GgufException if the pool cannot serve the model
     */
    public GgufManifest build(List<String> digests) throws GgufException {
        if (MtpFile.isBlockOnly(model)) {
            throw new GgufException(
                    "%s cannot be served: it has only the multi-token prediction block of a model; use 'sahkar publish MODEL --mtp FILE'"
                            .formatted(model.displayName()));
        }
        Metadata metadata = metadata();
        ModelShape shape =
                ModelShape.of(
                        hasWeights ? model.metadata() : metadata,
                        model.tensors().stream().map(GgufTensor::name).toList(),
                        model.displayName());
        List<TensorEntry> tensors = new ArrayList<>();
        for (int i = 0; i < digests.size(); i++) {
            tensors.add(TensorEntry.of(model.tensors().get(i), digests.get(i)));
        }
        KeyValueSection keyValues = keyValues(model);
        GgufManifest manifest =
                new GgufManifest(
                        name,
                        ModelDigest.of(metadata, keyValues, tensors),
                        shape.architecture().id(),
                        shape.blockCount(),
                        shape.width(),
                        ManifestValidator.vocabulary(tensors),
                        shape.contextLength(),
                        Quantization.label(metadata, tensors),
                        shape.splitPoints().grain(),
                        model.version(),
                        metadata,
                        keyValues,
                        tensors,
                        model.fileBytes());
        ManifestValidator.validate(manifest);
        ManifestValidator.validateKeyValues(manifest, model.metadata());
        return manifest;
    }

    /**
     * Returns the version of a model that has this projector, and therefore another id.
     *
     * @throws GgufException if the projector's description is invalid
     */
    public static GgufManifest addProjector(GgufManifest model, Projector projector)
            throws GgufException {
        return addKeys(model, projector::write);
    }

    /**
     * Returns the version of a model that has this MTP file, and therefore another id.
     *
     * @throws GgufException if the file's description is invalid
     */
    public static GgufManifest addMtpFile(GgufManifest model, MtpFile file) throws GgufException {
        GgufManifest manifest = addKeys(model, file::write);
        if (manifest.mtpFile().isEmpty()) {
            throw new GgufException(
                    "the MTP file of %s has an invalid tensor or path; use 'sahkar publish --no-mtp'"
                            .formatted(model.name()));
        }
        return manifest;
    }

    private static GgufManifest addKeys(GgufManifest model, Consumer<MetadataBuilder> keys)
            throws GgufException {
        MetadataBuilder builder = new MetadataBuilder().copy(model.metadata(), _ -> true);
        keys.accept(builder);
        Metadata metadata = builder.build();
        GgufManifest manifest =
                new GgufManifest(
                        model.name(),
                        ModelDigest.of(metadata, model.keyValues(), model.tensors()),
                        model.architecture(),
                        model.blockCount(),
                        model.width(),
                        model.vocabulary(),
                        model.contextLength(),
                        model.quantization(),
                        model.granularity(),
                        model.ggufVersion(),
                        metadata,
                        model.keyValues(),
                        model.tensors(),
                        model.fileBytes());
        ManifestValidator.validate(manifest);
        return manifest;
    }

    private Metadata metadata() {
        Metadata retained = GgufManifest.filterMetadata(model.metadata());
        if (hasWeights && chatTemplate.isEmpty() && model.partBytes().size() == 1) {
            return retained;
        }
        MetadataBuilder builder = new MetadataBuilder().copy(retained, _ -> true);
        if (!hasWeights) {
            builder.flag(ModelShape.NO_WEIGHTS_KEY, true);
        }
        if (!chatTemplate.isEmpty()) {
            builder.text(GgufManifest.CHAT_TEMPLATE_KEY, chatTemplate);
        }
        if (model.partBytes().size() > 1) {
            List<MetadataValue> bytes = new ArrayList<>();
            model.partBytes()
                    .forEach(partSize ->
                            bytes.add(new MetadataValue.IntValue(ValueType.U64, partSize)));
            builder.array(GgufManifest.PART_BYTES_KEY, ValueType.U64, bytes);
        }
        return builder.build();
    }

    /** Locates and hashes a model's key-value section. */
    public static KeyValueSection keyValues(GgufModel model) {
        MessageDigest digest = Sha256.newDigest();
        digest.update(model.metadata().encodedShared());
        return new KeyValueSection(
                model.metadataOffset(),
                model.metadata().encodedBytes(),
                Sha256.hex(digest),
                model.metadata().keys().size());
    }
}
