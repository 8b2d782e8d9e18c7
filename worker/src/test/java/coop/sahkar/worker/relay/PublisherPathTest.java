package coop.sahkar.worker.relay;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.relay.ReachService;
import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.testing.ReservedPort;
import coop.sahkar.testing.TestDefaults;
import io.grpc.Server;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.List;
import org.junit.jupiter.api.Test;

class PublisherPathTest {
    private static final String ID = RelayEndpoint.publisherId(1);
    private static final String RELAY = "sahkar://relay://pool.example:443/" + ID;
    private static final String PEER = "sahkar://relay://pool.example:443/w1";

    private final PublisherPath path = new PublisherPath(Transport.OPEN, TestDefaults.TIME);

    @Test
    void aReachablePublisherIsNotRelayed() throws IOException {
        List<String> chosen = chooseWithListener(ID);
        assertThat(chosen).hasSize(2).doesNotContain(RELAY).endsWith(PEER);
    }

    @Test
    void anotherNodeAtThePublishersAddressIsNotUsed() throws IOException {
        assertThat(chooseWithListener(RelayEndpoint.publisherId(2))).containsExactly(RELAY, PEER);
    }

    @Test
    void anUnreachableEndpointIsDroppedOnlyIfItHasARelay() {
        try (ReservedPort closed = new ReservedPort()) {
            String direct = "sahkar://" + closed.address();
            assertThat(path.choose(List.of(direct, RELAY, PEER))).containsExactly(RELAY, PEER);
            assertThat(path.choose(List.of(direct, PEER))).containsExactly(direct, PEER);
        }
    }

    private List<String> chooseWithListener(String id) throws IOException {
        Server server =
                NettyServerBuilder.forAddress(
                                new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))
                        .addService(new ReachService(id))
                        .build()
                        .start();
        try {
            return path.choose(List.of("sahkar://127.0.0.1:" + server.getPort(), RELAY, PEER));
        } finally {
            server.shutdownNow();
        }
    }
}
