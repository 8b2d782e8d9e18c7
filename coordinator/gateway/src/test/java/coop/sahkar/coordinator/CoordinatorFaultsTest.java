package coop.sahkar.coordinator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.common.net.HostAndPort;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.coordinator.limits.QuotaRequest;
import coop.sahkar.coordinator.limits.Workload;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.v1.NodeReference;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.Test;

/** Coordinators with certificates notice a wrong clock, and that a recovery has replaced them. */
@SystemStage
class CoordinatorFaultsTest extends TlsCoordinatorTest {
    private static final List<String> OTHERS = List.of("c2", "c3");

    private void enrol() throws IdentityException {
        coordinator.announce("127.0.0.1:" + gateway.port());
        await().until(() -> !coordinator.pool().state().cluster().gateways().isEmpty());
        for (String id : OTHERS) {
            var _ = joining(id).join(token(Role.COORDINATOR, 1), id, List.of());
        }
    }

    private Coordinator join(String id, Time clock) {
        return Coordinator.start(
                CoordinatorOptions.single(id, directory.resolve(id))
                        .withJoinAddress("127.0.0.1:" + gateway.port()),
                clock);
    }

    @Test
    void aFollowerWithAWrongClockStillSharesTheLimits() throws Exception {
        enrol();
        try (ManualTime slow =
                        new ManualTime(
                                        time.now().minus(Duration.ofMinutes(3)),
                                        TestDefaults.TIMEOUT_FACTOR)
                                .resume();
                Coordinator follower = join("c2", slow)) {
            follower.announce("127.0.0.1:" + FreePort.pick());
            await().until(() -> {
                var _ =
                        follower.accessControl()
                                .allowances()
                                .acquire(
                                        new QuotaRequest(
                                                UUID.randomUUID().toString(),
                                                "asha",
                                                0,
                                                0,
                                                Workload.BATCH))
                                .join();
                return coordinator.accessControl().usage().get().orElseThrow().stream()
                        .anyMatch(used -> used.account().equals("asha"));
            });
        }
    }

    @Test
    void revokedFormerMembersNeverServeAgain() throws Exception {
        enrol();
        int port = gateway.port();
        try (Coordinator _ = join("c2", time);
                Coordinator _ = join("c3", time)) {
            gateway.close();
            coordinator.close();
        }
        assertThat(QuorumRecovery.recover(data, _ -> {}, time)).isEqualTo(OTHERS);
        coordinator = Coordinator.start(CoordinatorOptions.single("c1", data), time);
        gateway =
                Gateway.start(
                        coordinator,
                        GatewayOptions.defaults()
                                .withAddress("127.0.0.1", port)
                                .withVisitorVisibility(PageVisibility.NOTHING));
        for (String id : OTHERS) {
            var _ =
                    identity(operator)
                            .revoke(
                                    NodeReference.newBuilder()
                                            .setRole(Role.COORDINATOR.toWire())
                                            .setId(id)
                                            .build());
        }

        assertNeitherStarts();
        gateway.close();
        assertNeitherStarts();
    }

    private void assertNeitherStarts() {
        try (ExecutorService together = Executors.newVirtualThreadPerTaskExecutor()) {
            assertThat(
                            OTHERS.stream()
                                    .map(id -> together.submit(() -> restart(id).close()))
                                    .toList())
                    .allSatisfy(start ->
                            assertThatThrownBy(start::get)
                                    .hasMessageContaining("removed from the pool by a recovery"));
        }
    }

    private Coordinator restart(String id) {
        Path folder = directory.resolve(id);
        HostAndPort raft =
                HostAndPort.fromString(
                        LastKnownMembership.read(folder).orElseThrow().raftEndpoint());
        return Coordinator.start(
                CoordinatorOptions.single(id, folder).withRaft(raft.getHost(), raft.getPort()),
                time);
    }
}
