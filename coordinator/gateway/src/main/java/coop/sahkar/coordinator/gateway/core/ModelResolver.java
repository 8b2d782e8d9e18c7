package coop.sahkar.coordinator.gateway.core;

import coop.sahkar.base.ModelNames;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.state.ModelTask;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.ModelState;
import coop.sahkar.proto.v1.ModelStatus;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.regex.Pattern;

/**
 * Resolves a requested model: by the forms of {@link ModelNames#match}, then by the policy's
 * aliases, then by this coordinator's alias patterns. Thread-safe.
 */
public final class ModelResolver {
    /** Hash digits in the short id of a model whose name is ambiguous. */
    private static final int SHORT_HASH_CHARS = 12;

    /** The maximum number of models listed in an error message. */
    private static final int MAX_LISTED_MODELS = 10;

    private final GatewayPool pool;
    private final Map<String, String> aliases;

    /**
     * Creates a resolver.
     *
     * @param aliases maps alias patterns to models; {@code *} is a wildcard
     */
    public ModelResolver(GatewayPool pool, Map<String, String> aliases) {
        this.pool = pool;
        this.aliases = aliases;
    }

    /** Returns the models that match a name: none, one, or several with the same name. */
    public List<ModelStatus> find(String name) {
        return findInPool(expandPattern(name));
    }

    /**
     * Returns the target of this coordinator's first matching pattern, unless the pool knows the
     * name.
     */
    private String expandPattern(String name) {
        return aliases.entrySet().stream()
                .filter(alias -> matches(alias.getKey(), name))
                .findFirst()
                .filter(_ -> findInPool(name).isEmpty())
                .map(Map.Entry::getValue)
                .orElse(name);
    }

    /**
     * Returns the model names that a requested name stands for; empty unless it is an alias of the
     * policy.
     */
    public List<String> aliasModels(String name) {
        if (pool.aliases().isEmpty()) {
            return List.of();
        }
        String alias = expandPattern(name);
        List<String> names = listedBy(alias);
        return names.isEmpty() || pool.modelsNamed(alias).isEmpty() ? names : List.of();
    }

    private List<String> listedBy(String alias) {
        return pool.aliases()
                .getOrDefault(ModelNames.stripLatestTag(alias).toLowerCase(Locale.ROOT), List.of());
    }

    /** Returns the published models with these names, in order, without the withdrawn ones. */
    public List<ModelStatus> published(List<String> names) {
        return names.stream()
                .flatMap(name -> pool.modelsNamed(name).stream())
                .filter(model -> !Sunset.isPast(model, pool.time().unixMillis()))
                .toList();
    }

    /**
     * Parses a request body. An alias of the policy with one model is replaced with that model, so
     * that the response names it; one with several is left to {@code AliasSelector}. If the body
     * names no model, it gets the alias {@code default} or the pool's only model, as clients of
     * single-model servers expect.
     *
     * @throws InvalidRequestException if no model is named and the pool does not have exactly one
     */
    public JsonFields parseWithDefaultModel(byte[] body) {
        JsonFields fields = RequestBody.parse(body);
        String requested = fields.text("model", "");
        String name = requested.isEmpty() ? ModelNames.DEFAULT_ALIAS : requested;
        Optional<ModelStatus> chosen =
                pool.aliases().isEmpty() || !pool.modelsNamed(name).isEmpty()
                        ? Optional.empty()
                        : choose(name);
        if (chosen.isPresent()) {
            fields.object()
                    .put("model", aliasModels(name).size() > 1 ? name : shortId(chosen.get()));
        } else if (requested.isEmpty()) {
            List<String> ids =
                    pool.models().stream()
                            .filter(model -> !Sunset.isPast(model, pool.time().unixMillis()))
                            .filter(model -> !model.getNameIsTaken())
                            .map(this::shortId)
                            .toList();
            if (ids.size() != 1) {
                throw new InvalidRequestException("model", missingModelMessage(ids));
            }
            fields.object().put("model", ids.getFirst());
        }
        return fields;
    }

