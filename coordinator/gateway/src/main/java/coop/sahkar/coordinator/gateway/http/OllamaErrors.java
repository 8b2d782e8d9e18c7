package coop.sahkar.coordinator.gateway.http;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpResponse;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.proto.Problem;
import tools.jackson.databind.node.ObjectNode;

/** Errors in the format of Ollama's API. */
public final class OllamaErrors {
    private OllamaErrors() {}

    /** Returns an error in Ollama's format, with {@code Retry-After} for retryable problems. */
    public static HttpResponse response(Problem problem) {
        return HttpResponse.of(
                OpenAiErrors.headers(problem), HttpData.wrap(Json.bytes(json(problem))));
    }

    public static ObjectNode json(Problem problem) {
        ObjectNode json = Json.object();
        json.put("error", problem.message());
        return json;
    }
}
