package coop.sahkar.worker.external.api;

import coop.sahkar.proto.SamplerType;
import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.worker.external.api.Completer.Chunk;
import coop.sahkar.worker.external.api.Completer.End;
import coop.sahkar.worker.external.api.Completer.Logprob;
import coop.sahkar.worker.external.api.EngineException.Kind;
import coop.sahkar.worker.external.api.SamplingSupport.Feature;
import coop.sahkar.worker.stage.Sampling;
import java.util.Collections;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Ollama, through its own API, since its {@code /v1/completions} applies the chat template. No
 * request sets {@code num_ctx} or {@code keep_alive}, which would reload or unload the donor's
 * model.
 */
final class OllamaEngine implements ExternalEngine {
    /** Ollama does not report {@code OLLAMA_NUM_PARALLEL}, and queues the excess requests. */
    private static final int ASSUMED_SLOTS = 4;

    private static final String GENERATE = "/api/generate";
    private static final int PROBE_TOKENS = 4;
    private static final float PROBE_PENALTY = -100;
    private static final Pattern FROM = Pattern.compile("(?m)^FROM (.+)$");
    private static final Pattern ADAPTER = Pattern.compile("(?m)^ADAPTER ");

    private final EngineHttp http;

    /** The last listing, by name and digest; empty for a model that cannot be lent. */
    private final Map<String, Optional<EngineModel>> described = new ConcurrentHashMap<>();

    OllamaEngine(EngineHttp http) {
        this.http = http;
    }

    @Override
    public String product() {
        return "Ollama";
    }

    @Override
    public List<EngineModel> models() throws EngineException, InterruptedException {
        JsonNode tags = http.get("/api/tags");
        if (!tags.has("models")) {
            throw http.malformed("no list of models");
        }
        Map<String, Optional<EngineModel>> listed = new TreeMap<>();
        for (JsonNode tag : tags.path("models")) {
            if (isRemote(tag)) {
                continue;
            }
            String name = tag.path("name").asString("");
            String digest = tag.path("digest").asString("");
            String key = name + " " + digest;
            Optional<EngineModel> cached = described.get(key);
            try {
                listed.put(key, cached != null ? cached : describe(name, digest));
            } catch (EngineException _) {
                // One damaged or just deleted model must not hide the others.
            }
        }
        described.keySet().retainAll(listed.keySet());
        described.putAll(listed);
        return listed.values().stream().flatMap(Optional::stream).toList();
    }

    /** Ollama forwards the prompts for such a model to another host. */
    private static boolean isRemote(JsonNode model) {
        return !model.path("remote_host").asString("").isEmpty()
                || !model.path("remote_model").asString("").isEmpty();
    }

    private JsonNode show(String name) throws EngineException, InterruptedException {
        return http.post("/api/show", EngineHttp.JSON.createObjectNode().put("model", name));
    }

    private Optional<EngineModel> describe(String name, String digest)
            throws EngineException, InterruptedException {
        JsonNode show = show(name);
        if (isRemote(show)
                || show.path("capabilities")
                        .valueStream()
                        .noneMatch(capability -> capability.asString("").equals("completion"))) {
            return Optional.empty();
        }
        Map<String, String> metadata = new TreeMap<>();
        for (Map.Entry<String, JsonNode> entry : show.path("model_info").properties()) {
            if (entry.getValue().isValueNode() && !entry.getValue().isNull()) {
                metadata.put(entry.getKey(), entry.getValue().asString(""));
            }
        }
        String modelfile = show.path("modelfile").asString("");
        Matcher from = FROM.matcher(modelfile);
        // With an adapter, the file alone does not identify the weights.
        String path = from.find() && !ADAPTER.matcher(modelfile).find() ? from.group(1) : "";
        return Optional.of(
                new EngineModel(
                        name,
                        digest,
                        EngineHttp.fileName(path),
                        http.localFile(path),
                        Collections.unmodifiableMap(metadata)));
    }

    @Override
    public Completer open(EngineModel model) throws EngineException, InterruptedException {
        // Only some of Ollama's runners apply penalties. The others ignore them without an error.
        JsonNode plain = probe(model, 0);
        JsonNode penalized = probe(model, PROBE_PENALTY);
        Set<Parameter> parameters =
                EnumSet.of(
                        Parameter.TEMPERATURE, Parameter.TOP_K, Parameter.TOP_P, Parameter.MIN_P);
        if (!plain.path("response").equals(penalized.path("response"))) {
            parameters.add(Parameter.PENALTY_WINDOW);
            parameters.addAll(SamplerType.PENALTIES.switches());
        }
        Set<Feature> features = EnumSet.of(Feature.SCHEMA, Feature.CONTROL_TOKENS);
        if (plain.has("logprobs")) {
            features.add(Feature.LOGPROBS);
        }
        boolean setsTypicalP =
                show(model.name()).path("parameters").asString("").contains("typical_p");
        return new HttpCompleter(
                http,
                GENERATE,
                contextLength(model),
                ASSUMED_SLOTS,
                false,
                new SamplingSupport(parameters, Parameter::llamaName, features),
                (request, options) ->
                        encode(
                                model,
                                request,
                                setsTypicalP ? options.put("typical_p", 1) : options),
                request -> (event, output) -> decode(event, request.sampling().logprobs(), output));
    }

