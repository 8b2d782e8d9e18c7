package coop.sahkar.worker.external;

import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.stage.Vocabulary;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/** The pool's models, as far as an engine's worker needs them. Calls block. */
public interface PoolModels {
    /** A model's tokenizer and chat template; {@code release} frees them. */
    record Tokenizer(Vocabulary vocabulary, ChatTemplate template, Runnable release) {}

    /** The ids of the models that generate text; those that hold their names come first. */
    List<String> ids() throws IOException, InterruptedException;

    GgufManifest manifest(String modelId) throws IOException, InterruptedException;

    /** Whether a file has exactly the published weights, which may take reading all of it. */
    boolean isPublishedFile(String modelId, Path file) throws IOException, InterruptedException;

    /** Downloads the tokenizer, unless the engine's file has the published one. */
    Tokenizer tokenizer(String modelId, Optional<Path> file)
            throws IOException, InterruptedException;
}
