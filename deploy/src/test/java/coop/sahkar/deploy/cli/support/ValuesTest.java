package coop.sahkar.deploy.cli.support;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.deploy.cli.connect.CoordinatorAddressParser;
import coop.sahkar.deploy.cli.connect.ListenOptions;
import coop.sahkar.deploy.e2e.NamespaceSupport;
import coop.sahkar.deploy.server.coordinator.CoordinatorRunner;
import coop.sahkar.deploy.server.network.NamespaceNetwork;
import coop.sahkar.donor.MemorySize;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;
import picocli.CommandLine.TypeConversionException;

class ValuesTest {

    @ParameterizedTest
    @CsvSource({
        "8G, 8589934592",
        "512m, 536870912",
        "1.5GiB, 1610612736",
        "1156705888, 1156705888",
        "2kb, 2048",
        "'1,5 GB', 1610612736",
        "8\u00A0GB, 8589934592"
    })
    void memorySizesAcceptCommonNotations(String text, long bytes) {
        assertThat(MemorySize.parse(text)).isEqualTo(bytes);
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "0", "-1G", "8", "16", "8X", "lots", "1,500M", "99999999999G"})
    void invalidMemorySizesAreRefused(String text) {
        assertThatThrownBy(() -> MemorySize.parse(text))
                .isInstanceOf(IllegalArgumentException.class);
    }

    @ParameterizedTest
    @ValueSource(strings = {"0", "0G", "0,0 GB"})
    void zeroIsReportedAsZeroWithOrWithoutAUnit(String text) {
        assertThatThrownBy(() -> MemorySize.parse(text)).hasMessageContaining("is zero");
    }

    @ParameterizedTest
    @CsvSource({
        "pool.example, pool.example:7311",
        "Pool.Example:80, Pool.Example:80",
        "http://127.0.0.1:7300/, 127.0.0.1:7300",
        "http://127.0.0.1:7300/v1, 127.0.0.1:7300",
        "HTTPS://10.0.0.1:7300/v1/, 10.0.0.1:7300",
        "::1, [::1]:7311",
        "[::1]:7300, [::1]:7300"
    })
    void coordinatorAddressesAcceptHostsAndUrls(String text, String shown) {
        assertThat(CoordinatorAddressParser.parse(text)).hasToString(shown);
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "http://", "host:x", "http://host/page", "ftp://host:80", "a b"})
    void invalidCoordinatorAddressesAreRefused(String text) {
        assertThatThrownBy(() -> CoordinatorAddressParser.parse(text))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("host:port");
    }

    @ParameterizedTest
    @CsvSource({
        "127.0.0.1:7311, 127.0.0.1:7311, true",
        "[::1]:0, [::1]:0, true",
        "localhost:80, localhost:80, true",
        "' http://127.0.0.1:7311/ ', 127.0.0.1:7311, true",
        "https://[::1]:7311, [::1]:7311, true",
        "0.0.0.0:7311, 0.0.0.0:7311, false"
    })
    void endpointsAreRead(String text, String shown, boolean loopback) {
        Endpoint endpoint = new Endpoint.Converter().convert(text);
        assertThat(endpoint).hasToString(shown);
        assertThat(endpoint.isLoopback()).isEqualTo(loopback);
    }

    @ParameterizedTest
    @CsvSource({
        "home.example, home.example",
        "http://home.example/, home.example",
        "home.example:7400, home.example",
        "[2001:db8::1], 2001:db8::1",
        "2001:db8::1, 2001:db8::1",
        "[2001:db8::1]:7400, 2001:db8::1"
    })
    void theAdvertisedHostIsExtractedFromUrlsAndEndpoints(
            String text, String name, @TempDir Path folder) {
        assertThat(advertised(text).resolveWithSaved(folder).advertised()).containsExactly(name);
        assertThat(advertised(text).advertised()).isEqualTo(name);
    }

    @Test
    void theAdvertisedPortMustBeTheListenPort() {
        assertThatThrownBy(() -> advertised("home.example:80").advertised())
                .hasMessageContaining("without a port")
                .hasMessageContaining("80");
    }

    /** Workers on other machines download from the publisher. */
    @Test
    @SystemStage
    void aPublisherListensOnTheAddressFacingTheCoordinator() throws IOException {
        NamespaceSupport.orSkip("non-loopback addresses");
        try (NamespaceNetwork network = NamespaceNetwork.create()) {
            assertPublisherChooses(network.localAddress());
        }
    }

    private static void assertPublisherChooses(String host) {
        List<String> notes = new ArrayList<>();
        ListenOptions listen = new ListenOptions();
        listen.defaultToAddressFacing(new CoordinatorAddress("127.0.0.1", 7311), true, notes::add);
        listen.defaultToAddressFacing(new CoordinatorAddress(host, 7311), false, notes::add);
        assertThat(listen.listen()).isEqualTo(new Endpoint("127.0.0.1", 0));
        assertThat(notes).singleElement().asString().contains("--listen " + host + ":0");
        listen.defaultToAddressFacing(new CoordinatorAddress(host, 7311), true, notes::add);
        assertThat(listen.listen()).isEqualTo(new Endpoint(host, 0));
        assertThat(notes).hasSize(1);
    }

    private static ListenOptions advertised(String text) {
        String[] line = {"--listen", "127.0.0.1:7400", "--advertise", text};
        return CommandLine.populateCommand(new ListenOptions(), line);
    }

    @Test
    void aWildcardAddressIsAdvertisedAsTheHostName() {
        for (String wildcard : List.of("0.0.0.0", "::")) {
            assertThat(new Endpoint(wildcard, 7311).advertised())
                    .isEqualTo(new Endpoint(hostName().orElse(wildcard), 7311));
        }
        assertThat(new Endpoint("127.0.0.1", 7311).advertised())
                .isEqualTo(new Endpoint("127.0.0.1", 7311));
    }

    /** Empty if this machine's name does not resolve. */
    private static Optional<String> hostName() {
        try {
            return Optional.of(InetAddress.getLocalHost().getHostName());
        } catch (UnknownHostException e) {
            return Optional.empty();
        }
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "host",
                ":80",
                "host:x",
                "host:70000",
                "host:-1",
                "ftp://host:80",
                "a b:80"
            })
    void invalidEndpointsAreRefused(String text) {
        assertThatThrownBy(() -> new Endpoint.Converter().convert(text))
                .isInstanceOf(TypeConversionException.class)
                .hasMessageContaining("HOST:PORT");
    }

    @Test
    void corsOriginsAreNormalized() {
        List<String> notes = new ArrayList<>();
        assertThat(CoordinatorRunner.normalizeOrigin(" HTTPS://Example.org/ ", notes::add))
                .isEqualTo("https://example.org");
        assertThat(CoordinatorRunner.normalizeOrigin("*", notes::add)).isEqualTo("*");
        assertThat(notes).isEmpty();
        assertThat(CoordinatorRunner.normalizeOrigin("example.org", notes::add))
                .isEqualTo("example.org");
        assertThat(notes)
                .singleElement()
                .asString()
                .contains("'example.org' is not an origin such as");
    }
}
