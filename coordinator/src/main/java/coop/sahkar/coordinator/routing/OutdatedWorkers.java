package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.Problem;
import java.util.Collections;
import java.util.List;
import java.util.SortedSet;

/** The workers of a model that a request cannot use because they lack extended sampling. */
record OutdatedWorkers(SortedSet<String> ids) {
    private static final int MAX_NAMED = 8;

    /**
     * Finds the outdated workers of a model.
     *
     * @param extendedSampling whether the request needs it; if not, every worker qualifies
     */
    static OutdatedWorkers of(Liveness liveness, String modelId, boolean extendedSampling) {
        return new OutdatedWorkers(
                extendedSampling
                        ? liveness.leases().withoutExtendedSampling(modelId)
                        : Collections.emptySortedSet());
    }

    /** Returns the offers of all other workers. */
    List<StageOffer> removeFrom(List<StageOffer> offers) {
        return offers.stream().filter(offer -> !ids.contains(offer.workerId())).toList();
    }

    /** Adds the {@link #advice} to a routing failure, if any worker was excluded. */
    Problem explain(Problem problem) {
        return ids.isEmpty()
                ? problem
                : problem.reworded(MarkedText.format("%s %s", problem.marked(), advice()));
    }

    /** Returns upgrade advice for error messages. */
    MarkedText advice() {
        return MarkedText.format(
                "These workers are too old for the request's samplers and need an upgrade: %s%s.",
                MarkedText.workers(ids.stream().limit(MAX_NAMED).toList()),
                ids.size() > MAX_NAMED ? " and others" : "");
    }
}
