package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.governance.Account;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.tls.Role;
import java.util.List;

/**
 * The workers that a {@code served_by} list allows. Only the account whose join token enrolled a
 * worker counts, never the owner that the worker declares. Pure.
 *
 * @param servedBy account names; empty allows every worker
 */
record AllowedWorkers(PoolState state, List<String> servedBy) {
    boolean contains(String workerId) {
        if (servedBy.isEmpty()) {
            return true;
        }
        NodeRecord node = state.members().nodes().get(NodeRecord.key(Role.WORKER, workerId));
        Account owner = node == null ? null : state.accounts().accounts().get(node.owner());
        return owner != null && servedBy.contains(owner.name());
    }

    List<StageOffer> filter(List<StageOffer> offers) {
        return offers.stream().filter(offer -> contains(offer.workerId())).toList();
    }

    /**
     * Explains that these workers form no route; {@code missing} is empty if their shards merely do
     * not line up.
     */
    Problem noRoute(ModelRecord model, List<Span> missing, int retryMillis) {
        return new Problem(
                Problem.Kind.MODEL_INCOMPLETE,
                "The workers that served_by allows (%s) do not serve %s of %s now. Start more workers that joined with those accounts, or allow more accounts."
                        .formatted(
                                String.join(", ", servedBy),
                                missing.isEmpty() ? "a complete route" : Coverage.describe(missing),
                                model.manifest().name()),
                "served_by",
                retryMillis);
    }
}
