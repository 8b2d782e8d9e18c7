package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpResponse;
import coop.sahkar.coordinator.state.ModelNames;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.ModelStatus;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** The pool's models as Ollama's API tells of them. */
final class OllamaModels {
    /** The release of Ollama whose API this is; some clients look for a recent one. */
    private static final String VERSION = "0.12.0";

    /** When Ollama would forget a model that nobody asks; the pool serves it on. */
    private static final Duration SERVED_ON = Duration.ofHours(1);

    private OllamaModels() {}

    /** {@code GET /api/tags}. */
    static HttpResponse tags(GatewayPool pool) {
        ObjectNode json = Json.object();
        ArrayNode models = json.putArray("models");
        for (ModelStatus model : served(pool)) {
            models.add(described(model).put("modified_at", modified(model)));
        }
        return Json.response(200, json);
    }

    /** {@code GET /api/ps}: the same models, since workers have in memory what they serve. */
    static HttpResponse loaded(GatewayPool pool) {
        ObjectNode json = Json.object();
        ArrayNode models = json.putArray("models");
        for (ModelStatus model : served(pool)) {
            ObjectNode one = described(model);
            one.put("expires_at", pool.time().now().plus(SERVED_ON).toString());
            one.put("size_vram", 0);
            one.put("context_length", model.getContextLength());
            models.add(one);
        }
        return Json.response(200, json);
    }

    private static List<ModelStatus> served(GatewayPool pool) {
        return pool.models().stream()
                .filter(model -> model.getReady() && !Sunset.over(model, pool.time().unixMillis()))
                .toList();
    }

    private static ObjectNode described(ModelStatus model) {
        ObjectNode one = Json.object();
        String name = ModelNames.tagged(model.getName());
        one.put("name", name);
        one.put("model", name);
        one.put("size", model.getFileBytes());
        one.put("digest", digest(model));
        one.set("details", details(model));
        return one;
    }

    /** What else Ollama's clients ask, such as to fetch a model. */
    static HttpResponse nothingHere() {
        return Json.response(
                404,
                Json.object()
                        .put(
                                "error",
                                "This pool does not do that. Its models are published by its"
                                        + " operators; GET /api/tags lists them."));
    }

    /** {@code GET /api/version}. */
    static HttpResponse version() {
        return Json.response(200, Json.object().put("version", VERSION));
    }

    /** {@code POST /api/show}. */
    static HttpResponse show(ModelStatus model) {
        ObjectNode json = Json.object();
        json.put("modelfile", "");
        json.put("parameters", "");
        json.put("template", "");
        json.set("details", details(model));
        ObjectNode info = json.putObject("model_info");
        info.put("general.architecture", model.getArchitecture());
        info.put(model.getArchitecture() + ".context_length", model.getContextLength());
        info.put(model.getArchitecture() + ".block_count", model.getBlockCount());
        json.putArray("capabilities").add("completion").add("tools");
        json.put("modified_at", modified(model));
        return Json.response(200, json);
    }

    /**
     * The model that is named, by id or name, also with the tag that Ollama's clients add.
     *
     * @throws InvalidRequestException if there is not exactly one
     */
    static ModelStatus find(ModelResolver finder, String wanted) {
        List<ModelStatus> found = finder.find(wanted);
        if (found.size() != 1) {
            throw new InvalidRequestException(
                    Problem.of(
                            Problem.Kind.MODEL_NOT_FOUND,
                            found.isEmpty()
                                    ? "No such model is published; GET /api/tags lists those that"
                                            + " are."
                                    : "Several models have this name; use the full id from GET"
                                            + " /v1/models."));
        }
        return found.getFirst();
    }

    private static ObjectNode details(ModelStatus model) {
        ObjectNode details = Json.object();
        details.put("parent_model", "");
        details.put("format", "gguf");
        details.put("family", model.getArchitecture());
        details.putArray("families").add(model.getArchitecture());
        details.put("parameter_size", "");
        details.put("quantization_level", model.getQuantization());
        return details;
    }

    private static String modified(ModelStatus model) {
        return Instant.ofEpochMilli(model.getPublishedAtMillis()).toString();
    }

    private static String digest(ModelStatus model) {
        return model.getModelId().substring(model.getModelId().indexOf('@') + 1);
    }
}
