package coop.sahkar.coordinator.gateway.core;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import java.net.InetAddress;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class TrustedProxiesTest {
    @ParameterizedTest
    @CsvSource({
        "127.0.0.1, 127.0.0.1, true",
        "127.0.0.1, 127.0.0.2, false",
        "' 10.1.2.3/16 ', 10.1.255.255, true",
        "10.1.0.0/16, 10.2.0.0, false",
        "10.1.0.0/16, ::10.1.0.1, false",
        "192.0.2.128/25, 192.0.2.255, true",
        "192.0.2.128/25, 192.0.2.127, false",
        "localhost, ::1, true",
        "localhost, 127.0.0.1, true",
        "[::1], ::1, true",
        "::1, 127.0.0.1, false",
        "2001:db8::5, 2001:db8::6, false",
        "2001:db8::/32, 2001:db8:ffff::1, true",
        "2001:db8::/32, 2001:db9::1, false",
        "fd00:0:0:1::/64, fd00:0:0:1:ffff::1, true",
        "fd00:0:0:1::/64, fd00:0:0:2::1, false",
        "fd00::/112, fd00::1:0, false"
    })
    void matchesAddressesAndRanges(String entry, String address, boolean trusted) {
        assertThat(TrustedProxies.parse(List.of(entry)).contains(InetAddress.ofLiteral(address)))
                .isEqualTo(trusted);
    }

    @ParameterizedTest
    @CsvSource({
        "proxy.example, not an IP address",
        "127.0.0.1:443, without a port",
        "443, not an IP address",
        "10.1, not an IP address",
        "10.0.0.256, not an IP address",
        "10.0.0.0/33, between 1 and 32",
        "10.0.0.0/, between 1 and 32",
        "::1/129, between 1 and 128",
        "0.0.0.0/0, any address",
        "0.0.0.0, any address",
        "::/0, any address"
    })
    void rejectsOtherValues(String entry, String reason) {
        assertThatIllegalArgumentException()
                .isThrownBy(() -> TrustedProxies.parse(List.of(entry)))
                .withMessageContainingAll(entry, reason);
    }
}
