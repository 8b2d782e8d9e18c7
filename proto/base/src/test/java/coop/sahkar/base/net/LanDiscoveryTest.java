package coop.sahkar.base.net;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LanDiscoveryTest {
    @ParameterizedTest
    @CsvSource({
        "TAP-Windows Adapter V9, true",
        "WireGuard Tunnel #2, true",
        "Tailscale Tunnel, true",
        "ZeroTier Virtual Port, true",
        "Intel(R) Wi-Fi 6 AX201 160MHz, false",
        "Realtek PCIe GbE Family Controller, false",
        "eth0, false"
    })
    void anAdaptersDescriptionTellsAVpnFromALan(String description, boolean vpn) {
        assertThat(LanDiscovery.describesVpn(description)).isEqualTo(vpn);
    }
}
