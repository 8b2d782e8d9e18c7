package coop.sahkar.coordinator.control.workers;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.net.AddressScope;
import coop.sahkar.coordinator.control.PeerOrigin;
import coop.sahkar.proto.v1.RendezvousReply;
import coop.sahkar.proto.v1.RendezvousRequest;
import java.net.InetAddress;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What a worker learns of its peer. */
class DirectLinksServiceTest {
    private static final RendezvousRequest PEER =
            RendezvousRequest.newBuilder().setPort(7400).addLanAddresses("192.168.1.5").build();

    private static PeerOrigin at(String address) {
        InetAddress origin = InetAddress.ofLiteral(address);
        return new PeerOrigin(origin, AddressScope.of(origin), false);
    }

    @ParameterizedTest
    @CsvSource({
        "198.51.100.1, 198.51.100.2, 198.51.100.1, 0",
        "198.51.100.1, 198.51.100.1, 198.51.100.1, 1",
        "198.51.100.1, 127.0.0.1, 198.51.100.1, 0",
        "192.168.1.5, 198.51.100.2, '', 0",
        "127.0.0.1, 10.0.0.2, '', 0"
    })
    void privateAddressesStayInTheirNetwork(
            String peer, String viewer, String observed, int lanAddresses) {
        RendezvousReply reply = DirectLinksService.describe(PEER, at(peer), 40_000, at(viewer));

        assertThat(reply.getObservedAddress()).isEqualTo(observed);
        assertThat(reply.getLanAddressesCount()).isEqualTo(lanAddresses);
    }

    @ParameterizedTest
    @CsvSource({"127.0.0.2, ''", "10.0.0.5, ''", "198.51.100.1, 198.51.100.1"})
    void workersBehindOneProxyAreNotInOneHome(String proxy, String observed) {
        PeerOrigin proxied =
                new PeerOrigin(InetAddress.ofLiteral(proxy), AddressScope.INTERNET, true);
        for (PeerOrigin viewer : List.of(proxied, PeerOrigin.LOCAL)) {
            RendezvousReply reply = DirectLinksService.describe(PEER, proxied, 40_000, viewer);

            assertThat(reply.getObservedAddress()).isEqualTo(observed);
            assertThat(reply.getLanAddressesList()).isEmpty();
        }
    }
}
