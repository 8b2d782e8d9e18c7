package coop.sahkar.coordinator.accounts;

import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ledger.AccountName;
import coop.sahkar.proto.tls.Role;
import java.util.HashSet;
import java.util.Set;

/**
 * Whose private data a caller may read: the credits since the record's last posting, and the
 * addresses of machines.
 *
 * @param seesAll true for operators and coordinators
 * @param ledgerAccount the caller's account as the ledger calls it; empty if there is none
 * @param workers the ids of the caller's workers
 */
public record Viewer(boolean seesAll, String ledgerAccount, Set<String> workers) {
    public static final Viewer OPERATOR = new Viewer(true, "", Set.of());
    public static final Viewer VISITOR = new Viewer(false, "", Set.of());

    public Viewer {
        workers = Set.copyOf(workers);
    }

    /** An account's workers are those that joined with its tokens, and those that earn for it. */
    public static Viewer ofAccount(PoolState state, String accountId) {
        Account account = state.accounts().accounts().get(accountId);
        if (account == null) {
            return VISITOR;
        }
        Set<String> workers = new HashSet<>();
        state.members().nodes().values().stream()
                .filter(node -> node.role() == Role.WORKER && node.owner().equals(accountId))
                .map(NodeRecord::id)
                .forEach(workers::add);
        state.workers().keySet().stream()
                .filter(id -> state.accountOf(id).equals(account.recordName()))
                .forEach(workers::add);
        return new Viewer(false, account.recordName(), workers);
    }

    /** A worker stands for its proven owner. An owner that it only declares gives it no rights. */
    public static Viewer ofWorker(PoolState state, String workerId) {
        NodeRecord node = state.members().nodes().get(NodeRecord.key(Role.WORKER, workerId));
        return node == null || node.owner().isEmpty()
                ? new Viewer(false, AccountName.ofWorker(workerId, ""), Set.of(workerId))
                : ofAccount(state, node.owner());
    }

    public boolean seesCreditsOf(String account) {
        return seesAll || ledgerAccount.equals(account);
    }

    public boolean seesAddressOf(String workerId) {
        return seesAll || workers.contains(workerId);
    }
}
