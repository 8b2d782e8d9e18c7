package coop.sahkar.deploy.lab.faults;

import coop.sahkar.deploy.server.network.NamespaceNetwork;
import java.io.IOException;
import java.util.List;
import java.util.random.RandomGenerator;

/**
 * The ways in which the network between coordinators is partitioned. The constant names appear in
 * JSON output.
 */
public enum PartitionKind {
    /** The leader and the other coordinators cannot reach each other; clients reach all of them. */
    LEADER_ALONE("leader isolated"),
    /**
     * The leader is fully disconnected: the majority continues without it, and no client reaches
     * it.
     */
    LEADER_GONE("leader disconnected"),
    /** The leader's traffic to the other coordinators is dropped; theirs arrives. */
    LEADER_UNHEARD("leader cannot send"),
    /** The other coordinators' traffic to the leader is dropped; its own arrives. */
    LEADER_DEAF("leader cannot receive"),
    /**
     * One follower and the other coordinators cannot reach each other; clients reach all of them.
     */
    FOLLOWER_ALONE("follower isolated"),
    /** The leader and one follower cannot reach each other; the others reach both. */
    TWO_APART("leader and one follower separated");

    private final String description;

    PartitionKind(String description) {
        this.description = description;
    }

    public String description() {
        return description;
    }

    /** Applies this partition to the network. */
    void apply(NamespaceNetwork network, List<String> ids, String leader, RandomGenerator random)
            throws IOException {
        List<String> others = ids.stream().filter(id -> !id.equals(leader)).toList();
        String follower = others.get(random.nextInt(others.size()));
        switch (this) {
            case LEADER_ALONE -> separate(network, leader, others);
            case LEADER_GONE -> network.unplug(leader);
            case LEADER_UNHEARD -> {
                for (String other : others) {
                    network.drop(leader, other);
                }
            }
            case LEADER_DEAF -> {
                for (String other : others) {
                    network.drop(other, leader);
                }
            }
            case FOLLOWER_ALONE ->
                    separate(
                            network,
                            follower,
                            ids.stream().filter(id -> !id.equals(follower)).toList());
            case TWO_APART -> separate(network, leader, List.of(follower));
        }
    }

    private static void separate(NamespaceNetwork network, String id, List<String> others)
            throws IOException {
        for (String other : others) {
            network.drop(id, other);
            network.drop(other, id);
        }
    }
}
