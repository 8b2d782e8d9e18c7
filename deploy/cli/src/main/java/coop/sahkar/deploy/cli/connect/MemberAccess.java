package coop.sahkar.deploy.cli.connect;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.model.capacity.Outages;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.CoordinatorStatus;
import coop.sahkar.proto.v1.PoolStatus;
import java.util.List;
import java.util.Optional;
import java.util.function.UnaryOperator;

/**
 * Reads what a pool shows to members only. It presents the API key, and the certificate of a local
 * node only if that is not enough, because an expired or revoked one fails the handshake.
 *
 * @param key the API key; empty for the saved one or the local coordinator's, if any
 */
public record MemberAccess(PoolOptions pool, String key) {
    public MemberAccess {
        key = pool.keyOrSaved(key);
        if (key.isEmpty()) {
            key = pool.localOperatorKey();
        }
    }

    /**
     * Fetches the status; it is anonymized if this machine has no valid key or certificate. The
     * saved account learns of new coordinators from it.
     */
    public PoolStatus status() {
        PoolStatus status = PoolCalls.status(pool.addresses(), pool.transport(), key);
        if (status.getCoordinatorsCount() > 1) {
            List<String> gateways =
                    status.getCoordinatorsList().stream()
                            .map(CoordinatorStatus::getGateway)
                            .filter(gateway -> !gateway.isEmpty())
                            .toList();
            pool.savedAccount()
                    .filter(account ->
                            !account.pin().isEmpty() && account.pin().equals(pool.caPin()))
                    .ifPresent(account -> account.addCoordinators(gateways));
        }
        // Without a key, the certificate also shows its node's address and credits.
        return status.getAnonymized() || key.isEmpty() ? statusAsNode().orElse(status) : status;
    }

    private Optional<PoolStatus> statusAsNode() {
        try {
            return pool.nodeTransport().map(node -> PoolCalls.status(pool.addresses(), node));
        } catch (CommandFailure _) {
            return Optional.empty();
        }
    }

    /** The transport for other calls that are for members only. */
    public Transport transport() {
        return pool.nodeTransport()
                .filter(_ -> {
                    PoolStatus status = PoolCalls.status(pool.addresses(), pool.transport(), key);
                    return status.getAnonymized() || (key.isEmpty() && statusAsNode().isPresent());
                })
                .orElseGet(pool::transport);
    }

    /** Returns machines' names for their workers' ids; the ids themselves if the pool is down. */
    public UnaryOperator<String> machineNames() {
        try {
            return Outages.names(status());
        } catch (CommandFailure _) {
            return UnaryOperator.identity();
        }
    }
}
