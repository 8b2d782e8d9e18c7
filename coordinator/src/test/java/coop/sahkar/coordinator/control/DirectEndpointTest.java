package coop.sahkar.coordinator.control;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.net.AddressScope;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Which addresses a coordinator probes and hands out. Nothing is dialed or looked up. */
class DirectEndpointTest {
    private static final List<InetAddress> OWN = addresses("10.0.0.1 203.0.113.1");

    @ParameterizedTest
    @CsvSource({
        // origin, advertised host, its addresses, the pool's scope, what is handed out (? after a
        // probe)
        "198.51.100.7, 198.51.100.7, 198.51.100.7, INTERNET, 198.51.100.7:7400",
        "198.51.100.7, 127.0.0.1, 127.0.0.1, INTERNET, ''",
        "198.51.100.7, 192.168.1.1, 192.168.1.1, INTERNET, ''",
        "198.51.100.7, 169.254.7.7, 169.254.7.7, INTERNET, ''",
        "198.51.100.7, 100.64.0.1, 100.64.0.1, INTERNET, ''",
        "198.51.100.7, [fd00::1], fd00::1, INTERNET, ''",
        "198.51.100.7, 0.0.0.0, 0.0.0.0, INTERNET, ''",
        "198.51.100.7, 203.0.113.1, 203.0.113.1, INTERNET, ''",
        "198.51.100.7, home.example, 192.168.1.1, INTERNET, ''",
        "198.51.100.7, home.example, 127.0.1.1, INTERNET, ''",
        "198.51.100.7, home.example, '', INTERNET, ''",
        "198.51.100.7, home.example, 2001:db8::7 192.168.1.1 198.51.100.7, INTERNET, 198.51.100.7:7400 [2001:db8::7]:7400",
        "198.51.100.7, 0177.0.0.1, 177.0.0.1, INTERNET, 177.0.0.1:7400",
        "10.0.0.7, 10.0.0.7, 10.0.0.7, NETWORK, 10.0.0.7:7400",
        "10.0.0.7, 10.0.0.7, 10.0.0.7, INTERNET, ''",
        "10.0.0.7, worker, 10.0.0.7, NETWORK, 10.0.0.7:7400",
        "10.0.0.7, worker, 127.0.1.1, NETWORK, ''",
        "100.64.0.7, 192.168.1.1, 192.168.1.1, NETWORK, 192.168.1.1:7400?",
        "127.0.0.1, 127.0.0.1, 127.0.0.1, MACHINE, 127.0.0.1:7400",
        "127.0.0.1, 127.0.0.1, 127.0.0.1, NETWORK, ''",
        "127.0.0.1, debian, 127.0.1.1, NETWORK, debian:7400",
        "127.0.0.1, debian.example, 127.0.1.1, INTERNET, ''",
        "127.0.0.1, 203.0.113.1, 203.0.113.1, INTERNET, 203.0.113.1:7400"
    })
    void aWorkerWithoutARelayIsDialedOnlyWithinItsScope(
            String origin, String host, String resolved, AddressScope pool, String expected) {
        assertThat(candidates(origin, host, resolved, pool, true)).isEqualTo(expected);
    }

    @ParameterizedTest
    @CsvSource({
        "198.51.100.7, 198.51.100.7, INTERNET, 198.51.100.7:7400?",
        "198.51.100.7, 127.0.0.1, INTERNET, ''",
        "198.51.100.7, 10.0.0.9, INTERNET, ''",
        "10.0.0.7, 169.254.7.7, NETWORK, ''",
        "127.0.0.1, 203.0.113.1, NETWORK, 203.0.113.1:7400?",
        "127.0.0.1, 203.0.113.1, INTERNET, ''"
    })
    void onlyAnAddressThatCouldBeHandedOutIsProbed(
            String origin, String host, AddressScope pool, String expected) {
        assertThat(candidates(origin, host, host, pool, false)).isEqualTo(expected);
    }

    @ParameterizedTest
    @CsvSource({
        // source, listed as a proxy, dialed, its addresses, the gateway's socket, location, proxied
        "127.0.0.1, true, 127.0.0.1:7311, 127.0.0.1, 127.0.0.1, MACHINE, false",
        "127.0.0.1, false, debian:7311, 127.0.1.1, 127.0.1.1, MACHINE, false",
        "203.0.113.1, false, pool.example:7311, 203.0.113.1, 203.0.113.1, MACHINE, false",
        "10.0.0.7, false, 10.0.0.1:7311, 10.0.0.1, 10.0.0.1, NETWORK, false",
        "10.0.0.7, false, debian:7311, 127.0.1.1, 10.0.0.1, NETWORK, false",
        "10.0.0.7, false, unknown.example:7311, '', 10.0.0.1, NETWORK, false",
        "198.51.100.7, false, pool.example:443, 203.0.113.9, 10.0.0.1, INTERNET, false",
        "127.0.0.2, false, localhost:7311, 127.0.0.1, 127.0.0.1, INTERNET, true",
        "127.0.0.1, false, pool.example:443, 203.0.113.1, 127.0.0.1, INTERNET, true",
        "127.0.0.1, false, 10.0.0.1:443, 10.0.0.1, 127.0.0.1, NETWORK, true",
        "10.0.0.5, false, pool.example:7311, 203.0.113.9, 10.0.0.1, INTERNET, true",
        "10.0.0.5, true, 10.0.0.1:7311, 10.0.0.1, 10.0.0.1, INTERNET, true",
        "203.0.113.9, false, pool.example:443, 203.0.113.9, 203.0.113.1, INTERNET, true"
    })
    void aProxysAddressIsNotTheWorkersLocation(
            String source,
            boolean listed,
            String dialed,
            String resolved,
            String socket,
            AddressScope scope,
            boolean proxied) {
        PeerOrigin observed = from(source);
        assertThat(
                        PeerOrigin.of(
                                observed,
                                listed,
                                dialed,
                                addresses(resolved),
                                new InetSocketAddress(InetAddress.ofLiteral(socket), 7311)))
                .isEqualTo(new PeerOrigin(observed.address(), scope, proxied));
    }

    private static String candidates(
            String origin, String host, String resolved, AddressScope pool, boolean relayNever) {
        return DirectEndpoint.candidates(
                        host + ":7400",
                        addresses(resolved),
                        from(origin),
                        pool,
                        relayNever,
                        OWN::contains)
                .stream()
                .map(candidate -> candidate.endpoint() + (candidate.needsProbe() ? "?" : ""))
                .collect(Collectors.joining(" "));
    }

    private static PeerOrigin from(String source) {
        InetAddress address = InetAddress.ofLiteral(source);
        return new PeerOrigin(
                address,
                OWN.contains(address) ? AddressScope.MACHINE : AddressScope.of(address),
                false);
    }

    private static List<InetAddress> addresses(String literals) {
        return Stream.of(literals.split(" "))
                .filter(text -> !text.isEmpty())
                .map(InetAddress::ofLiteral)
                .toList();
    }
}