    /** Generates a few greedy tokens, which a negative penalty turns into repetitions. */
    private JsonNode probe(EngineModel model, float penalty)
            throws EngineException, InterruptedException {
        ObjectNode options =
                EngineHttp.JSON
                        .createObjectNode()
                        .put("temperature", 0)
                        .put("repeat_penalty", 1)
                        .put("repeat_last_n", 4 * PROBE_TOKENS)
                        .put("presence_penalty", penalty)
                        .put("frequency_penalty", penalty);
        ObjectNode body = rawRequest(model, "a b c d e", PROBE_TOKENS, options);
        body.put("stream", false).put("logprobs", true);
        return http.call(GENERATE, body, EngineHttp.LOAD_TIMEOUT);
    }

    private int contextLength(EngineModel model) throws EngineException, InterruptedException {
        // Models with the same file share a runner, which is listed under the first one's name.
        for (JsonNode loaded : http.get("/api/ps").path("models")) {
            String name = loaded.path("name").asString("");
            String digest = loaded.path("digest").asString("");
            if (digest.equals(model.revision()) || sharesFile(model, name + " " + digest)) {
                int length = loaded.path("context_length").asInt(0);
                if (length <= 0) {
                    throw http.malformed("no context length; update Ollama");
                }
                return length;
            }
        }
        throw http.error(Kind.BUSY, "has unloaded " + model.name() + " right after loading it");
    }

    private boolean sharesFile(EngineModel model, String key) {
        return !model.origin().isEmpty()
                && described
                        .getOrDefault(key, Optional.empty())
                        .filter(other -> other.origin().equals(model.origin()))
                        .isPresent();
    }

    private static ObjectNode rawRequest(
            EngineModel model, String prompt, int maxTokens, ObjectNode options) {
        options.put("num_predict", maxTokens).putArray("stop");
        return EngineHttp.JSON
                .createObjectNode()
                .put("model", model.name())
                .put("prompt", prompt)
                .put("raw", true)
                .put("think", false) // or Ollama moves the reasoning out of the text
                .put("truncate", false)
                .put("shift", false)
                .set("options", options);
    }

    private static ObjectNode encode(
            EngineModel model, CompletionRequest request, ObjectNode options) {
        Sampling sampling = request.sampling();
        for (Parameter penalty : SamplerType.PENALTIES.switches()) {
            if (!options.has(penalty.llamaName())) {
                options.put(penalty.llamaName(), penalty.defaultValue());
            }
        }
        ObjectNode body = rawRequest(model, request.text(), request.maxTokens(), options);
        if (sampling.logprobs() > 0) {
            body.put("logprobs", true).put("top_logprobs", sampling.logprobs() - 1);
        }
        if (!sampling.grammar().isEmpty()) {
            body.set("format", EngineHttp.JSON.readTree(request.schema()));
        }
        return body;
    }

    private Optional<End> decode(JsonNode event, int logprobs, Queue<Chunk> output)
            throws EngineException {
        EventFields fields = new EventFields(http);
        byte[] text = fields.text(event.path("response"));
        if (text.length > 0) {
            output.add(
                    new Chunk(
                            new int[0],
                            text,
                            logprobs == 0
                                    ? List.of()
                                    : merge(fields, event.path("logprobs"), text, logprobs)));
        }
        if (!event.path("done").asBoolean(false)) {
            return Optional.empty();
        }
        String reason = event.path("done_reason").asString("");
        if (!reason.equals("stop") && !reason.equals("length")) {
            throw http.error(Kind.UNAVAILABLE, "has aborted a response; see its log");
        }
        return Optional.of(
                new End(
                        reason.equals("length"),
                        event.path("prompt_eval_count").asInt(-1),
                        -1,
                        event.path("eval_count").asInt(-1)));
    }

    /** Sums the logprobs of a character's tokens, whose own bytes Ollama replaces with U+FFFD. */
    private static List<Logprob> merge(EventFields fields, JsonNode entries, byte[] text, int count)
            throws EngineException {
        List<Logprob> logprobs = fields.logprobs(entries.path(0), count);
        float sum = 0;
        for (JsonNode entry : entries) {
            sum += fields.logprob(entry.path("logprob"));
        }
        logprobs.set(0, new Logprob(-1, text, sum));
        return logprobs;
    }

    @Override
    public void close() {
        http.close();
    }
}
