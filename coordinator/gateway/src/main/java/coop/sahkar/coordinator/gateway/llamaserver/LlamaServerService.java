package coop.sahkar.coordinator.gateway.llamaserver;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.gateway.completion.CompletionDispatcher;
import coop.sahkar.coordinator.gateway.completion.CompletionDispatcher.Call;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.http.ApiPaths;
import coop.sahkar.coordinator.gateway.http.JsonService;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.gateway.http.RequestIds;
import coop.sahkar.coordinator.gateway.request.FillInMiddle;
import coop.sahkar.coordinator.gateway.request.OpenAiRequest;
import coop.sahkar.coordinator.gateway.request.SharedParameters;
import coop.sahkar.coordinator.gateway.request.UnsupportedParameters;
import coop.sahkar.coordinator.gateway.request.UnsupportedParameters.Endpoint;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.ModelStatus;
import java.security.SecureRandom;
import java.util.List;
import java.util.Map;
import java.util.random.RandomGenerator;
import tools.jackson.databind.node.ObjectNode;

/** Serves llama-server's {@code POST /completion}, {@code POST /infill} and {@code GET /props}. */
public final class LlamaServerService extends JsonService {
    /** llama-server's sampling defaults. */
    private static final ModelDefaults DEFAULTS =
            ModelDefaults.parse("temperature=0.8 top_k=40 top_p=0.95 min_p=0.05");

    private static final List<String> COPIED_FIELDS =
            List.of(
                    "model",
                    "prompt",
                    "add_special_tokens",
                    "add_bos_token",
                    "stream",
                    "n",
                    "n_cmpl",
                    "n_probs",
                    "logprobs",
                    "return_progress");

    private final RandomGenerator random = new SecureRandom();
    private final GatewayPool pool;
    private final CompletionDispatcher dispatcher;

    public LlamaServerService(GatewayPool pool, CompletionDispatcher dispatcher) {
        this.pool = pool;
        this.dispatcher = dispatcher;
    }

    @Override
    public HttpResponse handle(ServiceRequestContext context, AggregatedHttpRequest httpRequest) {
        try {
            JsonFields fields =
                    dispatcher
                            .runner()
                            .models()
                            .parseWithDefaultModel(httpRequest.content().array());
            boolean infill = ApiPaths.canonical(context.path()).equals(ApiPaths.INFILL);
            List<String> adjusted =
                    UnsupportedParameters.check(
                            fields, infill ? Endpoint.INFILL : Endpoint.LLAMA_COMPLETION);
            OpenAiRequest parsed =
                    OpenAiRequest.validated(
                            new JsonFields(toOpenAi(fields, infill)),
                            false,
                            RequestIds.of(context),
                            random.nextLong(1, Long.MAX_VALUE));
            return dispatcher.start(
                    new Call(
                            parsed.withAdjusted(adjusted),
                            DEFAULTS,
                            false,
                            request -> new LlamaServerFormat(request, fields, pool.time())),
                    context);
        } catch (InvalidRequestException invalid) {
            return OpenAiErrors.response(invalid.problem());
        }
    }

    private static ObjectNode toOpenAi(JsonFields fields, boolean infill) {
        ObjectNode translated = Json.object();
        fields.copy(COPIED_FIELDS, translated);
        if (infill) {
            translated.put("prompt", fields.text("input_prefix", ""));
            translated.put(FillInMiddle.SUFFIX_FIELD, fields.text("input_suffix", ""));
            translated.put(FillInMiddle.COMPLETION_PREFIX_FIELD, fields.text("prompt", ""));
            translated.set(FillInMiddle.FILES_FIELD, fields.get(FillInMiddle.FILES_FIELD));
        }
        SharedParameters.copy(fields, translated);
        return translated;
    }

    /** {@code GET /props}. */
    public HttpResponse properties(ServiceRequestContext context) {
        String requestedModel = context.queryParam("model");
        List<ModelStatus> found =
                requestedModel == null
                        ? pool.models()
                        : dispatcher.runner().models().find(requestedModel);
        if (found.isEmpty()) {
            return OpenAiErrors.response(
                    Problem.of(
                            Problem.Kind.MODEL_NOT_FOUND,
                            "No such model is published; GET /v1/models lists those that are."));
        }
        ModelStatus model = found.getFirst();
        ObjectNode json = Json.object();
        ObjectNode params =
                json.putObject("default_generation_settings")
                        .put("n_ctx", pool.contextLength(model.getModelId()))
                        .putObject("params");
        ModelDefaults defaults =
                ModelDefaults.of(pool.defaults(model.getModelId()).getValuesMap()).orElse(DEFAULTS);
        Map<String, Object> values = defaults.toJson();
        defaults.values()
                .keySet()
                .forEach(one -> params.putPOJO(one.llamaName(), values.get(one.wireName())));
        json.put("total_slots", pool.maxConcurrentGenerations());
        json.put("model_alias", dispatcher.runner().models().shortId(model));
        json.put("model_path", model.getModelId());
        json.putObject("modalities").put("vision", model.getVision()).put("audio", false);
        json.put("build_info", "sahkar");
        return Json.response(200, json);
    }
}
