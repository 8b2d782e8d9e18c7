package coop.sahkar.worker.external;

import coop.sahkar.worker.external.api.EngineAddress;
import java.util.Map;

/**
 * The external engine that a donor lends.
 *
 * @param models by the engine's name for a model, the pool's; other models are matched by their
 *     files and names
 * @param slots how many requests the pool may send at once; 0 for the engine's own number
 */
public record EngineOptions(EngineAddress address, Map<String, String> models, int slots) {}