    private static String missingModelMessage(List<String> ids) {
        if (ids.isEmpty()) {
            return "model is missing, and this pool has no model now.";
        }
        String suffix = ids.size() > MAX_LISTED_MODELS ? ", …; GET /v1/models lists all." : ".";
        return "model is missing; name one of: "
                + String.join(", ", ids.subList(0, Math.min(ids.size(), MAX_LISTED_MODELS)))
                + suffix;
    }

    private List<ModelStatus> findInPool(String name) {
        List<ModelStatus> found = pool.modelsNamed(name);
        return found.isEmpty() ? choose(name).stream().toList() : found;
    }

    /**
     * Returns an alias's first model that can run now; if none can, its first one, to say why. An
     * encoder is never substituted.
     */
    public Optional<ModelStatus> choose(String alias) {
        List<ModelStatus> listed = published(listedBy(alias));
        return listed.stream()
                .filter(model -> canRun(model) && !model.getEncoder())
                .findFirst()
                .filter(_ -> !listed.getFirst().getEncoder())
                .or(() -> listed.stream().findFirst());
    }

    /** True if a request for the model is served, at once or after a load. */
    public static boolean canRun(ModelStatus model) {
        return model.getReady()
                || model.getState() == ModelState.MODEL_STATE_ON_DEMAND
                || (model.getState() == ModelState.MODEL_STATE_LOADING && !model.getFirstLoad());
    }

    private static boolean matches(String pattern, String name) {
        StringBuilder regex = new StringBuilder();
        for (String part : pattern.split("\\*", -1)) {
            regex.append(regex.isEmpty() ? "" : ".*").append(Pattern.quote(part));
        }
        return Pattern.compile(regex.toString(), Pattern.CASE_INSENSITIVE).matcher(name).matches();
    }

    /**
     * Resolves an alias of several models for embeddings or rerank scores. These are comparable
     * only if one model computes them all, so the choice never depends on which models can run.
     *
     * @param suits whether a model with this task serves the request
     * @return the alias's first model that suits; any other name unchanged
     * @throws InvalidRequestException if an earlier model, which may have suited, is not published
     */
    public String resolveFixed(String name, Predicate<ModelTask> suits) {
        List<String> names = aliasModels(name);
        if (names.size() < 2) {
            return name;
        }
        for (String listed : names) {
            List<ModelStatus> found = published(List.of(listed));
            if (found.isEmpty()) {
                throw new InvalidRequestException(
                        Problem.of(
                                Problem.Kind.MODEL_NOT_FOUND,
                                "%s, which this alias lists, is not published, and another model's embeddings or scores would not match. Name a model, or ask the operator to change the alias."
                                        .formatted(listed)));
            }
            if (suits.test(pool.task(found.getFirst().getModelId()))) {
                return found.size() == 1 ? shortId(found.getFirst()) : listed;
            }
        }
        return names.getFirst();
    }

    /** True if the name matches exactly one model, and that is an encoder. */
    public boolean isEncoder(String name) {
        return resolveId(name).filter(id -> pool.task(id) != ModelTask.GENERATION).isPresent();
    }

    /** Returns the model's id if the name matches exactly one model. */
    public Optional<String> resolveId(String name) {
        if (name.indexOf('@') > 0 && pool.contextLength(name) > 0) {
            return Optional.of(name); // already an id
        }
        List<ModelStatus> found = find(name);
        return found.size() == 1 ? Optional.of(found.getFirst().getModelId()) : Optional.empty();
    }

    /**
     * Returns the name shown to callers: the model's name, or a short id if the name is ambiguous.
     */
    public String shortId(ModelStatus model) {
        String id = model.getModelId();
        int end = Math.min(id.length(), id.indexOf('@') + 1 + SHORT_HASH_CHARS);
        return !model.getNameIsTaken() && pool.modelsNamed(model.getName()).size() == 1
                ? model.getName()
                : id.substring(0, end);
    }

    /**
     * Replaces a request's model with its id, if it matches exactly one, and notes a name or alias.
     */
    public GenerateRequest resolve(GenerateRequest request) {
        return resolveId(request.getModel())
                .map(id ->
                        request.toBuilder()
                                .setModel(id)
                                .setByName(
                                        request.getByName()
                                                || !ModelNames.isId(request.getModel(), id))
                                .build())
                .orElse(request);
    }
}
