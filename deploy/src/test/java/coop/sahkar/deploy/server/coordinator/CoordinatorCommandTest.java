package coop.sahkar.deploy.server.coordinator;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.v1.GroupMember;
import coop.sahkar.proto.v1.GroupReply;
import java.util.Set;
import org.junit.jupiter.api.Test;

class CoordinatorCommandTest {
    /**
     * The others still remember its log position, so it would otherwise look like a healthy
     * follower.
     */
    @Test
    void anUnreachableCoordinatorIsMarked() {
        GroupReply group =
                GroupReply.newBuilder()
                        .setLeaderId("a")
                        .addMembers(member("a", "10.0.0.1:7311"))
                        .addMembers(member("b", "10.0.0.2:7311"))
                        .addMembers(member("c", "10.0.0.3:7311"))
                        .build();
        assertThat(CoordinatorCommand.table(group, Set.of("10.0.0.3:7311")).lines())
                .anyMatch(line -> line.matches("a +leads .*"))
                .anyMatch(line -> line.matches("b +follows .*"))
                .anyMatch(line -> line.matches("c +does not answer .*"));
    }

    private static GroupMember member(String id, String gateway) {
        return GroupMember.newBuilder().setId(id).setGateway(gateway).build();
    }
}
