package coop.sahkar.model.manifest;

import coop.sahkar.model.architecture.Architecture;
import coop.sahkar.model.architecture.Hyperparameters;
import coop.sahkar.model.architecture.ModelShape;
import coop.sahkar.model.architecture.MtpBlock;
import coop.sahkar.model.architecture.SplitPoints;
import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.model.gguf.MetadataBuilder;
import coop.sahkar.model.gguf.TensorNames;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.Span;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Describes a published model without its weights and tokenizer: identity, metadata, and each
 * tensor's digest and location in the published file.
 *
 * <p>A manifest from another node must pass {@link ManifestValidator} before it is trusted.
 *
 * @param name display name: letters, digits, dot, hyphen and underscore
 * @param digest SHA-256 over the metadata, the full key-value section and every tensor, as 64
 *     lower-case hex digits
 * @param architecture the value of {@code general.architecture}
 * @param blockCount number of layers
 * @param width floats per hidden state
 * @param vocabulary vocabulary size in tokens
 * @param contextLength training context length in tokens
 * @param quantization display label, such as {@code Q4_K_M}
 * @param granularity spans start at a multiple of this many layers and contain at least this many;
 *     the layer count if the {@link #splitPoints} are irregular
 * @param ggufVersion version of the published file, 2 or 3
 * @param metadata the file's key-value pairs except those that {@link #isTokenizerKey} matches,
 *     plus the keys added at publication
 * @param keyValues location of the full key-value section
 * @param tensors in the published file's order
 * @param fileBytes size of the published file; a multi-part model counts as the concatenation of
 *     its parts
 */
public record GgufManifest(
        String name,
        String digest,
        String architecture,
        int blockCount,
        int width,
        int vocabulary,
        int contextLength,
        String quantization,
        int granularity,
        int ggufVersion,
        Metadata metadata,
        KeyValueSection keyValues,
        List<TensorEntry> tensors,
        long fileBytes) {
    /** Metadata key for the chat template that the publisher supplied. */
    static final String CHAT_TEMPLATE_KEY = "sahkar.published.chat_template";

    /** Metadata key for the file sizes of a multi-part model. */
    static final String PART_BYTES_KEY = "sahkar.published.part_bytes";

    private static final String PUBLISHER_KEY_PREFIX = "sahkar.published.";
    private static final int SHORT_DIGEST_LENGTH = 12;

    public GgufManifest {
        tensors = List.copyOf(tensors);
    }

    /** True for tokenizer keys, which manifests omit because they make up most of the bytes. */
    public static boolean isTokenizerKey(String key) {
        return key.startsWith("tokenizer.");
    }

    /** True if the key was added at publication and is not from the original file. */
    public static boolean isPublisherKey(String key) {
        return key.startsWith(PUBLISHER_KEY_PREFIX);
    }

    /** Returns the key-value pairs of a file that belong in a manifest. */
    static Metadata filterMetadata(Metadata all) {
        return new MetadataBuilder()
                .copy(all, key -> !isTokenizerKey(key) && !isPublisherKey(key))
                .build();
    }

    /** The publisher's override of the model's chat template; empty if there is none. */
    public String chatTemplate() {
        return metadata.text(CHAT_TEMPLATE_KEY).orElse("");
    }

    /**
     * False if only external engines serve the model. Its tensors are then listed without
     * checksums, and no source has them.
     */
    public boolean hasWeights() {
        return metadata.type(ModelShape.NO_WEIGHTS_KEY).isEmpty();
    }

    /** The projector with which the model reads images; empty if it was published without one. */
    public Optional<Projector> projector() {
        return Projector.read(metadata);
    }

    /** The separate file with the model's MTP block; empty if it was published without one. */
    public Optional<MtpFile> mtpFile() {
        return MtpFile.read(this);
    }

    /** The model's tensors, followed by those of its {@link #mtpFile}. */
    public List<TensorEntry> allTensors() {
        return Stream.concat(
                        tensors.stream(),
                        mtpFile().stream().flatMap(file -> file.tensors().stream()))
                .toList();
    }

    /** The size of the files that hold {@link #allTensors}; without weights, of the header. */
    public long tensorFileBytes() {
        if (!hasWeights()) {
            return keyValues.offset() + keyValues.bytes();
        }
        return fileBytes + mtpFile().map(MtpFile::bytes).orElse(0L);
    }

    /** Whether the shard of {@code span} is a head that can take the rows of an image. */
    public boolean takesImages(Span span) {
        return span.isHead()
                && projector()
                        .filter(found ->
                                span.length() >= found.profile(metadata, blockCount).headBlocks())
                        .isPresent();
    }

    /** The size of the published files, the MTP file and the projector together. */
    public long totalBytes() {
        return tensorFileBytes() + projector().map(Projector::bytes).orElse(0L);
    }

    /** The size of each published file, in order; most models have one file. */
    public List<Long> partBytes() {
        int count = (int) metadata.arrayLength(PART_BYTES_KEY);
        return count == 0
                ? List.of(fileBytes)
                : metadata.integers(PART_BYTES_KEY, count).orElse(List.of());
    }

    /** Whether the shard of {@code span} has a tokenizer, and so needs the key-value section. */
    public boolean needsTokenizer(Span span) {
        return span.isHead() || span.isTail(blockCount);
    }

    /** The unique model id, {@code name@digest}. */
    public String id() {
        return name + "@" + digest;
    }

    /** The id for display, with an abbreviated digest. */
    public String shortId() {
        return name + "@" + digest.substring(0, SHORT_DIGEST_LENGTH);
    }

    public Optional<TensorEntry> tensor(String tensorName) {
        return tensors.stream().filter(entry -> entry.name().equals(tensorName)).findFirst();
    }

    /** True if the embedding matrix is also the output matrix. */
    public boolean hasTiedEmbeddings() {
        return tensor(TensorNames.OUTPUT).isEmpty();
    }

    /**
     * The oldest supported llama.cpp release that loads the model, given its architecture and
     * tensor types.
     */
    public LlamaRelease minRelease() {
        LlamaRelease oldest = Architecture.of(architecture).oldestRelease(hasTiedEmbeddings());
        for (TensorEntry tensor : tensors) {
            LlamaRelease required = tensor.type().minRelease();
            oldest = required.atLeast(oldest) ? required : oldest;
        }
        return oldest;
    }

    /**
     * The layer boundaries at which the model may be split. The stored grain is binding: a model
     * that was published before its architecture became splittable still runs whole.
     */
    public Cuts splitPoints() {
        return Architecture.of(architecture).has(Architecture.Flag.IRREGULAR_SPLITS)
                ? SplitPoints.of(hyperparameters()).cuts()
                : new Cuts(blockCount, granularity);
    }

    /** The model's keys, as the rules of its architecture read them. */
    public Hyperparameters hyperparameters() {
        return new Hyperparameters(Architecture.of(architecture), metadata, blockCount);
    }

    /** The layer after the model's last one, which may be missing or unusable. */
    public MtpBlock mtpBlock() {
        return new MtpBlock(
                hyperparameters(), allTensors().stream().map(TensorEntry::name).toList());
    }
}
