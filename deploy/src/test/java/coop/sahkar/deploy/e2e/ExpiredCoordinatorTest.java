package coop.sahkar.deploy.e2e;

import static coop.sahkar.testing.TestDefaults.TIME;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.datafolder.CaBootstrap;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.identity.CoordinatorIdentity;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.command.Command.EnrolNode;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.proto.tls.CertificateAuthority;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@SystemStage
class ExpiredCoordinatorTest {
    @Test
    void renewsAtAPeerBeforeItOpensItsLog(@TempDir Path scratch) throws Exception {
        List<String> hosts = List.of("127.0.0.1");
        long longAgo = TIME.unixMillis() - 2 * CertificateAuthority.USUAL_LIFETIME_MILLIS;
        CoordinatorOptions options = EmbeddedCoordinator.options(scratch, "c1");
        CertificateAuthority authority =
                CaBootstrap.create(options.dataDirectory(), "coop", "c1", hosts, longAgo)
                        .authority(new SecureRandom())
                        .orElseThrow();
        EmbeddedCoordinator peer = EmbeddedCoordinator.start(options, hosts.getFirst(), 0, TIME);
        try {
            NodeFolder folder = NodeFolder.in(scratch.resolve("c2"));
            NodeName name = NodeName.of("coop", Role.COORDINATOR, "c2", folder.key().open());
            NodeRecord node =
                    new NodeRecord(
                            name.role(),
                            name.id(),
                            name.enrolment(),
                            new Encoded(folder.key().open()),
                            longAgo);
            assertThat(((ReplicatedLog) peer.coordinator().pool()).propose(new EnrolNode(node, "")))
                    .isEmpty();
            folder.keep(
                    CaBootstrap.issue(authority, name, hosts, longAgo), List.of(peer.address()));

            CoordinatorIdentity.read(scratch.resolve("c2"), "c2", TIME).close();

            assertThat(folder.credentials().orElseThrow().renewAtMillis())
                    .isGreaterThan(TIME.unixMillis());
        } finally {
            peer.close();
        }
    }
}
