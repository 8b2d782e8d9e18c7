package coop.sahkar.model.folder;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * Reads Ollama's model store. {@code manifests/HOST/NAMESPACE/MODEL/TAG} is a JSON file that lists
 * a model's layers, and {@code blobs/sha256-DIGEST} holds each layer. One layer is the GGUF file.
 */
public final class OllamaStore {
    private static final String MANIFESTS = "manifests";
    private static final String BLOBS = "blobs";
    private static final String LATEST = "latest";
    private static final String LAYER_TYPE = "application/vnd.ollama.image.";
    private static final int MANIFEST_DEPTH = 4;
    private static final int MAX_MANIFEST_BYTES = 1 << 20;
    private static final int MAX_MANIFESTS = 10_000;

    /** Where Ollama's Linux service keeps its models. */
    private static final Path SERVICE_STORE = Path.of("/usr/share/ollama/.ollama/models");

    private static final Pattern DIGEST = Pattern.compile("sha256:[0-9a-f]{64}");
    private static final Pattern MODEL_NAME =
            Pattern.compile("(\\w[\\w.-]*/)?(\\w[\\w.-]*)(?::(\\w[\\w.-]*))?");
    private static final JsonMapper JSON = JsonMapper.builder().build();

    private OllamaStore() {}

    /** Finds the manifest of a model that Ollama has pulled, by a name such as {@code qwen3:8b}. */
    public static Optional<Path> find(String name, Map<String, String> environment) {
        Matcher parts = MODEL_NAME.matcher(name);
        if (!parts.matches()) {
            return Optional.empty();
        }
        String manifest =
                "%s/registry.ollama.ai/%s%s/%s"
                        .formatted(
                                MANIFESTS,
                                parts.group(1) == null ? "library/" : parts.group(1),
                                parts.group(2),
                                parts.group(3) == null ? LATEST : parts.group(3));
        List<Path> stores = new ArrayList<>();
        String configured = environment.getOrDefault("OLLAMA_MODELS", "");
        if (!configured.isEmpty()) {
            stores.add(Path.of(configured));
        } else if (environment.containsKey("HOME")) {
            stores.add(Path.of(environment.getOrDefault("HOME", ""), ".ollama", "models"));
            stores.add(SERVICE_STORE);
        }
        return stores.stream()
                .map(store -> store.resolve(manifest))
                .filter(Files::isReadable)
                .findFirst();
    }

    /**
     * Returns the GGUF file that a manifest refers to, or the path itself if it is not a manifest.
     *
     * @throws IOException if the blob is missing, or is only the base of a fine-tuned model
     */
    public static Path weights(Path path) throws IOException {
        Optional<Path> blob = layer(path, "model");
        if (blob.isEmpty()) {
            return path;
        }
        if (layer(path, "adapter").isPresent()) {
            throw new IOException(
                    "%s has a LoRA adapter, and adapters are not served; publish a model that it was merged into"
                            .formatted(path));
        }
        if (!Files.isReadable(blob.get())) {
            throw new IOException(
                    "%s refers to %s, which cannot be read; check its permissions, or run 'ollama pull' again"
                            .formatted(path, blob.get()));
        }
        return blob.get();
    }

    /** Returns the projector's blob of a model's manifest or blob; empty if it has none. */
    public static Optional<Path> projector(Path path) {
        return layer(path, "projector")
                .or(() ->
                        manifestOfBlob(path.toAbsolutePath().normalize())
                                .flatMap(manifest -> layer(manifest, "projector")));
    }

    /** The model name of a manifest or a blob, such as {@code qwen3:8b}; empty for other files. */
    public static Optional<String> nameOf(Path path) {
        Path file = path.toAbsolutePath().normalize();
        Optional<Path> manifest =
                layer(file, "model").map(_ -> file).or(() -> manifestOfBlob(file));
        return manifest.map(found -> {
            String tag = segment(found, 0);
            String model = segment(found, 1).replaceFirst("(?i)-gguf$", "");
            return tag.equals(LATEST) ? model : model + ":" + tag;
        });
    }

    /** The manifests folder that belongs to a blobs folder; empty for any other folder. */
    static Optional<Path> manifestsOf(Path folder) {
        Path absolute = folder.toAbsolutePath().normalize();
        return Optional.of(absolute.resolveSibling(MANIFESTS))
                .filter(manifests -> absolute.endsWith(BLOBS) && Files.isDirectory(manifests));
    }

    private static Optional<Path> manifestOfBlob(Path blob) {
        Optional<Path> manifests = manifestsOf(blob.resolveSibling(""));
        if (manifests.isEmpty()) {
            return Optional.empty();
        }
        try (Stream<Path> files = Files.walk(manifests.get(), MANIFEST_DEPTH)) {
            return files.limit(MAX_MANIFESTS)
                    .filter(file -> layer(file, "model").equals(Optional.of(blob)))
                    .min(Comparator.naturalOrder());
        } catch (IOException | UncheckedIOException e) {
            return Optional.empty(); // The model is then named after its header.
        }
    }

    /**
     * Returns the blob of a manifest's layer; empty if the file is not a manifest or has no such
     * layer.
     */
    static Optional<Path> layer(Path path, String type) {
        Path file = path.toAbsolutePath().normalize();
        if (!segment(file, MANIFEST_DEPTH).equals(MANIFESTS) || !Files.isRegularFile(file)) {
            return Optional.empty();
        }
        try {
            if (Files.size(file) > MAX_MANIFEST_BYTES) {
                return Optional.empty();
            }
            Path blobs = file.resolve("../".repeat(MANIFEST_DEPTH + 1) + BLOBS).normalize();
            for (JsonNode layer : JSON.readTree(Files.readAllBytes(file)).path("layers")) {
                String digest = layer.path("digest").asString("");
                if (layer.path("mediaType").asString("").equals(LAYER_TYPE + type)
                        && DIGEST.matcher(digest).matches()) {
                    return Optional.of(blobs.resolve(digest.replace(':', '-')));
                }
            }
            return Optional.empty();
        } catch (IOException | JacksonException e) {
            return Optional.empty();
        }
    }

    /** Returns the name of the path's ancestor that many levels up; empty if there is none. */
    private static String segment(Path path, int levelsUp) {
        int index = path.getNameCount() - 1 - levelsUp;
        return index < 0 ? "" : path.getName(index).toString();
    }
}
