package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpResponse;
import coop.sahkar.proto.Problem;
import org.jspecify.annotations.Nullable;

/**
 * The API that a path belongs to. It determines the error format, since clients parse only their
 * own.
 */
enum ApiDialect {
    /** OpenAI's API, and the default for all other paths. */
    OPENAI {
        @Override
        HttpResponse errorResponse(Problem problem) {
            return OpenAiErrors.response(problem);
        }

        @Override
        HttpResponse httpError(int status, String message, @Nullable String code) {
            return OpenAiErrors.httpError(status, message, code);
        }
    },
    /** Anthropic's Messages API. */
    ANTHROPIC {
        @Override
        HttpResponse errorResponse(Problem problem) {
            return AnthropicErrors.response(problem);
        }

        @Override
        HttpResponse httpError(int status, String message, @Nullable String code) {
            return AnthropicErrors.httpError(status, message);
        }
    },
    /** Ollama's API. */
    OLLAMA {
        @Override
        HttpResponse errorResponse(Problem problem) {
            return OllamaErrors.response(problem);
        }

        @Override
        HttpResponse httpError(int status, String message, @Nullable String code) {
            return Json.response(status, Json.object().put("error", message));
        }
    };

    private static final String MESSAGES = "/v1/messages";

    static ApiDialect of(String requestPath) {
        String path = ApiPaths.canonical(requestPath);
        if (path.equals(MESSAGES) || path.startsWith(MESSAGES + "/")) {
            return ANTHROPIC;
        }
        return path.startsWith("/api/") ? OLLAMA : OPENAI;
    }

    /** Returns the error response for a problem. */
    abstract HttpResponse errorResponse(Problem problem);

    /** Returns an HTTP-level error, such as a wrong method. */
    abstract HttpResponse httpError(int status, String message, @Nullable String code);
}
