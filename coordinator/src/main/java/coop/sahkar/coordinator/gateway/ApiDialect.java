package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpResponse;
import coop.sahkar.proto.Problem;
import org.jspecify.annotations.Nullable;

/** Whose API a path belongs to: its clients read errors in that shape only. */
enum ApiDialect {
    /** OpenAI's, and every path that is nobody's. */
    OPENAI {
        @Override
        HttpResponse refused(Problem problem) {
            return OpenAiErrors.response(problem);
        }

        @Override
        HttpResponse plain(int status, String message, @Nullable String code) {
            return OpenAiErrors.plain(status, message, code);
        }
    },
    /** Anthropic's Messages API. */
    ANTHROPIC {
        @Override
        HttpResponse refused(Problem problem) {
            return AnthropicErrors.response(problem);
        }

        @Override
        HttpResponse plain(int status, String message, @Nullable String code) {
            return AnthropicErrors.plain(status, message);
        }
    },
    /** Ollama's. */
    OLLAMA {
        @Override
        HttpResponse refused(Problem problem) {
            return OllamaFormat.error(problem);
        }

        @Override
        HttpResponse plain(int status, String message, @Nullable String code) {
            return Json.response(status, Json.object().put("error", message));
        }
    };

    private static final String MESSAGES = "/v1/messages";

    /** The one of a path. */
    static ApiDialect of(String asked) {
        String path = ApiPaths.plain(asked);
        if (path.equals(MESSAGES) || path.startsWith(MESSAGES + "/")) {
            return ANTHROPIC;
        }
        return path.startsWith("/api/") ? OLLAMA : OPENAI;
    }

    /** The response to a request that is not served. */
    abstract HttpResponse refused(Problem problem);

    /** The same for reasons of HTTP alone, such as a wrong method. */
    abstract HttpResponse plain(int status, String message, @Nullable String code);
}
