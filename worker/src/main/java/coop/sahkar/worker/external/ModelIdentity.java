package coop.sahkar.worker.external;

import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.gguf.GgufFileName;
import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.worker.external.api.EngineModel;
import java.io.IOException;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * What tells whether an engine's model is a copy of a published one, in any quantization. A
 * fine-tune has the shape and the tokenizer of its base, so a name must agree too.
 *
 * @param names in lower-case letters and digits, without a quantization
 * @param shape the layers and the width; empty if unknown
 */
record ModelIdentity(Set<String> names, String shape) {
    /** The parts of a name by GGUF's naming convention. */
    private static final List<String> NAME_KEYS =
            List.of(
                    "general.basename",
                    "general.size_label",
                    "general.finetune",
                    "general.version");

    /** A name without a number, such as "model" or "main", says nothing about the weights. */
    private static final String SPECIFIC_NAME = ".*[0-9].*";

    /**
     * A {@code general.name} without a size, such as "LLaMA v2", is often a converter's default.
     */
    private static final String SIZED_NAME = "(?is).*[0-9][bm]\\b.*";

    static ModelIdentity of(GgufManifest model) {
        return of(texts(model.metadata()), model.name());
    }

    /** Prefers the header of the engine's file to the little that most engines show of it. */
    static ModelIdentity of(EngineModel model) {
        if (model.file().isPresent()) {
            try (GgufFile file = GgufFile.open(model.file().get())) {
                return of(texts(file.metadata()), model.name(), model.origin());
            } catch (IOException _) {
                // The engine runs as another user, or in a container.
            }
        }
        return of(key -> model.metadata().getOrDefault(key, ""), model.name(), model.origin());
    }

    private static UnaryOperator<String> texts(Metadata metadata) {
        return key ->
                metadata.integer(key).isPresent()
                        ? Long.toString(metadata.integer(key).orElseThrow())
                        : metadata.text(key).orElse("");
    }

    private static ModelIdentity of(UnaryOperator<String> metadata, String... names) {
        String conventional =
                metadata.apply(NAME_KEYS.getFirst()).isEmpty()
                        ? ""
                        : NAME_KEYS.stream().map(metadata).collect(Collectors.joining("-"));
        String title = metadata.apply("general.name");
        String architecture = metadata.apply("general.architecture");
        String layers = metadata.apply(architecture + ".block_count");
        return new ModelIdentity(
                Stream.concat(
                                Stream.of(names),
                                Stream.of(conventional, title.matches(SIZED_NAME) ? title : ""))
                        .map(ModelIdentity::normalize)
                        .filter(name -> name.matches(SPECIFIC_NAME))
                        .collect(Collectors.toUnmodifiableSet()),
                layers.isEmpty()
                        ? ""
                        : layers + "x" + metadata.apply(architecture + ".embedding_length"));
    }

    /** Reduces a path, a repository or an Ollama tag to the model's name. */
    static String baseName(String name) {
        String plain = name.replaceFirst(":latest$", "").replace(':', '-').replace('\\', '/');
        return GgufFileName.baseName(GgufFileName.isGguf(plain) ? plain : plain + ".gguf")
                .replace("-gguf", "");
    }

    private static String normalize(String name) {
        return baseName(name).toLowerCase(Locale.ROOT).replaceAll("[^a-z0-9]", "");
    }

    /** False if the two are known to be different models. */
    boolean hasShapeOf(ModelIdentity other) {
        return shape.isEmpty() || other.shape.isEmpty() || shape.equals(other.shape);
    }

    boolean hasNameOf(ModelIdentity other) {
        return !Collections.disjoint(names, other.names);
    }
}
