package coop.sahkar.deploy.server.coordinator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.governance.AccessPolicy;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalDate;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;

/** Resolves options only: nothing here listens or looks up another machine's name. */
class AddressOptionsTest {
    @TempDir private Path folder = Path.of("");

    private static AddressOptions options(String... arguments) {
        return CommandLine.populateCommand(new AddressOptions(), arguments);
    }

    private GatewayEndpoints start(String... arguments) {
        GatewayEndpoints endpoints = options(arguments).resolve(folder);
        endpoints.write(folder);
        return endpoints;
    }

    private static String describe(GatewayEndpoints endpoints) {
        return endpoints.listen() + " " + String.join(",", endpoints.advertised());
    }

    @ParameterizedTest
    @CsvSource({
        "pool.example.org, 0.0.0.0:443 pool.example.org:443",
        "' HTTPS://Pool.Example.org/ ', 0.0.0.0:443 pool.example.org:443",
        "pool.example.org.:8443, 0.0.0.0:8443 pool.example.org:8443",
        "203.0.113.7, 0.0.0.0:443 203.0.113.7:443",
        "2001:DB8:0::7, 0.0.0.0:443 [2001:db8::7]:443",
        "https://[2001:db8::7]:8443/, 0.0.0.0:8443 [2001:db8::7]:8443",
        "Bücher.example, 0.0.0.0:443 xn--bcher-kva.example:443"
    })
    void thePublicNameSetsTheOtherAddressesAndIsRemembered(String typed, String expected) {
        assertThat(describe(start("--public", typed))).isEqualTo(expected);
        assertThat(describe(start())).isEqualTo(expected);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "http://pool.example.org",
                "example.org/pool",
                "a@example.org",
                "pool example",
                "*.example.org",
                "a..example",
                "example.org:0",
                "example.org:65536",
                "example.org:",
                "0.0.0.0",
                "[::]:443",
                "203.0.113.256",
                "fe80::1%eth0",
                "straße.example"
            })
    void anInvalidNameIsRejected(String typed) {
        assertThatThrownBy(() -> start("--public", typed))
                .isInstanceOf(CommandFailure.class)
                .hasMessageContaining("is not a public address");
        assertThat(folder).isEmptyDirectory();
    }

    @Test
    void aDerivedListenAddressFollowsTheNameAndAnExplicitOneStays() {
        start("--public", "a.example");
        assertThat(describe(start("--public", "b.example:8443")))
                .isEqualTo("0.0.0.0:8443 b.example:8443");
        start("--listen", "127.0.0.1:7311");
        assertThat(describe(start("--public", "c.example")))
                .isEqualTo("127.0.0.1:7311 c.example:443");
        assertThat(start("--public", "off").publicAddress()).isNull();
        assertThat(describe(start())).isEqualTo("127.0.0.1:7311 127.0.0.1:7311");
    }

    @Test
    void aLoneCoordinatorAdvertisesItsNewPublicName() {
        start("--listen", "0.0.0.0:7311", "--advertise", "old.example:7311");
        assertThat(describe(start("--public", "pool.example:7311")))
                .isEqualTo("0.0.0.0:7311 pool.example:7311");
    }

    @Test
    void coordinatorsThatShareANameKeepTheirOwnAddresses() throws IOException {
        start("--listen", "203.0.113.2:7311");
        // The saved Raft address of a coordinator that is not alone.
        Files.writeString(folder.resolve("surroundings"), "203.0.113.2:7312\n");
        assertThat(describe(start("--public", "pool.example")))
                .isEqualTo("0.0.0.0:443 203.0.113.2:443");
        assertThat(describe(start())).isEqualTo("0.0.0.0:443 203.0.113.2:443");
    }

    @Test
    void theCertificateKeepsItsNamesUnlessHostReplacesThem() {
        List<String> previous = List.of("old.example");
        assertThat(hosts(previous)).isEqualTo(previous);
        assertThat(hosts(previous, "--advertise", "new.example:1"))
                .containsExactly("new.example", "old.example");
        assertThat(hosts(previous, "--host", "new.example")).containsExactly("new.example");
        assertThat(hosts(List.of(), "--public", "pool.example"))
                .containsExactly("pool.example", "127.0.0.1", "localhost");
    }

    private List<String> hosts(List<String> previous, String... arguments) {
        AddressOptions options = options(arguments);
        return options.certificateHosts(options.resolve(folder), previous);
    }

    @Test
    void thePreviousPortStaysOpenForThirtyDays() {
        LocalDate day = LocalDate.of(2030, 1, 1);
        start("--listen", "0.0.0.0:7311");
        GatewayEndpoints moved = options("--public", "pool.example").resolve(folder);
        assertThat(PreviousListenAddress.update(folder, moved, day)).isPresent();
        moved.write(folder);
        assertThat(PreviousListenAddress.update(folder, moved, day.plusDays(30)))
                .map(PreviousListenAddress::listen)
                .contains(new Endpoint("0.0.0.0", 7311));
        assertThat(PreviousListenAddress.update(folder, moved, day.plusDays(31))).isEmpty();
    }

    @Test
    void onlyAnOpenPoolThatOthersCanReachIsWarnedAbout() {
        assertThat(warning(AccessPolicy.DEFAULT)).isEmpty();
        assertThat(warning(AccessPolicy.PUBLIC, "--public", "pool.example")).isEmpty();
        assertThat(warning(AccessPolicy.DEFAULT, "--advertise", "pool.example:443")).isPresent();
        assertThat(warning(AccessPolicy.DEFAULT, "--listen", "0.0.0.0:7311").orElseThrow())
                .contains("without limits", "anonymous=off");
    }

    @Test
    void aPoolThatWasOpenedWithLimitsIsNotWarnedAbout() {
        assertThat(warning(AccessPolicy.OPEN, "--public", "pool.example")).isEmpty();
        assertThat(warning(AccessPolicy.DEFAULT.withOpenSignup(true), "--public", "pool.example"))
                .isPresent();
    }

    @Test
    void theBannerOfAClosedPoolNamesTheSwitchThatOpensIt() {
        Banner banner =
                new Banner(
                        "c",
                        options("--public", "pool.example").resolve(folder),
                        AccessPolicy.PUBLIC,
                        folder);
        assertThat(
                        banner.publicLines(
                                new PublicAddress("pool.example", 443),
                                Optional.empty(),
                                true,
                                true))
                .anyMatch(line -> line.endsWith("sahkar policy set signup.open=on"));
    }

    private Optional<String> warning(AccessPolicy access, String... arguments) {
        return new Banner("c", options(arguments).resolve(folder), access, folder)
                .openPoolWarning();
    }

    @Test
    void aBindErrorListsTheFixesForItsCause() {
        PublicAddress address = new PublicAddress("pool.example", 443);
        Endpoint listen = new Endpoint("0.0.0.0", 443);
        assertThat(BindErrors.explain(address, listen, "0.0.0.0:443 (Permission denied)"))
                .contains("ip_unprivileged_port_start=443", "--public pool.example:8443")
                .doesNotContain("Stop the program");
        assertThat(BindErrors.explain(address, listen, "0.0.0.0:443 (Address already in use)"))
                .contains("Stop the program", "--listen 0.0.0.0:8443")
                .doesNotContain("sysctl");
    }

    @ParameterizedTest
    @ValueSource(strings = {"0.0.0.0:7311", "[::]:7311"})
    void aWildcardIsNeverAdvertised(String wildcard) {
        assertThat(start("--listen", "0.0.0.0:7311", "--advertise", wildcard).advertised())
                .containsExactly(new Endpoint("0.0.0.0", 7311).advertised().toString());
    }
}
