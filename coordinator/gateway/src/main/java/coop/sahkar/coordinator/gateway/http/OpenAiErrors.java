package coop.sahkar.coordinator.gateway.http;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.common.ResponseHeaders;
import com.linecorp.armeria.common.ResponseHeadersBuilder;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.proto.Problem;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ObjectNode;

/**
 * Formats errors as OpenAI does, {@code {"error":{message,type,param,code}}}, and maps them to HTTP
 * statuses.
 */
public final class OpenAiErrors {
    /** The HTTP status, error type and error code for one kind of problem. */
    private record Mapping(int status, String type, @Nullable String code) {}

    /** SDKs obey this header. Without it, Claude Code retries an invalid key for minutes. */
    private static final String SHOULD_RETRY = "x-should-retry";

    private OpenAiErrors() {}

    private static Mapping mapping(Problem.Kind kind) {
        return switch (kind) {
            case INVALID_REQUEST -> new Mapping(400, "invalid_request_error", null);
            case MODEL_NOT_FOUND -> new Mapping(404, "invalid_request_error", "model_not_found");
            case CONTEXT_LENGTH_EXCEEDED ->
                    new Mapping(400, "invalid_request_error", "context_length_exceeded");
            case OVERLOADED -> new Mapping(429, "rate_limit_error", "overloaded");
            case RATE_LIMITED -> new Mapping(429, "rate_limit_error", "rate_limit_exceeded");
            case MODEL_INCOMPLETE -> new Mapping(503, "server_error", "model_incomplete");
            case WORKER_LOST -> new Mapping(503, "server_error", "worker_lost");
            case CANCELLED -> new Mapping(408, "server_error", "cancelled");
            case DEADLINE_EXCEEDED -> new Mapping(504, "server_error", "deadline_exceeded");
            case UNAUTHORIZED -> new Mapping(401, "authentication_error", "invalid_api_key");
            case PROTOCOL -> new Mapping(502, "server_error", "protocol");
            case NOT_LEADER -> new Mapping(503, "server_error", "not_leader");
            case INTERNAL -> new Mapping(500, "server_error", "internal");
        };
    }

    public static HttpResponse response(Problem problem) {
        return HttpResponse.of(headers(problem), HttpData.wrap(Json.bytes(json(problem))));
    }

    /** Returns the status and headers, with {@code Retry-After} for retryable problems. */
    static ResponseHeaders headers(Problem problem) {
        ResponseHeadersBuilder headers =
                ResponseHeaders.builder(mapping(problem.kind()).status())
                        .contentType(MediaType.JSON_UTF_8);
        if (problem.kind().retryable()) {
            int millis = Math.max(1_000, problem.retryAfterMillis());
            headers.addInt(HttpHeaderNames.RETRY_AFTER, (int) ((millis + 999L) / 1_000));
        } else if (headers.status().isClientError()) {
            headers.add(SHOULD_RETRY, "false");
        }
        return headers.build();
    }

    /** Returns the error body for a problem. */
    public static ObjectNode json(Problem problem) {
        Mapping mapping = mapping(problem.kind());
        String param = problem.kind() == Problem.Kind.MODEL_NOT_FOUND ? "model" : problem.field();
        return json(problem.message(), mapping.type(), param, mapping.code());
    }

    static ObjectNode json(String message, String type, String param, @Nullable String code) {
        ObjectNode body = Json.object();
        ObjectNode error = body.putObject("error");
        error.put("message", message);
        error.put("type", type);
        error.put("param", param.isEmpty() ? null : param);
        error.put("code", code);
        return body;
    }

    /** Returns a 403 for an action that this API key may not perform. */
    public static HttpResponse forbidden(String message, String param) {
        return Json.response(403, json(message, "permission_error", param, "forbidden"));
    }

    /** Returns an HTTP-level error, such as a wrong method. */
    public static HttpResponse httpError(int status, String message, @Nullable String code) {
        String type = status < 500 ? "invalid_request_error" : "server_error";
        return Json.response(status, json(message, type, "", code));
    }
}
