package coop.sahkar.worker.external.api;

import coop.sahkar.worker.external.api.EngineException.Kind;
import tools.jackson.databind.JsonNode;

/** Tells the products apart. Each has {@code /v1/models}, and some imitate Ollama's other paths. */
final class EngineDetector {
    private EngineDetector() {}

    static ExternalEngine connect(EngineAddress address)
            throws EngineException, InterruptedException {
        EngineHttp http = new EngineHttp(address);
        try {
            return detect(http);
        } catch (EngineException e) {
            http.close();
            throw e.kind() == Kind.REJECTED || e.kind() == Kind.MALFORMED
                    ? new EngineException(
                            Kind.MALFORMED,
                            "The server at "
                                    + address
                                    + " is not llama-server, Ollama, vLLM or an OpenAI-compatible"
                                    + " server. Check the port and the path.")
                    : e;
        } catch (InterruptedException | RuntimeException e) {
            http.close();
            throw e;
        }
    }

    private static ExternalEngine detect(EngineHttp http)
            throws EngineException, InterruptedException {
        JsonNode listing = http.get(OpenAiEngine.MODELS);
        String owner = listing.at("/data/0/owned_by").asString("");
        if (owner.equals("llamacpp")) {
            return LlamaServerEngine.detect(http);
        }
        if (owner.equals("vllm")) {
            return new VllmEngine(http);
        }
        if (!owner.equals("koboldcpp")
                && http.find("/api/version").has("version")
                && http.find("/api/ps").has("models")) {
            return new OllamaEngine(http);
        }
        var _ = OpenAiEngine.entries(http, listing);
        return OpenAiEngine.detect(http);
    }
}
