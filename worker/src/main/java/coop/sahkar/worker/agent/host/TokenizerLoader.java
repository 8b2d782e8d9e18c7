package coop.sahkar.worker.agent.host;

import coop.sahkar.model.architecture.Architecture;
import coop.sahkar.model.gguf.GgufException;
import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.gguf.GgufLayout;
import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.model.gguf.MetadataBuilder;
import coop.sahkar.model.gguf.TensorSummary;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.manifest.ManifestBuilder;
import coop.sahkar.model.manifest.TensorEntry;
import coop.sahkar.model.store.ModelsClient;
import coop.sahkar.model.store.ShardStore;
import coop.sahkar.model.store.disk.StoredFile;
import coop.sahkar.model.store.piece.ManifestCodec;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.model.store.publish.LocalModel;
import coop.sahkar.proto.v1.Manifest;
import coop.sahkar.worker.llama.LlamaModel;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.prompt.ChatTemplates;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.Vocabulary;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * Loads the tokenizer and chat template of a published model without its weights. The key-value
 * section goes into the worker's store, which serves it to peers. Calls block; thread-safe.
 *
 * <p>The section comes through a coordinator ({@code Models.GetKeyValues}). A worker without an
 * assignment has no sources of its own: {@code Models.List} hides them, and the relay carries only
 * assigned downloads.
 */
public final class TokenizerLoader {
    private static final String ARCHITECTURE_KEY = "general.architecture";

    private final LlamaLibrary library;
    private final ShardStore store;
    private final Supplier<ModelsClient> coordinators;
    private final Path data;

    /** A tokenizer in native memory. Its key-value section is pinned on disk until it is closed. */
    public static final class Loaded implements AutoCloseable {
        private final LlamaModel model;
        private final Vocabulary vocabulary;
        private final ChatTemplate chatTemplate;
        private final StoredFile section;

        private Loaded(LlamaModel model, ChatTemplate chatTemplate, StoredFile section) {
            this.model = model;
            this.vocabulary = model.vocabulary();
            this.chatTemplate = chatTemplate;
            this.section = section;
        }

        /** After {@link #close}, calls that need llama.cpp throw {@link IllegalStateException}. */
        public Vocabulary vocabulary() {
            return vocabulary;
        }

        public ChatTemplate chatTemplate() {
            return chatTemplate;
        }

        /** Waits for running calls of the vocabulary. */
        @Override
        public void close() {
            while (!tryClose()) {
                Thread.onSpinWait();
            }
            section.close();
        }

        private boolean tryClose() {
            try {
                model.close();
                return true;
            } catch (IllegalStateException _) {
                return false;
            }
        }
    }

    /**
     * Creates a loader.
     *
     * @param coordinators supplies a client for the coordinators that the worker knows now
     * @param data the worker's data directory, for a temporary file
     */
    public TokenizerLoader(
            LlamaLibrary library,
            ShardStore store,
            Supplier<ModelsClient> coordinators,
            Path data) {
        this.library = library;
        this.store = store;
        this.coordinators = coordinators;
        this.data = data;
    }

    /**
     * Loads a tokenizer, downloading the key-value section unless it is on disk.
     *
     * @throws IOException if the manifest is invalid or no source has the section
     * @throws StageException if llama.cpp does not support the tokenizer
     */
    public Loaded load(Manifest manifest) throws IOException, StageException, InterruptedException {
        GgufManifest model = ManifestCodec.decode(manifest);
        try {
            return open(model, store.obtainKeyValues(model, coordinators.get()));
        } catch (StoreException e) {
            throw new IOException(String.valueOf(e.getMessage()), e);
        }
    }

    /** Loads a tokenizer from a local file; empty unless it has the published key-value section. */
    public Optional<Loaded> loadFrom(Manifest manifest, Path ggufFile)
            throws IOException, StageException, InterruptedException {
        GgufManifest model = ManifestCodec.decode(manifest);
        if (!hasSameHeader(model, ggufFile)) {
            return Optional.empty();
        }
        try (LocalModel local = LocalModel.open(ggufFile);
                var catalog = local.serve(model.id(), List.of(ShardStore.keyValues(model)))) {
            return Optional.of(open(model, store.copyKeyValues(model, catalog)));
        } catch (StoreException e) {
            throw new IOException(String.valueOf(e.getMessage()), e);
        }
    }

    /**
     * Returns whether a local file has exactly the published metadata and weights. Reads the whole
     * file if its header matches. False for an unreadable file, and for a model that was published
     * without weights.
     */
    public static boolean isPublishedFile(Manifest manifest, Path ggufFile)
            throws IOException, InterruptedException {
        GgufManifest model = ManifestCodec.decode(manifest);
        if (!model.hasWeights() || !hasSameHeader(model, ggufFile)) {
            return false;
        }
        try (GgufFile file = GgufFile.open(ggufFile)) {
            return describes(
                            model, file, model.tensors().stream().map(TensorEntry::sha256).toList())
                    && describes(model, file, TensorSummary.digests(file.scan(1, (_, _) -> {})));
        }
    }

    private static boolean describes(GgufManifest model, GgufFile file, List<String> digests) {
        if (file.tensors().size() != model.tensors().size()) {
            return false;
        }
        for (int i = 0; i < digests.size(); i++) {
            if (!TensorEntry.of(file.tensors().get(i), digests.get(i))
                    .equals(model.tensors().get(i))) {
                return false;
            }
        }
        return true;
    }

    private static boolean hasSameHeader(GgufManifest model, Path ggufFile) {
        try (GgufFile file = GgufFile.open(ggufFile)) {
            return ManifestBuilder.keyValues(file.model()).equals(model.keyValues());
        } catch (IOException _) {
            return false;
        }
    }

    /** Unpins the section on failure. */
    private Loaded open(GgufManifest model, StoredFile section) throws IOException, StageException {
        try {
            Metadata keyValues =
                    Metadata.map(section.path(), "the key-value section of " + model.shortId());
            if (keyValues.arrayLength("tokenizer.ggml.tokens") == 0) {
                throw new GgufException(model.shortId() + " has no tokenizer");
            }
            ChatTemplate template = ChatTemplates.of(keyValues, model.chatTemplate());
            return new Loaded(loadVocabulary(model, keyValues), template, section);
        } catch (IOException | StageException | RuntimeException e) {
            section.close();
            throw e;
        }
    }

    /**
     * llama.cpp refuses an architecture that it does not know, even for the tokenizer alone. Only
     * the tokenizers of a few encoders depend on the architecture.
     */
    private LlamaModel loadVocabulary(GgufManifest model, Metadata keyValues)
            throws IOException, StageException {
        MetadataBuilder keys =
                new MetadataBuilder()
                        .copy(
                                keyValues,
                                key ->
                                        GgufManifest.isTokenizerKey(key)
                                                || key.equals("general.name"));
        try {
            return loadVocabulary(keys.text(ARCHITECTURE_KEY, model.architecture()).build());
        } catch (StageException _) {
            return loadVocabulary(
                    keys.text(ARCHITECTURE_KEY, Architecture.all().getFirst().id()).build());
        }
    }

    private LlamaModel loadVocabulary(Metadata keys) throws IOException, StageException {
        Path file = Files.createTempFile(data, "tokenizer-", ".gguf");
        try {
            try (FileChannel channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
                for (ByteBuffer part : GgufLayout.of(keys, List.of()).header()) {
                    while (part.hasRemaining()) {
                        channel.write(part);
                    }
                }
            }
            return LlamaModel.loadVocabulary(library, file);
        } finally {
            Files.deleteIfExists(file);
        }
    }
}
