package coop.sahkar.worker.external.api;

import java.util.List;

/** An inference server that a donor runs. Thread-safe; every call has a timeout. */
public interface ExternalEngine extends AutoCloseable {
    /** Finds out which product listens at an address. */
    static ExternalEngine connect(EngineAddress address)
            throws EngineException, InterruptedException {
        return EngineDetector.connect(address);
    }

    /** "llama-server", "Ollama", "vLLM" or "OpenAI-compatible server". */
    String product();

    /** Lists the models that generate text. Loads none, so it can be polled. */
    List<EngineModel> models() throws EngineException, InterruptedException;

    /** Finds out what the engine supports for a model, which may load it. */
    Completer open(EngineModel model) throws EngineException, InterruptedException;

    @Override
    void close();
}
