package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.governance.Account;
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
}
