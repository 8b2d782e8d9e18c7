package coop.sahkar.deploy.cli.worker;

import coop.sahkar.deploy.cli.connect.NodeMembership;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.v1.RetireRequest;
import coop.sahkar.proto.v1.WorkerControlGrpc;
import coop.sahkar.worker.agent.config.WorkerIdentity;
import coop.sahkar.worker.agent.control.KnownCoordinators;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** Tells a pool that a worker is being uninstalled, so that its lists no longer show it. */
final class Retirement {
    private static final int TIMEOUT_SECONDS = 10;

    private Retirement() {}

    /**
     * Returns a message for the donor if no coordinator has confirmed it.
     *
     * @param folder the worker's data folder
     */
    static Optional<String> announce(Path folder, boolean revoke) {
        Optional<String> id = WorkerIdentity.readId(folder);
        NodeMembership membership = NodeMembership.load(folder);
        List<String> coordinators =
                Stream.concat(
                                KnownCoordinators.load(folder).all().stream(),
                                membership.coordinators().stream())
                        .distinct()
                        .toList();
        if (id.isEmpty() || coordinators.isEmpty()) {
            return Optional.empty();
        }
        RetireRequest request =
                RetireRequest.newBuilder().setWorkerId(id.get()).setRevoke(revoke).build();
        String reason = "";
        for (String coordinator : coordinators) {
            ManagedChannel channel =
                    membership.transport().to(coordinator, PeerRule.COORDINATOR).build();
            try {
                var _ =
                        WorkerControlGrpc.newBlockingStub(channel)
                                .withDeadlineAfter(TIMEOUT_SECONDS, TimeUnit.SECONDS)
                                .retire(request);
                return Optional.empty();
            } catch (StatusRuntimeException e) {
                reason = SpokenStatus.of(e.getStatus());
            } finally {
                channel.shutdownNow();
            }
        }
        return Optional.of(
                "The pool was not told (%s); it forgets this machine after a day."
                        .formatted(reason));
    }
}
