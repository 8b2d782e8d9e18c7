package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.gateway.core.GatewayException;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.proto.v1.ListModelsRequest;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PoolStatusRequest;
import coop.sahkar.testing.TestDefaults;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.net.InetAddress;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests a gateway in front of a real coordinator without workers. */
class WithCoordinatorTest {
    @TempDir private Path data;

    @Test
    void anEmptyPoolRespondsOverHttpAndGrpc() {
        GatewayOptions options = GatewayOptions.defaults().withAddress("127.0.0.1", 0);
        try (Coordinator coordinator =
                        Coordinator.start(
                                CoordinatorOptions.single("c1", data), TestDefaults.TIME);
                Gateway gateway = Gateway.start(coordinator, options);
                Caller caller = new Caller(gateway.url())) {
            assertThat(caller.get("/health").status()).isEqualTo(200);
            assertThat(caller.get("/health").json().get("leader").stringValue()).isEqualTo("c1");
            assertThat(caller.get("/v1/models").json().get("data").isEmpty()).isTrue();
            assertThat(caller.chat(GatewayFixture.chat("")).status()).isEqualTo(404);
            assertThat(caller.get("/metrics").body())
                    .contains("sahkar_workers_present 0.0")
                    .contains("sahkar_coordinator_leads 1.0")
                    .contains("sahkar_record_bytes ", "sahkar_record_segments_missing 0")
                    .containsPattern("sahkar_disk_free_bytes [1-9]");
            assertGrpcResponds(gateway);
            GatewayOptions taken = options.withAddress("127.0.0.1", gateway.port());
            assertThatThrownBy(() -> Gateway.start(coordinator, taken))
                    .isInstanceOf(GatewayException.class)
                    .hasMessageContaining("cannot listen on 127.0.0.1:" + gateway.port());
        }
    }

    @Test
    void aRestartKeepsApiKeysAndRotatesTheHostKey() {
        String key;
        String host;
        try (Coordinator coordinator =
                Coordinator.start(CoordinatorOptions.single("c1", data), TestDefaults.TIME)) {
            host = HostKey.read(data).orElseThrow();
            ApiKeyAuthenticator.Result.Accepted operator =
                    (ApiKeyAuthenticator.Result.Accepted) identify(coordinator, host);
            key =
                    coordinator
                            .accessControl()
                            .accounts()
                            .createKey(operator.caller(), "asha", "", "", "", Optional.empty())
                            .secret();
        }
        try (Coordinator coordinator =
                Coordinator.start(CoordinatorOptions.single("c1", data), TestDefaults.TIME)) {
            assertThat(identify(coordinator, key))
                    .isInstanceOf(ApiKeyAuthenticator.Result.Accepted.class);
            assertThat(identify(coordinator, host))
                    .isInstanceOf(ApiKeyAuthenticator.Result.Refused.class);
            assertThat(HostKey.read(data)).isPresent();
        }
    }

    private static ApiKeyAuthenticator.Result identify(Coordinator coordinator, String key) {
        return coordinator
                .accessControl()
                .authenticator()
                .authenticate("Bearer " + key, null, InetAddress.getLoopbackAddress());
    }

    private static void assertGrpcResponds(Gateway gateway) {
        ManagedChannel channel =
                NettyChannelBuilder.forAddress("127.0.0.1", gateway.port()).usePlaintext().build();
        try {
            assertThat(
                            ModelsGrpc.newBlockingStub(channel)
                                    .list(ListModelsRequest.getDefaultInstance())
                                    .getModelsCount())
                    .isZero();
            assertThat(
                            PoolGrpc.newBlockingStub(channel)
                                    .status(PoolStatusRequest.getDefaultInstance())
                                    .getCoordinatorId())
                    .isEqualTo("c1");
        } finally {
            channel.shutdownNow();
        }
    }
}
