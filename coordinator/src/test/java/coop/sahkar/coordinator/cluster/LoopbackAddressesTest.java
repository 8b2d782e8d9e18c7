package coop.sahkar.coordinator.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class LoopbackAddressesTest {
    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "127.0.0.1:7311",
                "127.8.9.1:1",
                "localhost:7311",
                "LOCALHOST:1",
                "[::1]:7311",
                "0.0.0.0:7311",
                "[::]:7311",
                "a.localhost:1"
            })
    void recognizesLocalOnlyAddresses(String endpoint) {
        assertThat(LoopbackAddresses.isLocalOnly(endpoint)).isTrue();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "10.0.0.1:7311",
                "pool.example:7311",
                "[fd00::1]:7311",
                "localhost.example:1"
            })
    void recognizesRoutableAddresses(String endpoint) {
        assertThat(LoopbackAddresses.isLocalOnly(endpoint)).isFalse();
    }
}
