package coop.sahkar.coordinator.control.status;

import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.NetworkErrors;
import coop.sahkar.proto.Problem;

/** Adds to an error what the coordinator knows about the workers that it names. */
public final class ProblemExplainer {
    private ProblemExplainer() {}

    public static Problem explain(Problem problem, PoolState state, Liveness liveness) {
        MarkedText text =
                problem.mentions().stream()
                        .map(Problem.Mention::workerId)
                        .filter(id ->
                                problem.kind().retryable()
                                        && liveness.leases().donor(id).dropsLargePackets())
                        .findFirst()
                        .filter(_ ->
                                !problem.message().contains(NetworkErrors.LARGE_PACKETS_REMEDY))
                        .map(id ->
                                MarkedText.format(
                                        "The line of worker %s drops large packets; its donor should %s. %s",
                                        MarkedText.worker(id),
                                        NetworkErrors.LARGE_PACKETS_REMEDY,
                                        problem.marked()))
                        .orElse(problem.marked());
        return problem.reworded(text.named(state::machineName));
    }
}
