package coop.sahkar.worker.external.api;

import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.worker.external.api.SamplingSupport.Feature;
import coop.sahkar.worker.stage.Sampling;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** vLLM, through its extensions of {@code /v1/completions}. */
record VllmEngine(EngineHttp http) implements ExternalEngine {
    /** vLLM does not report {@code max_num_seqs}, whose default is larger, and queues the rest. */
    private static final int ASSUMED_SLOTS = 64;

    /** The releases before 0.11, which ignore {@code structured_outputs}. */
    private static final Pattern GUIDED_DECODING = Pattern.compile("0\\.([2-9]|10)\\..*");

    private static final SamplingSupport SUPPORT =
            new SamplingSupport(
                    EnumSet.of(
                            Parameter.TEMPERATURE,
                            Parameter.TOP_K,
                            Parameter.TOP_P,
                            Parameter.MIN_P,
                            Parameter.REPETITION_PENALTY,
                            Parameter.FREQUENCY_PENALTY,
                            Parameter.PRESENCE_PENALTY),
                    Parameter::wireName,
                    EnumSet.complementOf(EnumSet.of(Feature.SAMPLER_ORDER)));

    @Override
    public String product() {
        return "vLLM";
    }

    @Override
    public List<EngineModel> models() throws EngineException, InterruptedException {
        // LoRA adapters are listed without a context length.
        return OpenAiEngine.listModels(http).stream()
                .filter(entry -> OpenAiEngine.contextLength(entry) > 0)
                .map(this::describe)
                .toList();
    }

    private EngineModel describe(JsonNode entry) {
        String root = entry.path("root").asString("");
        boolean gguf = root.endsWith(".gguf");
        return new EngineModel(
                entry.path("id").asString(""),
                root + " " + OpenAiEngine.contextLength(entry),
                gguf ? EngineHttp.fileName(root) : root,
                gguf ? http.localFile(root) : Optional.empty(),
                Map.of());
    }

    @Override
    public Completer open(EngineModel model) throws EngineException, InterruptedException {
        JsonNode entry = OpenAiEngine.entry(http, OpenAiEngine.listModels(http), model);
        String version = http.find("/version").path("version").asString("");
        boolean guided = GUIDED_DECODING.matcher(version).matches();
        return new HttpCompleter(
                http,
                OpenAiEngine.COMPLETIONS,
                OpenAiEngine.contextLength(entry),
                ASSUMED_SLOTS,
                true,
                SUPPORT,
                (request, body) ->
                        extend(request, OpenAiEngine.encode(model, request, body), guided),
                request -> new OpenAiDecoder(http, request));
    }

    private static ObjectNode extend(CompletionRequest request, ObjectNode body, boolean guided) {
        Sampling sampling = request.sampling();
        body.putPOJO("prompt", request.tokens())
                .put("return_token_ids", true)
                .put("skip_special_tokens", false)
                .put("spaces_between_special_tokens", false);
        if (body.path("top_k").asInt(0) == 0) {
            body.put("top_k", -1); // older releases reject 0
        }
        if (sampling.stop().minTokens() > 0) {
            body.put("min_tokens", Math.min(sampling.stop().minTokens(), request.maxTokens()))
                    .putPOJO("stop_token_ids", sampling.stop().tokens());
        }
        if (!sampling.logitBias().isEmpty()) {
            body.putPOJO("logit_bias", sampling.logitBias());
        }
        if (sampling.logprobs() > 0) {
            body.put("logprobs", sampling.logprobs() - 1).put("return_tokens_as_token_ids", true);
        }
        if (sampling.grammar().isEmpty()) {
            return body;
        }
        if (guided) {
            return body.put("guided_grammar", sampling.grammar());
        }
        body.putObject("structured_outputs").put("grammar", sampling.grammar());
        return body;
    }

    @Override
    public void close() {
        http.close();
    }
}
