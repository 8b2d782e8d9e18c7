package coop.sahkar.deploy.cli.member;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.NodeMembership;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.governance.reply.AccountReplies.Claim;
import coop.sahkar.governance.reply.AccountReplies.OwnMachine;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.Joining;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.proto.tls.Role;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;

/**
 * {@code sahkar member claim}: proves the ownership of this machine's worker, and claims its
 * earlier credits.
 */
final class CreditClaim {
    private static final String MACHINES = "/v1/account/machines";

    private CreditClaim() {}

    /** Returns the claimed micro-credits by worker id. */
    static Map<String, Long> run(PoolHttp pool, Path workerFolder, Consumer<String> note) {
        NodeMembership worker = NodeMembership.load(workerFolder);
        List<String> owned =
                pool.list(MACHINES, OwnMachine.class).stream().map(OwnMachine::id).toList();
        worker.credentials()
                .filter(node -> !owned.contains(node.name().id()))
                .ifPresent(node -> {
                    proveOwnership(pool, worker.folder(), node);
                    note.accept("%s now belongs to your account.".formatted(node.name().id()));
                });
        Map<String, Long> claimed = new TreeMap<>();
        for (OwnMachine machine : pool.list(MACHINES, OwnMachine.class)) {
            if (machine.unclaimedMicros() > 0) {
                Claim claim =
                        pool.post(MACHINES + "/" + machine.id() + "/claim", Map.of(), Claim.class);
                claimed.put(machine.id(), claim.claimedMicros());
            }
        }
        return claimed;
    }

    /** Enrols the worker again, with its own node key and a token of the account. */
    private static void proveOwnership(PoolHttp pool, NodeFolder folder, Credentials node) {
        JoinToken token = pool.joinToken(Role.WORKER);
        if (!token.isFor(node.authority())) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "This machine's worker belongs to another pool; choose the right folder with --data.");
        }
        try {
            new Joining(folder, System::currentTimeMillis).join(token, node.name().id(), List.of());
        } catch (IdentityException e) {
            throw NodeMembership.toCommandFailure(e);
        }
    }
}
