package coop.sahkar.worker.external;

import java.util.List;

/**
 * What a donor sees of their external engine.
 *
 * @param product such as "Ollama"; empty until the engine has answered
 * @param problem why the engine cannot be used, with a remedy; empty if it answers
 * @param tokens the prompt and response tokens that it has computed for the pool since the start
 */
public record EngineStatus(
        String product, String problem, List<Model> models, int sessions, long tokens) {
    /** The {@link Model#problem} of a model that is expected to serve soon. */
    public static final String TESTING = "The worker is testing it.";

    /**
     * One of the engine's models.
     *
     * @param name the engine's name for it
     * @param modelId the pool's model that it serves; empty if none
     * @param ownWeights whether its weights may differ from the published file
     * @param problem why it does not serve, with a remedy; empty if it serves
     */
    public record Model(
            String name,
            String modelId,
            boolean ownWeights,
            int contextLength,
            int slots,
            String problem) {}
}
