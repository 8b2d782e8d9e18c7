package coop.sahkar.model.capacity;

import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelState;
import coop.sahkar.proto.v1.ModelStatus;
import java.util.Optional;

/** The names of a model's states in JSON. */
public final class ModelStates {
    private ModelStates() {}

    /** Returns ready, loading, on_demand or unavailable. */
    public static String label(ModelStatus model) {
        return label(model.getState());
    }

    public static String label(ModelState state) {
        return switch (state) {
            case MODEL_STATE_READY -> "ready";
            case MODEL_STATE_LOADING -> "loading";
            case MODEL_STATE_ON_DEMAND -> "on_demand";
            case MODEL_STATE_UNAVAILABLE, MODEL_STATE_UNSPECIFIED, UNRECOGNIZED -> "unavailable";
        };
    }

    /** True if no worker needs to serve the model now, so that its layers are not missing. */
    public static boolean isUnloaded(ModelCoverage model) {
        return model.getMissingCount() == 0
                && (model.getState() == ModelState.MODEL_STATE_ON_DEMAND
                        || model.getState() == ModelState.MODEL_STATE_LOADING);
    }

    /** True while the coordinator is making its copy of the model. */
    public static boolean isBeingCopied(ModelCoverage model) {
        return model.hasCopy()
                && !model.getCopy().getComplete()
                && model.getCopy().getProblem().isEmpty();
    }

    /** True if the model runs with less than its wanted context, for lack of memory. */
    public static boolean hasReducedContext(ModelCoverage model) {
        return model.getContextMissingBytes() > 0
                && model.getContextLength() < model.getWantedContext();
    }

    /**
     * Says what a worker has measured for an untested architecture, or changed after a crash; else
     * empty.
     */
    public static Optional<String> loadTestMemory(ModelCoverage model) {
        if (model.getLoadTest().getKvCells() > 0 && model.getLoadTest().getMemoryBytes() == 0) {
            return Optional.of(
                    "It crashed llama.cpp on a worker, which now uses safer settings, with a KV cache of %d tokens."
                            .formatted(model.getLoadTest().getKvCells()));
        }
        return Optional.of(model.getLoadTest())
                .filter(test -> test.getKvCells() > 0)
                .map(test ->
                        "Its architecture is untested. It passed a worker's load test, which measured %s of memory with a KV cache of %d tokens%s."
                                .formatted(
                                        ByteSizes.formatRoundedUp(test.getMemoryBytes()),
                                        test.getKvCells(),
                                        test.getWithheldCells() == 0
                                                ? ""
                                                : "; that is %d fewer than planned, since its caches are larger than estimated"
                                                        .formatted(test.getWithheldCells())));
    }

    /** Says why no assigned worker can load a model; else empty. */
    public static Optional<String> loadTestFailure(ModelCoverage model) {
        return Optional.of(model.getLoadTest().getFailure())
                .filter(failure -> !failure.isEmpty())
                .map(failure ->
                        "No worker serves it: %s. It stays published until 'sahkar models rm' removes it."
                                .formatted(failure));
    }

    /** Says what has happened to a file that the coordinator serves in place. */
    public static Optional<String> fileProblem(ModelCoverage model) {
        return Optional.of(model.getCopy().getProblem())
                .filter(problem -> !problem.isEmpty() && !model.getCopy().getFile().isEmpty());
    }
}
