package coop.sahkar.coordinator.gateway.http;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.ResponseHeaders;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.proto.Problem;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import tools.jackson.databind.node.ObjectNode;

/** Formats errors as Anthropic does: {@code {"type":"error","error":{type,message}}}. */
public final class AnthropicErrors {
    private static final int OVERLOADED = 529;

    /**
     * Claude Code matches this prefix and shortens its chat according to the numbers that follow.
     */
    private static final String TOO_LONG = "prompt is too long: ";

    private static final Pattern TOKEN_COUNTS = Pattern.compile("has (\\d+) tokens.* holds (\\d+)");

    private AnthropicErrors() {}

    public static HttpResponse response(Problem problem) {
        ResponseHeaders headers = OpenAiErrors.headers(problem);
        if (problem.kind() == Problem.Kind.OVERLOADED) {
            headers = headers.toBuilder().status(OVERLOADED).build();
        }
        return HttpResponse.of(headers, HttpData.wrap(Json.bytes(json(problem))));
    }

    /** Returns the error body for a problem. */
    public static ObjectNode json(Problem problem) {
        boolean tooLong = problem.kind() == Problem.Kind.CONTEXT_LENGTH_EXCEEDED;
        String message = problem.message();
        return json(type(problem.kind()), tooLong ? TOO_LONG + overflowMessage(message) : message);
    }

    /** Restates the prompt length and the context length in Anthropic's wording. */
    private static String overflowMessage(String message) {
        Matcher counts = TOKEN_COUNTS.matcher(message);
        return counts.find()
                ? "%s tokens > %s maximum".formatted(counts.group(1), counts.group(2))
                : message;
    }

    /** Returns an HTTP-level error, such as a wrong method. */
    static HttpResponse httpError(int status, String message) {
        return Json.response(status, json(type(status), message));
    }

    private static ObjectNode json(String type, String message) {
        ObjectNode body = Json.object().put("type", "error");
        body.putObject("error").put("type", type).put("message", message);
        return body;
    }

    private static String type(Problem.Kind kind) {
        return switch (kind) {
            case INVALID_REQUEST, CONTEXT_LENGTH_EXCEEDED -> "invalid_request_error";
            case MODEL_NOT_FOUND -> "not_found_error";
            case OVERLOADED -> "overloaded_error";
            case RATE_LIMITED -> "rate_limit_error";
            case UNAUTHORIZED -> "authentication_error";
            case DEADLINE_EXCEEDED -> "timeout_error";
            case MODEL_INCOMPLETE, WORKER_LOST, CANCELLED, PROTOCOL, NOT_LEADER, INTERNAL ->
                    "api_error";
        };
    }

    private static String type(int status) {
        return switch (status) {
            case 401 -> "authentication_error";
            case 403 -> "permission_error";
            case 404 -> "not_found_error";
            case 413 -> "request_too_large";
            case 429 -> "rate_limit_error";
            default -> status < 500 ? "invalid_request_error" : "api_error";
        };
    }
}
