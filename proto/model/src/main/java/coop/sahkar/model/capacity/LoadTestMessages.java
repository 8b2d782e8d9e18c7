package coop.sahkar.model.capacity;

import coop.sahkar.proto.v1.ModelCoverage;
import java.util.Optional;

/** The results of a pool's load tests by model id, for code that has no protobuf messages. */
@FunctionalInterface
public interface LoadTestMessages {
    /** Returns a model's current status. */
    ModelCoverage coverage(String modelId);

    /** See {@link ModelStates#loadTestFailure}. */
    default Optional<String> failure(String modelId) {
        return ModelStates.loadTestFailure(coverage(modelId));
    }

    /** See {@link ModelStates#loadTestMemory}. */
    default Optional<String> memory(String modelId) {
        return ModelStates.loadTestMemory(coverage(modelId));
    }
}
