package coop.sahkar.coordinator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.proto.tls.Hosts;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.CaKeyGrpc;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.GetCaKeyRequest;
import coop.sahkar.proto.v1.RemoveRequest;
import coop.sahkar.proto.v1.ShareCaKeyRequest;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Tests who gets the CA key, and when. */
@SystemStage
class CaKeyTest extends TlsCoordinatorTest {
    private static final String KEY = "tls/authority.pem";

    private Transport enrolSecond() throws IdentityException {
        coordinator.announce("127.0.0.1:" + gateway.port());
        // The second never announces itself here, so the level could not rise after its join.
        await().until(() -> !coordinator.pool().state().cluster().gateways().isEmpty());
        return transport(joining("c2").join(token(Role.COORDINATOR, 1), "c2", List.of()));
    }

    private Coordinator startSecond() {
        return Coordinator.start(
                CoordinatorOptions.single("c2", directory.resolve("c2"))
                        .withJoinAddress("127.0.0.1:" + gateway.port()),
                TestDefaults.TIME);
    }

    private void assertKeyIsRefused(Transport caller, String reason) {
        assertThatThrownBy(() ->
                        CaKeyGrpc.newBlockingStub(channel(caller))
                                .get(GetCaKeyRequest.getDefaultInstance()))
                .hasMessageContaining(reason);
    }

    @Test
    void aNewPoolGivesTheKeyToVotersOnly() throws Exception {
        Transport second = enrolSecond();
        assertKeyIsRefused(second, "voting member");
        assertKeyIsRefused(joined("c1"), "PERMISSION_DENIED");
        try (Coordinator _ = startSecond()) {
            Path copy = directory.resolve("c2").resolve(KEY);
            assertThat(copy).hasSameBinaryContentAs(data.resolve(KEY));
            assertThat(Files.getPosixFilePermissions(copy))
                    .isEqualTo(PosixFilePermissions.fromString("rw-------"));

            var _ =
                    ClusterGrpc.newBlockingStub(channel(operator))
                            .remove(RemoveRequest.newBuilder().setId("c2").build());
            assertKeyIsRefused(second, "voting member");
        }
    }

    @Test
    void anOlderPoolKeepsTheKeyUntilAVoterSharesIt() throws Exception {
        gateway.close();
        coordinator.close();
        Files.delete(data.resolve("tls/share-authority"));
        coordinator = Coordinator.start(CoordinatorOptions.single("c1", data), time);
        gateway = Gateway.start(coordinator, GatewayOptions.defaults().withAddress("127.0.0.1", 0));
        Transport second = enrolSecond();
        var stub = CaKeyGrpc.newBlockingStub(channel(second));
        ShareCaKeyRequest share = ShareCaKeyRequest.getDefaultInstance();
        assertThatThrownBy(() -> stub.share(share)).hasMessageContaining("voting member");
        try (Coordinator keyless = startSecond()) {
            keyless.setCertificateHosts(List.of("second.test"));
            NodeTls tls = keyless.transport().tls().orElseThrow();
            await().until(() -> Hosts.of(tls.credentials().certificate()).contains("second.test"));
            Path copy = directory.resolve("c2").resolve(KEY);
            assertKeyIsRefused(second, "shares no CA key");
            assertThat(copy).doesNotExist();

            assertThat(stub.share(share).getPendingList()).contains("c2");
            await().untilAsserted(() -> assertThat(copy).exists());
        }
    }
}
