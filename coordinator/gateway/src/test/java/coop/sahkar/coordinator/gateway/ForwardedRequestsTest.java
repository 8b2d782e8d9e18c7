package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.gateway.core.TrustedProxies;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.GroupRequest;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PoolStatusRequest;
import coop.sahkar.proto.v1.RemoveRequest;
import coop.sahkar.testing.TestDefaults;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.stub.MetadataUtils;
import java.net.http.HttpRequest;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The address by which a caller without a key is counted. The test plays the proxy. */
class ForwardedRequestsTest {
    private static final String HEADER = "x-forwarded-for";

    @RegisterExtension
    static final GatewayFixture.Shared SERVER =
            new GatewayFixture.Shared(trusting("127.0.0.1", "10.0.0.0/24"));

    private final GatewayFixture fixture = SERVER.get();

    private static GatewayOptions trusting(String... proxies) {
        return GatewayFixture.OPTIONS.withTrustedProxies(TrustedProxies.parse(List.of(proxies)));
    }

    @BeforeEach
    void addHead() {
        fixture.head("w1", ScriptedHead.replying("Hello"));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "192.0.2.1 | 192.0.2.1",
                "192.0.2.1:4711 | 192.0.2.1",
                "198.51.100.9, 192.0.2.1 | 192.0.2.1",
                "198.51.100.9, 192.0.2.1, 10.0.0.7 | 192.0.2.1",
                "10.0.0.8, 192.0.2.1 | 192.0.2.1",
                "[, not an address,, 192.0.2.1 | 192.0.2.1",
                "10.0.0.8, 10.0.0.7 | 10.0.0.8",
                "::ffff:192.0.2.1 | 192.0.2.1",
                "2001:db8:0:1:2:3:4:5 | 2001:db8:0:1:0:0:0:0",
                "[2001:db8:0:1::9]:4711 | 2001:db8:0:1:0:0:0:0",
                "unknown | 127.0.0.1"
            })
    void theRightmostUntrustedEntryIsTheCaller(String header, String caller) {
        assertThat(chat(fixture, HEADER, header).status()).isEqualTo(200);
        assertThat(callers(fixture)).containsExactly(caller);
    }

    @Test
    void repeatedHeadersFormOneList() {
        chat(fixture, HEADER, "198.51.100.9", HEADER, "192.0.2.1");
        assertThat(callers(fixture)).containsExactly("192.0.2.1");
    }

    @Test
    void headersThatProxiesPassOnUnchangedAreIgnored() {
        chat(fixture, "forwarded", "for=198.51.100.9", HEADER, "192.0.2.1");
        chat(fixture, "forwarded", "for=198.51.100.9", "x-real-ip", "198.51.100.9");
        assertThat(callers(fixture)).containsExactlyInAnyOrder("192.0.2.1", "127.0.0.1");
    }

    @Test
    void aMalformedEntryOfTheProxyDoesNotPromoteTheCallersClaim() {
        Caller.Reply reply = chat(fixture, HEADER, "198.51.100.9, unix:");
        assertThat(reply.status()).isEqualTo(400);
        assertThat(reply.body()).contains("X-Forwarded-For");
        assertThat(callers(fixture)).isEmpty();
    }

    @Test
    void theHeaderOfAnUntrustedPeerIsIgnored() {
        try (GatewayFixture other = new GatewayFixture(trusting("10.0.0.0/24"))) {
            other.head("w1", ScriptedHead.replying("Hello"));
            chat(other, HEADER, "192.0.2.1, 10.0.0.7");
            assertThat(callers(other)).containsExactly("127.0.0.1");
        }
    }

    @Test
    void grpcCallsUseTheForwardedAddress() {
        ManagedChannel channel = forwardingChannel(fixture.gateway);
        try {
            GenerateRequest request =
                    GenerateRequest.newBuilder()
                            .setModel(ScriptedPool.NAME)
                            .setPrompt("Hi")
                            .build();
            GenerationGrpc.newBlockingStub(channel).generate(request).forEachRemaining(_ -> {});
        } finally {
            channel.shutdownNow();
        }
        assertThat(callers(fixture)).containsExactly("192.0.2.1");
    }

    @Test
    void withoutTlsNodeServicesAreNotServedThroughAProxy(@TempDir Path data) {
        CoordinatorOptions options = CoordinatorOptions.single("c1", data).withRaft("127.0.0.1", 0);
        try (Coordinator coordinator = Coordinator.start(options, TestDefaults.TIME);
                Gateway gateway = Gateway.start(coordinator, trusting("127.0.0.1"))) {
            ManagedChannel channel = forwardingChannel(gateway);
            try {
                ClusterGrpc.ClusterBlockingStub cluster = ClusterGrpc.newBlockingStub(channel);
                assertThatThrownBy(() -> cluster.group(GroupRequest.getDefaultInstance()))
                        .hasMessageContaining("API key");
                assertThat(
                                PoolGrpc.newBlockingStub(channel)
                                        .status(PoolStatusRequest.getDefaultInstance())
                                        .getCoordinatorId())
                        .isEqualTo("c1");
                assertThatThrownBy(() -> cluster.remove(RemoveRequest.getDefaultInstance()))
                        .hasMessageContaining("PERMISSION_DENIED: a proxy is in the way");
            } finally {
                channel.shutdownNow();
            }
        }
    }

    private static ManagedChannel forwardingChannel(Gateway gateway) {
        Metadata headers = new Metadata();
        headers.put(Metadata.Key.of(HEADER, Metadata.ASCII_STRING_MARSHALLER), "192.0.2.1");
        return NettyChannelBuilder.forAddress("127.0.0.1", gateway.port())
                .usePlaintext()
                .intercept(MetadataUtils.newAttachHeadersInterceptor(headers))
                .build();
    }

    private static Caller.Reply chat(GatewayFixture server, String... headers) {
        HttpRequest plain =
                server.caller.postRequest("/v1/chat/completions", GatewayFixture.chat(""));
        return server.caller.send(
                HttpRequest.newBuilder(plain, (_, _) -> true).headers(headers).build());
    }

    /** Returns the accounts that the rate limiter has counted a request for in this minute. */
    private static List<String> callers(GatewayFixture server) {
        return server.pool.accessControl().usage().get().orElseThrow().stream()
                .filter(usage -> usage.requestsThisMinute() > 0)
                .map(usage -> usage.account())
                .toList();
    }
}
