package coop.sahkar.deploy.cli.connect;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class CoordinatorAddressParserTest {
    @ParameterizedTest
    @CsvSource({
        "TLS, NO_RESPONSE, 443",
        "TLS, TLS, 443",
        "CONNECTION_REFUSED, TLS, 7311",
        "NO_RESPONSE, TLS, 7311",
        "TLS_PROXY, TLS, 7311",
        "TLS_PROXY, NO_RESPONSE, 443",
        "CONNECTION_REFUSED, CONNECTION_REFUSED, 443"
    })
    void anHttpsUrlWithoutAPortLeadsToTheCoordinator(
            AddressProbe at443, AddressProbe at7311, int expected) {
        assertThat(
                        CoordinatorAddressParser.resolve(
                                "https://pool.example/v1/",
                                address -> address.port() == 443 ? at443 : at7311))
                .hasToString("pool.example:" + expected);
    }

    @ParameterizedTest
    @ValueSource(strings = {"pool.example", "http://pool.example", "https://pool.example:443"})
    void otherAddressesAreNotProbed(String text) {
        assertThat(
                        CoordinatorAddressParser.resolve(
                                text,
                                address -> {
                                    throw new AssertionError("probed " + address);
                                }))
                .isEqualTo(CoordinatorAddressParser.parse(text));
    }
}
