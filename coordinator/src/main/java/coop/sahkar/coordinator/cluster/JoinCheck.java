package coop.sahkar.coordinator.cluster;

import coop.sahkar.base.net.AddressScope;
import coop.sahkar.coordinator.raft.RaftMembers;
import coop.sahkar.coordinator.raft.RaftNode;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.proto.v1.GroupMember;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * Checks that a joining coordinator and every member reach each other's Raft address. The joining
 * coordinator runs the check.
 *
 * @param raft the local Raft server
 * @param joiner the joining coordinator
 * @param remote whether it is on another machine than the member that it contacts
 */
record JoinCheck(
        RaftMembers raft, RaftNode.Address joiner, List<GroupMember> members, boolean remote) {
    /** True if {@code host:port} is known to be on another machine. */
    static boolean isRemote(String endpoint) {
        var addresses = AddressScope.resolve(endpoint);
        return !addresses.isEmpty() && addresses.stream().noneMatch(AddressScope::isOnThisMachine);
    }

    /**
     * Runs the check.
     *
     * @param restartCommand supplies the command that gives the contacted member a routable address
     * @throws JoinRefusedException if it fails
     */
    void run(Supplier<String> restartCommand) {
        for (GroupMember member : members) {
            Optional<String> error = raft.probe(member.getId(), member.getRaft());
            if (isUnroutable(member.getRaft()) && error.isPresent()) {
                throw refusal(
                        "coordinator %s has the Raft address %s, which other machines cannot dial.\n%s, keeping any other options:\n  %s"
                                .formatted(
                                        member.getId(),
                                        member.getRaft(),
                                        restartAdvice(),
                                        restartCommand.get()));
            }
            if (error.isPresent()) {
                throw refusal(
                        "coordinator %s cannot be reached at its Raft address %s (%s).\n%s"
                                .formatted(
                                        member.getId(),
                                        member.getRaft(),
                                        error.get(),
                                        unreachableAdvice(member, restartCommand)));
            }
        }
        if (isUnroutable(joiner.endpoint())
                && members.stream().anyMatch(member -> isRemote(member.getRaft()))) {
            throw refusal(
                    "its Raft address is %s, which other machines cannot dial."
                            .formatted(joiner.endpoint()));
        }
        for (GroupMember member : members) {
            Optional<String> error = raft.probeFrom(member.getId(), member.getRaft(), joiner);
            if (error.isPresent()) {
                throw refusal(
                        "coordinator %s cannot reach this one at %s (%s).\nAllow TCP connections from %1$s to that address in the firewalls, or choose an address that it can reach with --raft-listen."
                                .formatted(member.getId(), joiner.endpoint(), error.get()));
            }
        }
    }

    private String restartAdvice() {
        return members.size() == 1
                ? "On its machine, restart it with this command"
                : "Only a sole coordinator can change its address. Remove all but the contacted one with 'sahkar coordinator remove ID', and restart that one with this command";
    }

    private String unreachableAdvice(GroupMember member, Supplier<String> restartCommand) {
        String firewall =
                "Allow TCP connections from this machine to that address in the firewalls.";
        return firewall
                + switch (members.size()) {
                    case 1 -> otherAddressAdvice(member, restartCommand.get());
                    case 2 ->
                            " If it is down, the pool has no quorum: "
                                    + LogUnavailableException.QUORUM_ADVICE
                                    + ".";
                    default ->
                            " If it is down, start it, or run this on a member:\n  sahkar coordinator remove "
                                    + member.getId();
                };
    }

    private static String otherAddressAdvice(GroupMember member, String command) {
        return command.contains(member.getRaft())
                ? ""
                : " If the address is wrong, restart that coordinator with:\n  " + command;
    }

    private boolean isUnroutable(String endpoint) {
        return remote && AddressScope.ofEndpoint(endpoint) == AddressScope.MACHINE;
    }

    private JoinRefusedException refusal(String reason) {
        return new JoinRefusedException(reason, isUnroutable(joiner.endpoint()));
    }
}
