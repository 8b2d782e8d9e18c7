package coop.sahkar.coordinator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.linecorp.armeria.client.WebClient;
import com.linecorp.armeria.common.AggregatedHttpResponse;
import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.coordinator.cluster.ClusterClient;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.raft.RaftNode;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.coordinator.state.Cluster;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.ListModelsRequest;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.testing.SystemStage;
import io.grpc.ManagedChannel;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests coordinators whose pool is below {@link FeatureLevel#BASELINE}. */
class BelowBaselineTest {
    private static final int OLD_LEVEL = FeatureLevel.BASELINE - 1;
    private static final String ADVICE = "upgrade the other coordinators";
    private static final Time TIME = Fixtures.ELECTION_TIME;

    @TempDir private Path directory;
    private final AtomicLong commandIds = new AtomicLong();

    /** A coordinator of an older release, of which only the Raft server runs. */
    private record OldMember(DataDirectory data, RaftNode node, RatisLog log)
            implements AutoCloseable {
        @Override
        public void close() {
            log.close();
            data.close();
        }
    }

    @Test
    void aNewPoolIsReadyWhenItsStartReturns() throws IOException {
        try (Coordinator coordinator = Coordinator.start(options("a"), TIME)) {
            assertThat(cluster(coordinator).level()).isEqualTo(FeatureLevel.SUPPORTED);
            assertThat(coordinator.unreadiness()).isEmpty();
        }
    }

    @Test
    void aSoleCoordinatorForgetsFormerMembersAndKeepsItsAddressAndSettings() throws IOException {
        TreeMap<String, String> settings = new TreeMap<>(Map.of("public-address", "pool.example"));
        CoordinatorOptions options = options("a");
        try (OldMember old = openOld(options, Identity.founder("a"))) {
            old.log().catchUp(options.startTimeoutMillis());
            raiseToOldLevel(old, "a", "former");
            announce(old, new CoordinatorRecord("a", "127.0.0.1:1", OLD_LEVEL, "", settings));
        }
        try (Coordinator coordinator = Coordinator.start(options, TIME)) {
            Cluster cluster = cluster(coordinator);
            assertThat(cluster.level()).isEqualTo(FeatureLevel.SUPPORTED);
            assertThat(cluster.gateways()).containsExactly("127.0.0.1:1");
            assertThat(cluster.coordinators().values())
                    .extracting(CoordinatorRecord::settings)
                    .containsExactly(settings);
        }
    }

    @Test
    @SystemStage
    void aGroupServesOnlyOnceItsLastMemberIsUpgraded() throws IOException {
        CoordinatorOptions first = options("a");
        CoordinatorOptions second = options("b");
        OldMember older = startOldGroup(first, second);
        try (Coordinator upgraded = Coordinator.start(first, TIME);
                Gateway gateway =
                        Gateway.start(
                                upgraded, GatewayOptions.defaults().withAddress("127.0.0.1", 0))) {
            try (older) {
                upgraded.announce("127.0.0.1:" + gateway.port());
                await().until(() -> !cluster(upgraded).gateways().isEmpty());
                assertServesOnlyMembership(upgraded, gateway);
            }
            try (Coordinator last = Coordinator.start(second, TIME)) {
                last.announce("127.0.0.1:1");
                await().until(() -> get(gateway, "/health/ready").status().isSuccess());
                assertThat(get(gateway, "/v1/models").status().code()).isEqualTo(200);
                assertThat(cluster(upgraded).level()).isEqualTo(FeatureLevel.SUPPORTED);
            }
        }
    }

    private static void assertServesOnlyMembership(Coordinator coordinator, Gateway gateway) {
        for (String path : List.of("/health/ready", "/v1/models", "/api/tags", "/")) {
            AggregatedHttpResponse response = get(gateway, path);
            assertThat(response.status().code()).as(path).isEqualTo(503);
            assertThat(response.contentUtf8()).as(path).contains(ADVICE);
        }
        assertThat(get(gateway, "/health/live").status().code()).isEqualTo(200);
        assertThat(get(gateway, "/metrics").status().code()).isEqualTo(200);
        String address = "127.0.0.1:" + gateway.port();
        assertThat(new ClusterClient(address, Transport.OPEN, TIME).group().getLevel())
                .isEqualTo(OLD_LEVEL);
        ManagedChannel channel = Transport.OPEN.to(address, PeerRule.COORDINATOR).build();
        try {
            assertThatThrownBy(() ->
                            ModelsGrpc.newBlockingStub(channel)
                                    .list(ListModelsRequest.getDefaultInstance()))
                    .hasMessageStartingWith("UNAVAILABLE")
                    .hasMessageContaining(ADVICE);
        } finally {
            channel.shutdownNow();
        }
        assertThat(coordinator.invitations().createFounderLink(gateway.url()))
                .as("a write that does not pass the gateway")
                .isEmpty();
    }

    /** Forms a group at the old level, stops its first member, and returns the second. */
    private OldMember startOldGroup(CoordinatorOptions first, CoordinatorOptions second) {
        try (OldMember founder = openOld(first, Identity.founder(first.id()))) {
            founder.log().catchUp(first.startTimeoutMillis());
            OldMember joiner =
                    openOld(second, new Identity(second.id(), founder.node().groupId(), true));
            founder.log().members().add(joiner.node().self(), List.of(first.id()));
            raiseToOldLevel(founder, first.id(), second.id());
            return joiner;
        }
    }

    private OldMember openOld(CoordinatorOptions options, Identity identity) {
        DataDirectory data =
                DataDirectory.open(options.dataDirectory(), options.id(), () -> identity);
        RaftNode node = RaftNodeResolver.resolve(options, data);
        RatisLog log =
                RatisLog.open(
                        node,
                        data.log(),
                        () -> new CommandId(1, commandIds.incrementAndGet()),
                        Transport.OPEN,
                        TIME);
        return new OldMember(data, node, log);
    }

    private static void raiseToOldLevel(OldMember member, String... ids) {
        for (String id : ids) {
            announce(member, new CoordinatorRecord(id, "", OLD_LEVEL, ""));
        }
        assertThat(member.log().propose(new Command.RaiseLevel(OLD_LEVEL))).isEmpty();
    }

    private static void announce(OldMember member, CoordinatorRecord record) {
        assertThat(member.log().propose(new Command.AnnounceCoordinator(record))).isEmpty();
    }

    private CoordinatorOptions options(String id) throws IOException {
        return CoordinatorOptions.single(id, directory.resolve(id))
                .withRaft("127.0.0.1", FreePort.pick());
    }

    private static Cluster cluster(Coordinator coordinator) {
        return coordinator.pool().state().cluster();
    }

    private static AggregatedHttpResponse get(Gateway gateway, String path) {
        return WebClient.of(gateway.url()).blocking().get(path);
    }
}
