package coop.sahkar.worker.gguf;

import java.io.IOException;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/** Makes the manifest of a model. */
public final class ManifestBuilder {
    private final GgufModel model;
    private final String name;
    private final String chatTemplate;

    /**
     * Describes a model; nothing is read yet.
     *
     * @param name what the model shall be called; {@link DefaultName} makes one
     * @param chatTemplate to be used instead of the one that the model brings; empty: that one
     */
    public ManifestBuilder(GgufModel model, String name, String chatTemplate) {
        this.model = model;
        this.name = name;
        this.chatTemplate = chatTemplate;
    }

    /**
     * Digests the file's tensors on {@code threads} threads and describes the model.
     *
     * @throws GgufException if the model cannot be served by the pool; the sentence says why
     */
    public static ModelManifest build(
            GgufFile file, String name, int threads, ProgressListener progress)
            throws IOException, InterruptedException {
        ManifestBuilder builder = new ManifestBuilder(file.model(), name, "");
        builder.check();
        return builder.build(TensorSummary.digests(file.scan(threads, progress)));
    }

    /**
     * Finds out what can be known before the tensors' data is read.
     *
     * @throws GgufException if the pool could not serve the model; the sentence says why
     */
    public void check() throws GgufException {
        String none = "0".repeat(ModelDigest.HEX_DIGITS);
        build(Collections.nCopies(model.tensors().size(), none));
    }

    /**
     * Makes the manifest.
     *
     * @param digests SHA-256 of each tensor's data in hex, in the model's order
     * @throws GgufException if the model cannot be served by the pool; the sentence says why
     */
    public ModelManifest build(List<String> digests) throws GgufException {
        ModelShape shape = ModelShape.of(model.metadata(), model.what());
        List<TensorEntry> tensors = new ArrayList<>();
        for (int i = 0; i < digests.size(); i++) {
            GgufTensor one = model.tensors().get(i);
            tensors.add(
                    new TensorEntry(
                            one.name(),
                            one.type(),
                            one.shape(),
                            one.offset(),
                            one.bytes(),
                            digests.get(i)));
        }
        Metadata metadata = metadata();
        KeyValueSection keyValues = keyValues();
        ModelManifest manifest =
                new ModelManifest(
                        name,
                        ModelDigest.of(metadata, keyValues, tensors),
                        shape.id(),
                        shape.blockCount(),
                        shape.width(),
                        ManifestValidator.vocabulary(tensors),
                        shape.contextLength(),
                        Quantization.label(metadata, tensors),
                        shape.grain(),
                        model.version(),
                        metadata,
                        keyValues,
                        tensors,
                        model.fileBytes());
        ManifestValidator.require(manifest);
        ManifestValidator.requireKeyValues(manifest, model.metadata());
        return manifest;
    }

    private Metadata metadata() {
        Metadata kept = ModelManifest.kept(model.metadata());
        if (chatTemplate.isEmpty() && model.partBytes().size() == 1) {
            return kept;
        }
        MetadataBuilder builder = new MetadataBuilder().copy(kept, _ -> true);
        if (!chatTemplate.isEmpty()) {
            builder.text(ModelManifest.CHAT_TEMPLATE_KEY, chatTemplate);
        }
        if (model.partBytes().size() > 1) {
            List<MetadataValue> bytes = new ArrayList<>();
            model.partBytes()
                    .forEach(one -> bytes.add(new MetadataValue.IntValue(ValueType.U64, one)));
            builder.sequence(ModelManifest.PART_BYTES_KEY, ValueType.U64, bytes);
        }
        return builder.build();
    }

    private KeyValueSection keyValues() {
        MessageDigest digest = ModelDigest.sha256();
        digest.update(model.metadata().encodedShared());
        return new KeyValueSection(
                model.metadataOffset(),
                model.metadata().encodedBytes(),
                ModelDigest.hex(digest),
                model.metadata().keys().size());
    }
}
