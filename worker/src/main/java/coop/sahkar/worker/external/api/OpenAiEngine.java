package coop.sahkar.worker.external.api;

import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.worker.external.api.EngineException.Kind;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Any other server with OpenAI's {@code /v1/completions}. Many ignore {@code logit_bias} and {@code
 * logprobs} without an error, so neither counts as supported.
 */
record OpenAiEngine(EngineHttp http, Variant variant) implements ExternalEngine {
    static final String MODELS = "/v1/models";
    static final String COMPLETIONS = "/v1/completions";

    /** For a server that reports none: the smallest default among the common servers. */
    private static final int ASSUMED_CONTEXT_LENGTH = 2048;

    private static final int ASSUMED_SLOTS = 4;
    private static final String LM_STUDIO_MODELS = "/api/v0/models";
    private static final String TGI_INFO = "/info";
    private static final List<String> CONTEXT_FIELDS =
            List.of(
                    "loaded_context_length",
                    "max_total_tokens",
                    "max_model_len",
                    "context_length",
                    "context_window");

    /** The servers that differ from the standard. */
    enum Variant {
        STANDARD,
        LM_STUDIO,
        TGI
    }

    static OpenAiEngine detect(EngineHttp http) throws EngineException, InterruptedException {
        if (http.find(LM_STUDIO_MODELS).path("data").isArray()) {
            return new OpenAiEngine(http, Variant.LM_STUDIO);
        }
        boolean tgi = http.find(TGI_INFO).has("max_total_tokens");
        return new OpenAiEngine(http, tgi ? Variant.TGI : Variant.STANDARD);
    }

    static List<JsonNode> listModels(EngineHttp http) throws EngineException, InterruptedException {
        return entries(http, http.get(MODELS));
    }

    static List<JsonNode> entries(EngineHttp http, JsonNode listing) throws EngineException {
        if (!listing.path("data").isArray()) {
            throw http.malformed("no list of models");
        }
        return listing.path("data")
                .valueStream()
                .filter(entry -> entry.path("id").isString())
                .toList();
    }

    static JsonNode entry(EngineHttp http, List<JsonNode> entries, EngineModel model)
            throws EngineException {
        return entries.stream()
                .filter(entry -> entry.path("id").asString("").equals(model.name()))
                .findFirst()
                .orElseThrow(() -> http.error(Kind.UNAVAILABLE, "no longer has " + model.name()));
    }

    /** Returns the context length in a model's description; 0 if it has none. */
    static int contextLength(JsonNode entry) {
        return CONTEXT_FIELDS.stream()
                .mapToInt(field -> entry.path(field).asInt(0))
                .filter(length -> length > 0)
                .findFirst()
                .orElse(0);
    }

    /** Adds the standard fields, except for the prompt. */
    static ObjectNode encode(EngineModel model, CompletionRequest request, ObjectNode body) {
        body.putObject("stream_options").put("include_usage", true);
        return body.put("model", model.name()).put("max_tokens", request.maxTokens());
    }

    @Override
    public String product() {
        return "OpenAI-compatible server";
    }

    private List<JsonNode> listing() throws EngineException, InterruptedException {
        return entries(http, http.get(variant == Variant.LM_STUDIO ? LM_STUDIO_MODELS : MODELS));
    }

    @Override
    public List<EngineModel> models() throws EngineException, InterruptedException {
        return listing().stream()
                .filter(entry -> !entry.path("type").asString("").startsWith("embedding"))
                .map(entry ->
                        new EngineModel(
                                entry.path("id").asString(""),
                                entry.path("quantization").asString("")
                                        + " "
                                        + contextLength(entry),
                                entry.path("root").asString(""),
                                Optional.empty(),
                                Map.of()))
                .toList();
    }

    @Override
    public Completer open(EngineModel model) throws EngineException, InterruptedException {
        JsonNode entry = entry(http, listing(), model);
        JsonNode limits = variant == Variant.TGI ? http.get(TGI_INFO) : entry;
        int contextLength = contextLength(limits);
        Set<Parameter> parameters =
                EnumSet.of(Parameter.TEMPERATURE, Parameter.TOP_P, Parameter.FREQUENCY_PENALTY);
        if (variant != Variant.TGI) {
            parameters.add(Parameter.PRESENCE_PENALTY);
        }
        if (variant == Variant.LM_STUDIO) { // whose defaults for these are not neutral
            parameters.addAll(
                    List.of(Parameter.TOP_K, Parameter.MIN_P, Parameter.REPETITION_PENALTY));
        }
        return new HttpCompleter(
                http,
                COMPLETIONS,
                contextLength > 0 ? contextLength : ASSUMED_CONTEXT_LENGTH,
                ASSUMED_SLOTS,
                false,
                new SamplingSupport(parameters, Parameter::llamaName, Set.of()),
                (request, body) -> {
                    if (variant == Variant.TGI && body.path("top_p").asDouble(1) == 1) {
                        body.remove("top_p"); // TGI accepts only values below 1
                    }
                    return encode(model, request, body).put("prompt", request.text());
                },
                request -> new OpenAiDecoder(http, request));
    }

    @Override
    public void close() {
        http.close();
    }
}
