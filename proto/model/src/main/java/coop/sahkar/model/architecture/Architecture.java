package coop.sahkar.model.architecture;

import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.proto.Capabilities;
import coop.sahkar.proto.LlamaRelease;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * What Sahkar knows about a value of {@code general.architecture}: one row of the {@link
 * ArchitectureTable}. Other code reads these values, and names no architecture.
 */
public final class Architecture {
    /** The most sessions in a shard with {@link Flag#SEPARATE_CACHES}. */
    public static final int MAX_SEPARATE_CACHES = 4;

    private final String id;
    private final Support support;
    private final LlamaRelease oldestRelease;
    private final String refusal;
    private final int grain;
    private final LayerKind layerKind;
    private final GraphTaps taps;
    private final SlidingWindows.Pattern windows;
    private final Optional<MtpLayout> mtp;
    private final Set<Flag> flags;
    private final Family family;

    /** How a pool serves an architecture. */
    public enum Support {
        /** Split by layer. A chain of its shards was verified against the whole model. */
        SPLIT,

        /**
         * On a single worker, because no chain of its shards was verified, or none can be right. It
         * has standard token input, so it needs no load test.
         */
        WHOLE,

        /** On a single worker, without a KV cache, to embed or rerank texts. */
        ENCODER,

        /**
         * It has no row. It runs whole on a worker whose llama.cpp knows it, after a load test
         * there. Its keys and tensors are left for llama.cpp to judge.
         */
        UNTESTED,

        /** It is known not to be a model that a pool could serve. */
        REFUSED
    }

    /** A way in which an architecture differs from llama. */
    public enum Flag {
        /**
         * Every file, and so every shard, must contain {@code output.weight}: llama.cpp does not
         * fall back to the token embedding.
         */
        OWN_OUTPUT,

        /**
         * Its split points need not be the multiples of a grain. Its manifests list them, and give
         * the layer count as their grain.
         */
        IRREGULAR_SPLITS,

        /**
         * Its sequences cannot share a unified KV cache. llama.cpp either never unifies it, or
         * silently replaces sparse attention with dense attention there.
         */
        SEPARATE_CACHES,

        /** llama.cpp can compute its last layer for rows that request no logits. */
        KEEPS_ALL_ROWS,

        /**
         * A hybrid whose sequences can be serialized in parts. Others may have a sliding window or
         * an indexer's cache too, and are one part, of which only the changed pages are written.
         */
        SAVED_IN_PARTS,

        /**
         * It adds a learned position embedding to the token embedding. llama.cpp aborts at the
         * first position that has none.
         */
        LEARNED_POSITIONS,

        /** Stages send the next layer's input, a weighted sum, after the residual streams. */
        SENDS_STREAM_SUM,

        /** llama.cpp follows its classifier with a softmax; see {@link CausalReranker}. */
        RERANKS,

        /** Its files accompany another model, and cannot run without it. */
        SIDECAR
    }

    Architecture(Row row) {
        this.id = row.id;
        this.support = row.support;
        this.oldestRelease = row.oldestRelease;
        this.refusal = row.refusal;
        this.grain = row.grain;
        this.layerKind = row.layerKind;
        this.taps = new GraphTaps(row.entry, row.layerOutput, row.layerOffset, row.exitsAtMtpInput);
        this.windows = row.windows;
        this.mtp = row.mtpMatrices.map(matrices -> new MtpLayout(layerKind, matrices, 1));
        this.flags = Set.copyOf(row.flags);
        this.family = row.family;
    }

    /** Returns the architecture with this name; an untested one if the table has no such row. */
    public static Architecture of(String id) {
        return ArchitectureTable.find(id).orElseGet(() -> new Architecture(Row.untested(id)));
    }

    /** Returns the architecture that a file's metadata names. */
    public static Architecture ofFile(Metadata metadata) {
        return of(metadata.text("general.architecture").orElse(""));
    }

    /** Returns the rows of the table, in its order. */
    public static List<Architecture> all() {
        return ArchitectureTable.rows();
    }

    /** Returns the value of {@code general.architecture}. */
    public String id() {
        return id;
    }

    public Support support() {
        return support;
    }

    /** True if its models can be split across workers, unless their keys rule that out. */
    public boolean isSplittable() {
        return support == Support.SPLIT;
    }

    /** See {@link Support#UNTESTED}. */
    public boolean isUntested() {
        return support == Support.UNTESTED;
    }

    /** Explains why it is refused, and what to use instead; empty if it is not. */
    public Optional<String> refusal() {
        return support == Support.REFUSED
                ? Optional.of(
                        "models with the architecture %s are not supported: %s"
                                .formatted(id, refusal))
                : Optional.empty();
    }

    /** Returns the oldest supported llama.cpp release with which a worker serves it. */
    public LlamaRelease oldestRelease() {
        return oldestRelease;
    }

    /** Returns the entries with which a worker that has this llama.cpp announces it, if any. */
    public List<String> announcements(Predicate<LlamaRelease> isAtLeast) {
        if (support == Support.REFUSED || !isAtLeast.test(oldestRelease)) {
            return List.of();
        }
        return isSplittable()
                ? Stream.of(id, Capabilities.splitEntry(id)).distinct().toList()
                : List.of(id);
    }

    /** Returns the same for a file, whose embedding may also be its output matrix. */
    public LlamaRelease oldestRelease(boolean tied) {
        return family.oldestRelease(oldestRelease, tied);
    }

    /** Returns the usual multiple of layers at which it is split; see {@link SplitPoints}. */
    public int grain() {
        return grain;
    }

    public boolean has(Flag flag) {
        return flags.contains(flag);
    }

    public GraphTaps taps() {
        return taps;
    }

    /** True if a worker may free the positions before its sliding window. */
    public boolean freesWindows() {
        return windows != SlidingWindows.Pattern.NONE;
    }

    /** True if a tail can draft with its multi-token prediction block. */
    public boolean supportsMtp() {
        return mtp.isPresent();
    }

    /** Returns the tensors that every layer needs: one from each list. */
    public List<List<String>> layerTensors() {
        return layerKind.tensors();
    }

    Family family() {
        return family;
    }

    LayerKind layerKind() {
        return layerKind;
    }

    SlidingWindows.Pattern windows() {
        return windows;
    }

    Optional<MtpLayout> mtp() {
        return mtp;
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Architecture architecture && id.equals(architecture.id);
    }

    @Override
    public int hashCode() {
        return id.hashCode();
    }

    @Override
    public String toString() {
        return id;
    }
}
