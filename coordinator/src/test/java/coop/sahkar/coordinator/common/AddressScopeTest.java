package coop.sahkar.coordinator.common;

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
