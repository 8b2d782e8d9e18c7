package coop.sahkar.worker.external;

import coop.sahkar.base.ModelNames;
import coop.sahkar.model.manifest.DefaultName;
import coop.sahkar.worker.external.api.EngineModel;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Finds the pool's model that an engine's model can serve. Owned by one thread. */
final class ModelMatcher {
    /**
     * The result for one of the engine's models.
     *
     * @param modelId empty if there is none
     * @param problem why there is none, with a remedy
     */
    record Match(String modelId, boolean ownWeights, String problem) {}

    private record Pair(EngineModel model, String modelId) {}

    private final PoolModels pool;
    private final Map<String, String> chosen;
    private final Map<String, ModelIdentity> published = new HashMap<>();
    private final Map<EngineModel, ModelIdentity> listed = new HashMap<>();
    private final Map<Pair, Boolean> comparedFiles = new HashMap<>();

    /**
     * Creates a matcher.
     *
     * @param chosen the donor's choice: by the engine's name for a model, the pool's
     */
    ModelMatcher(PoolModels pool, Map<String, String> chosen) {
        this.pool = pool;
        this.chosen = chosen;
    }

    /** Forgets the models that are no longer listed. */
    void retain(List<EngineModel> models, List<String> ids) {
        published.keySet().retainAll(ids);
        listed.keySet().retainAll(models);
        comparedFiles
                .keySet()
                .removeIf(pair -> !models.contains(pair.model) || !ids.contains(pair.modelId));
    }

    /** Prefers the model whose file the engine has. */
    Match match(EngineModel model, List<String> ids) throws IOException, InterruptedException {
        ModelIdentity own = listed.computeIfAbsent(model, ModelIdentity::of);
        Optional<String> choice =
                Optional.ofNullable(chosen.get(model.name()))
                        .or(() ->
                                Optional.ofNullable(
                                        chosen.get(ModelNames.stripLatestTag(model.name()))));
        String copyOf = "";
        for (String id : ids) {
            if (choice.filter(name -> !name.equalsIgnoreCase(ModelNames.of(id)) && !name.equals(id))
                            .isPresent()
                    || !own.hasShapeOf(identity(id))) {
                continue;
            }
            if (isPublishedFile(model, id)) {
                return new Match(id, false, "");
            }
            boolean named =
                    choice.isPresent()
                            || model.name().equalsIgnoreCase(ModelNames.of(id))
                            || own.hasNameOf(identity(id));
            copyOf = copyOf.isEmpty() && named ? id : copyOf;
        }
        return new Match(copyOf, true, copyOf.isEmpty() ? remedy(model, choice) : "");
    }

    private ModelIdentity identity(String id) throws IOException, InterruptedException {
        ModelIdentity identity = published.get(id);
        if (identity == null) {
            identity = ModelIdentity.of(pool.manifest(id));
            published.put(id, identity);
        }
        return identity;
    }

    private boolean isPublishedFile(EngineModel model, String id)
            throws IOException, InterruptedException {
        Pair pair = new Pair(model, id);
        Optional<Path> file = model.file();
        if (file.isPresent() && !comparedFiles.containsKey(pair)) {
            comparedFiles.put(pair, pool.isPublishedFile(id, file.get()));
        }
        return comparedFiles.getOrDefault(pair, false);
    }

    private static String remedy(EngineModel model, Optional<String> choice) {
        if (choice.isPresent()) {
            return "The pool has no model %s with as many layers; 'sahkar models' lists its models."
                    .formatted(choice.get());
        }
        // Ollama's blobs have no names. For a name that it cannot find, publish suggests files.
        String source =
                model.origin().isEmpty() || model.origin().startsWith("sha256-")
                        ? model.name()
                        : model.file().map(Path::toString).orElse(model.origin());
        return ("The pool lacks this model. An operator adds it with \"sahkar publish %s --no-weights --name %s\", or with any other GGUF file of it. "
                        + "If the pool has it under another name, add --engine-model %s to this worker.")
                .formatted(
                        quote(source),
                        DefaultName.sanitize(ModelIdentity.baseName(model.name())),
                        quote(model.name() + "=NAME"));
    }

    private static String quote(String word) {
        return word.matches("[\\w./:=@+-]+") ? word : "'" + word.replace("'", "'\\''") + "'";
    }
}
