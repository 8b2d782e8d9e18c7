package coop.sahkar.worker.external.api;

import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.proto.SamplerType;
import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.worker.external.api.Completer.Chunk;
import coop.sahkar.worker.external.api.Completer.End;
import coop.sahkar.worker.external.api.SamplingSupport.Feature;
import coop.sahkar.worker.stage.Sampling;
import java.net.URLEncoder;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** llama.cpp's server, with one model or as a router for several. */
record LlamaServerEngine(EngineHttp http, boolean hasAdapter) implements ExternalEngine {
    private static final SamplingSupport SUPPORT =
            new SamplingSupport(
                    EnumSet.complementOf(EnumSet.of(Parameter.TOP_A)),
                    Parameter::llamaName,
                    EnumSet.complementOf(EnumSet.of(Feature.MIN_TOKENS)));

    /** The pool treats this bias, or a lower one, as a ban. */
    private static final float BAN = -100;

    /** llama-server rejects an empty list of DRY breakers. */
    private static final List<String> NO_BREAKERS = List.of("\0");

    /** Asks for adapters only once, since the server answers that between two batches. */
    static LlamaServerEngine detect(EngineHttp http) throws EngineException, InterruptedException {
        JsonNode adapters = http.find("/lora-adapters");
        return new LlamaServerEngine(http, adapters.isArray() && !adapters.isEmpty());
    }

    @Override
    public String product() {
        return "llama-server";
    }

    @Override
    public List<EngineModel> models() throws EngineException, InterruptedException {
        JsonNode props = http.get("/props");
        List<EngineModel> models = new ArrayList<>();
        for (JsonNode entry : OpenAiEngine.listModels(http)) {
            List<String> arguments =
                    entry.at("/status/args").valueStream().map(arg -> arg.asString("")).toList();
            if (arguments.contains("--embeddings") || arguments.contains("--reranking")) {
                continue;
            }
            // A router shows a model's properties only while it is loaded.
            boolean routed = entry.has("status");
            String path =
                    routed ? option(arguments, "--model") : props.path("model_path").asString("");
            String settings =
                    routed
                            ? option(arguments, "--ctx-size")
                            : contextLength(props) + " " + slots(props) + " " + entry.path("meta");
            // With an adapter, the file alone does not identify the weights.
            boolean adapted =
                    routed
                            ? arguments.stream().anyMatch(argument -> argument.startsWith("--lora"))
                            : hasAdapter;
            Optional<Path> file = http.localFile(path).filter(_ -> !adapted);
            long modified = file.map(found -> found.toFile().lastModified()).orElse(0L);
            models.add(
                    new EngineModel(
                            entry.path("id").asString(""),
                            path + " " + modified + " " + settings,
                            path.isEmpty()
                                    ? option(arguments, "--hf-repo")
                                    : EngineHttp.fileName(path),
                            file,
                            Map.of()));
        }
        return models;
    }

    private static String option(List<String> arguments, String name) {
        int value = arguments.indexOf(name) + 1;
        return value > 0 && value < arguments.size() ? arguments.get(value) : "";
    }

    private static int contextLength(JsonNode props) {
        return props.at("/default_generation_settings/n_ctx").asInt(0);
    }

    private static int slots(JsonNode props) {
        return Math.max(1, props.path("total_slots").asInt(1));
    }

    @Override
    public Completer open(EngineModel model) throws EngineException, InterruptedException {
        String query = "?model=" + URLEncoder.encode(model.name(), UTF_8);
        JsonNode props = http.call("/props" + query, null, EngineHttp.LOAD_TIMEOUT);
        int contextLength = contextLength(props);
        if (contextLength <= 0) {
            throw http.malformed("no context length");
        }
        return new HttpCompleter(
                http,
                "/completion",
                contextLength,
                slots(props),
                true,
                SUPPORT,
                (request, samplers) -> encode(request, samplers).put("model", model.name()),
                request -> new Decoder(request.sampling().logprobs(), contextLength));
    }

    private static ObjectNode encode(CompletionRequest request, ObjectNode body) {
        Sampling sampling = request.sampling();
        boolean ignoresEos = SamplingSupport.ignoresEos(request);
        body.putPOJO("prompt", request.tokens())
                .put("n_predict", request.maxTokens())
                .put("return_tokens", true)
                .put("cache_prompt", true)
                .put("mirostat", 0)
                .put("ignore_eos", ignoresEos)
                .put("grammar", sampling.grammar())
                .put("n_probs", sampling.logprobs())
                .putPOJO(
                        "dry_sequence_breakers",
                        sampling.dryBreakers().isEmpty() ? NO_BREAKERS : sampling.dryBreakers());
        if (sampling.dry().multiplier() == 0) {
            body.put("dry_penalty_last_n", 0);
        }
        ArrayNode order = body.putArray("samplers");
        List<SamplerType> active = SamplingSupport.activeSamplers(sampling);
        active.forEach(type -> order.add(type.wireName()));
        if (!active.contains(SamplerType.TEMPERATURE)) {
            order.add(SamplerType.TEMPERATURE.wireName());
        }
        ArrayNode biases = body.putArray("logit_bias");
        sampling.logitBias().forEach((token, bias) -> addBias(biases, token, bias));
        if (ignoresEos) {
            sampling.stop().tokens().forEach(token -> addBias(biases, token, BAN));
        }
        return body;
    }

    private static void addBias(ArrayNode biases, int token, float bias) {
        ArrayNode pair = biases.addArray().add(token);
        if (bias <= BAN) {
            pair.add(false);
        } else {
            pair.add(bias);
        }
    }

    @Override
    public void close() {
        http.close();
    }

    private final class Decoder implements EventStream.Decoder {
        private final EventFields fields = new EventFields(http);
        private final int logprobs;
        private final int contextLength;
        private int generated;

        Decoder(int logprobs, int contextLength) {
            this.logprobs = logprobs;
            this.contextLength = contextLength;
        }

        @Override
        public Optional<End> decode(JsonNode event, Queue<Chunk> output) throws EngineException {
            byte[] text = fields.text(event.path("content"));
            int total = event.path("tokens_predicted").asInt(-1);
            if (event.path("stop").asBoolean(false)) {
                return Optional.of(end(event, total));
            }
            int[] ids = fields.ids(event.path("tokens"));
            // For a character of several tokens, the server sends only the last id and logprob.
            boolean complete = total - generated == ids.length;
            generated = total;
            output.add(
                    new Chunk(
                            complete ? ids : new int[0],
                            text,
                            logprobs == 0
                                    ? List.of()
                                    : fields.logprobs(
                                            event.at("/completion_probabilities/0"), logprobs)));
            return Optional.empty();
        }

        private End end(JsonNode event, int total) throws EngineException {
            int prompt = event.path("tokens_evaluated").asInt(-1);
            // The flag is also set if the response has merely filled the context.
            if (event.path("truncated").asBoolean(false) && prompt + total != contextLength) {
                throw http.contextExceeded();
            }
            return new End(
                    !event.path("stop_type").asString("").equals("eos"),
                    prompt,
                    event.at("/timings/cache_n").asInt(-1),
                    total);
        }
    }
}
