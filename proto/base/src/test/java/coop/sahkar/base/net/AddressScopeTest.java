package coop.sahkar.base.net;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class AddressScopeTest {
    @ParameterizedTest
    @CsvSource({
        "'', MACHINE",
        "127.8.9.1:1, MACHINE",
        "LOCALHOST:1, MACHINE",
        "a.localhost:1, MACHINE",
        "[::1]:7311, MACHINE",
        "0.0.0.0:7311, MACHINE",
        "[::]:7311, MACHINE",
        "169.254.7.7:1, LINK",
        "[fe80::1]:1, LINK",
        "10.0.0.1:7311, NETWORK",
        "172.16.0.1:1, NETWORK",
        "192.168.1.20:7400, NETWORK",
        "100.64.0.1:1, NETWORK",
        "100.127.0.1:1, NETWORK",
        "[fd00::1]:7311, NETWORK",
        "127.1:1, MACHINE",
        "2130706433:1, MACHINE",
        "0177.0.0.1:1, MACHINE",
        "0x7f.0.0.1:1, MACHINE",
        "localhost.:1, MACHINE",
        "0.1.2.3:1, MACHINE",
        "224.0.0.251:1, MACHINE",
        "255.255.255.255:1, MACHINE",
        "[ff02::1]:1, MACHINE",
        "[::ffff:127.0.0.1]:1, MACHINE",
        "[::127.0.0.1]:1, MACHINE",
        "[fe80::1%nosuch0]:1, LINK",
        "[::ffff:c0a8:101]:1, NETWORK",
        "[64:ff9b::192.168.1.1]:1, NETWORK",
        "[64:ff9b:1::1]:1, NETWORK",
        "[2002:c0a8:101::1]:1, NETWORK",
        "3232235777:1, NETWORK",
        "router:80, NETWORK",
        "printer.local:631, NETWORK",
        "[64:ff9b::203.0.113.9]:1, INTERNET",
        "203.0.113.100:1, INTERNET",
        "01.example:1, INTERNET",
        "100.128.0.1:1, INTERNET",
        "203.0.113.9:443, INTERNET",
        "[2001:db8::1]:443, INTERNET",
        "pool.example:7311, INTERNET",
        "localhost.example:1, INTERNET"
    })
    void classifiesEndpoints(String endpoint, AddressScope scope) {
        assertThat(AddressScope.ofEndpoint(endpoint)).isEqualTo(scope);
    }

    @Test
    void omitsLoopbackAddressesUnlessThereAreNoOthers() {
        assertThat(AddressScope.preferShared(List.of("127.0.0.1:1", "pool.example:1", "0.0.0.0:1")))
                .containsExactly("pool.example:1");
        assertThat(AddressScope.preferShared(List.of("127.0.0.1:1")))
                .containsExactly("127.0.0.1:1");
    }
}
