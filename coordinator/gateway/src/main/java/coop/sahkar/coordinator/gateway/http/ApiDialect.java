package coop.sahkar.coordinator.gateway.http;

import com.linecorp.armeria.common.HttpResponse;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.proto.Problem;
import org.jspecify.annotations.Nullable;

/**
 * The API that a path belongs to. It determines the error format, since clients parse only their
 * own.
 */
public enum ApiDialect {
    /** OpenAI's API, and the default for all other paths. */
    OPENAI {
        @Override
        public HttpResponse errorResponse(Problem problem) {
            return OpenAiErrors.response(problem);
        }

        @Override
        public HttpResponse httpError(int status, String message, @Nullable String code) {
            return OpenAiErrors.httpError(status, message, code);
        }
    },
    /** Anthropic's Messages API. */
    ANTHROPIC {
        @Override
        public HttpResponse errorResponse(Problem problem) {
            return AnthropicErrors.response(problem);
        }

        @Override
        public HttpResponse httpError(int status, String message, @Nullable String code) {
            return AnthropicErrors.httpError(status, message);
        }
    },
    /** Ollama's API. */
    OLLAMA {
        @Override
        public HttpResponse errorResponse(Problem problem) {
            return OllamaErrors.response(problem);
        }

        @Override
        public HttpResponse httpError(int status, String message, @Nullable String code) {
            return Json.response(status, Json.object().put("error", message));
        }
    };

    private static final String MESSAGES = "/v1/messages";

    public static ApiDialect of(String requestPath) {
        String path = ApiPaths.canonical(requestPath);
        if (path.equals(MESSAGES) || path.startsWith(MESSAGES + "/")) {
            return ANTHROPIC;
        }
        return path.startsWith("/api/") ? OLLAMA : OPENAI;
    }

    /** Returns the error response for a problem. */
    public abstract HttpResponse errorResponse(Problem problem);

    /** Returns an HTTP-level error, such as a wrong method. */
    public abstract HttpResponse httpError(int status, String message, @Nullable String code);
}
