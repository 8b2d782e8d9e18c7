package coop.sahkar.deploy.cli.connect;

import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.GroupMember;
import coop.sahkar.proto.v1.GroupReply;
import coop.sahkar.proto.v1.PoolStatus;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import picocli.CommandLine.Mixin;

/** Options that select a pool's coordinators, and calls to their cluster service as an operator. */
public final class ClusterOptions {
    private static final int TIMEOUT_SECONDS = 60;

    @Mixin private PoolDataOptions pool = new PoolDataOptions();

    @Mixin private ApiKeyOption key = new ApiKeyOption();

    /** Makes the call on the first available coordinator. */
    public <T> T callFirst(Function<ClusterGrpc.ClusterBlockingStub, T> call) {
        return callFirst(pool, key.value(), call);
    }

    /** The gateway addresses of the coordinators that do not respond. */
    public Set<String> unreachableGateways(GroupReply group) throws InterruptedException {
        Map<String, Optional<PoolStatus>> statuses =
                CoordinatorStatuses.fetch(peerGateways(group), pool.transport());
        statuses.values().removeIf(Optional::isPresent);
        return statuses.keySet();
    }

    /**
     * The announced gateway addresses of the other coordinators. The responding one is known to be
     * up, and its public address may be unreachable from its own network.
     */
    public static List<String> peerGateways(GroupReply group) {
        return group.getMembersList().stream()
                .filter(member -> !member.getId().equals(group.getCoordinatorId()))
                .map(GroupMember::getGateway)
                .filter(address -> !address.isEmpty())
                .toList();
    }

    public static <T> T callFirst(
            PoolOptions pool, String key, Function<ClusterGrpc.ClusterBlockingStub, T> call) {
        return PoolCalls.callFirst(
                pool.addresses(),
                pool.operatorTransport(),
                channel ->
                        call.apply(
                                ClusterGrpc.newBlockingStub(channel)
                                        .withInterceptors(PoolCalls.withKey(pool.keyOrSaved(key)))
                                        .withDeadlineAfter(TIMEOUT_SECONDS, TimeUnit.SECONDS)),
                (address, status) ->
                        "The coordinator at %s returned an error: %s"
                                .formatted(address, SpokenStatus.of(status)));
    }
}
