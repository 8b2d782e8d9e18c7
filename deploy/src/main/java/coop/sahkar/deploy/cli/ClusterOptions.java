package coop.sahkar.deploy.cli;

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

/** Which pool's coordinators a command is about, and by what right it asks them. */
final class ClusterOptions {
    private static final int TIMEOUT_SECONDS = 60;

    @Mixin private PoolDataOptions pool = new PoolDataOptions();

    /** What the first coordinator says that answers. */
    <T> T first(Function<ClusterGrpc.ClusterBlockingStub, T> question) {
        return first(pool, question);
    }

    /** Where coordinators are that do not answer. */
    Set<String> silent(GroupReply group) throws InterruptedException {
        Map<String, Optional<PoolStatus>> answers =
                CoordinatorStatuses.ask(gateways(group), pool.transport());
        answers.values().removeIf(Optional::isPresent);
        return answers.keySet();
    }

    /** Where coordinators are, but for those that have not said so. */
    static List<String> gateways(GroupReply group) {
        return group.getMembersList().stream()
                .map(GroupMember::getGateway)
                .filter(at -> !at.isEmpty())
                .toList();
    }

    static <T> T first(PoolOptions pool, Function<ClusterGrpc.ClusterBlockingStub, T> question) {
        return PoolCalls.first(
                pool.addresses(),
                pool.operatorTransport(),
                channel ->
                        question.apply(
                                ClusterGrpc.newBlockingStub(channel)
                                        .withDeadlineAfter(TIMEOUT_SECONDS, TimeUnit.SECONDS)),
                (address, said) ->
                        "The coordinator at %s says: %s".formatted(address, SpokenStatus.of(said)));
    }
}
