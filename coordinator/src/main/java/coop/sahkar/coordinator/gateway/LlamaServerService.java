package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.ModelStatus;
import java.security.SecureRandom;
import java.util.List;
import java.util.Map;
import java.util.random.RandomGenerator;
import tools.jackson.databind.node.ObjectNode;

/** {@code POST /completion}, {@code /infill} and {@code GET /props}, as llama-server has them. */
final class LlamaServerService extends JsonService {
    /** What llama-server does when nothing is said. */
    private static final Map<String, Double> DEFAULTS =
            Map.of("temperature", 0.8, "top_k", 40.0, "top_p", 0.95, "min_p", 0.05);

    /** Where texts with a gap go. */
    static final String INFILL = "/infill";

    private static final List<String> SAME =
            List.of(
                    "model",
                    "prompt",
                    "stream",
                    "json_schema",
                    "stop",
                    "n_probs",
                    "n_predict",
                    "return_progress");

    private final RandomGenerator random = new SecureRandom();
    private final GatewayPool pool;
    private final CompletionDispatcher answering;

    LlamaServerService(GatewayPool pool, CompletionDispatcher answering) {
        this.pool = pool;
        this.answering = answering;
    }

    @Override
    HttpResponse answer(ServiceRequestContext context, AggregatedHttpRequest whole) {
        try {
            JsonFields fields = answering.runner().models().asked(whole.content().array());
            boolean fillsIn = ApiPaths.plain(context.path()).equals(INFILL);
            OpenAiRequest request =
                    OpenAiRequest.checked(
                            new JsonFields(written(fields, fillsIn)),
                            false,
                            RequestIds.of(context),
                            random.nextLong(1, Long.MAX_VALUE));
            LlamaServerFormat format = new LlamaServerFormat(request, fields, pool.time());
            return answering.start(request, format, Callers.of(context));
        } catch (InvalidRequestException refused) {
            return OpenAiErrors.response(refused.problem());
        }
    }

    private static ObjectNode written(JsonFields fields, boolean fillsIn) {
        ObjectNode written = Json.object();
        DEFAULTS.forEach(written::put);
        fields.copy(SAME, written);
        if (fillsIn) {
            written.put("prompt", fields.text("input_prefix", ""));
            written.put(FillInMiddle.BEHIND, fields.text("input_suffix", ""));
            written.put(FillInMiddle.BEGUN, fields.text("prompt", ""));
            written.set(FillInMiddle.FILES, fields.get(FillInMiddle.FILES));
        }
        fields.copy(SamplingReader.NAMES, written);
        fields.copy(UnsupportedParameters.NAMES, written);
        fields.copy(GuidedDecoding.names(), written);
        return written;
    }

    /** {@code GET /props}. */
    HttpResponse properties(ServiceRequestContext context) {
        String named = context.queryParam("model");
        List<ModelStatus> found =
                named == null ? pool.models() : answering.runner().models().find(named);
        if (found.isEmpty()) {
            return OpenAiErrors.response(
                    Problem.of(
                            Problem.Kind.MODEL_NOT_FOUND,
                            "No such model is published; GET /v1/models lists those that are."));
        }
        ModelStatus model = found.getFirst();
        ObjectNode json = Json.object();
        json.putObject("default_generation_settings")
                .put("n_ctx", pool.contextLength(model.getModelId()))
                .putObject("params");
        json.put("total_slots", pool.maxConcurrentGenerations());
        json.put("model_alias", answering.runner().models().shortId(model));
        json.put("model_path", model.getModelId());
        json.putObject("modalities").put("vision", false).put("audio", false);
        json.put("build_info", "sahkar");
        return Json.response(200, json);
    }
}
