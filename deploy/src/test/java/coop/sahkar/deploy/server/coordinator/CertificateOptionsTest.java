package coop.sahkar.deploy.server.coordinator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.coordinator.gateway.core.CertificateSource;
import coop.sahkar.coordinator.gateway.core.CertificateSource.Acme;
import coop.sahkar.coordinator.gateway.core.CertificateSource.PemFiles;
import coop.sahkar.coordinator.gateway.core.CertificateSource.PoolCa;
import coop.sahkar.deploy.cli.connect.SavedAddresses;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.deploy.cli.support.SavedOptions;
import java.net.URI;
import java.nio.file.Path;
import java.util.List;
import java.util.OptionalInt;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;

class CertificateOptionsTest {
    private static final PublicAddress NAME = new PublicAddress("pool.test", 443);

    @TempDir Path folder;

    private static CertificateOptions parse(String... arguments) {
        return CommandLine.populateCommand(new CertificateOptions(), arguments);
    }

    /** Parses the options over those of earlier starts, and saves them. */
    private CertificateOptions load(@Nullable PublicAddress founded, String... arguments) {
        CertificateOptions options = new CertificateOptions();
        CommandSpec command = new CommandLine(options).parseArgs(arguments).commandSpec();
        SavedOptions saved = SavedOptions.load(command, folder, _ -> {});
        options.setDefaultsOfNewPool(founded, saved);
        saved.save();
        return options;
    }

    private CertificateSource start(String... arguments) {
        return load(null, arguments).source(folder, NAME);
    }

    @Test
    void aNewPoolAtAPublicIpAddressGetsAcmeAndAnExistingOneMustAsk() {
        PublicAddress address = new PublicAddress("203.0.113.7", 443);
        assertThat(load(null).source(folder, address)).isEqualTo(new PoolCa());
        for (PublicAddress founded :
                List.of(
                        new PublicAddress("192.168.1.7", 443),
                        new PublicAddress("203.0.113.7", 8443),
                        address)) {
            load(founded);
            assertThat(load(null).source(folder, founded) instanceof Acme)
                    .isEqualTo(founded.equals(address));
        }
    }

    @Test
    void acmeIsTheDefaultForDnsNames() {
        assertThat(start())
                .isEqualTo(
                        new Acme(
                                "pool.test",
                                Acme.LETS_ENCRYPT,
                                null,
                                null,
                                folder.resolve("acme")));
        assertThat(load(null).source(folder, new PublicAddress("::1", 443)))
                .isEqualTo(new PoolCa());
        assertThat(load(null).source(folder, null)).isEqualTo(new PoolCa());
    }

    @Test
    void eachChoiceLastsUntilTheNextOne() {
        Path roots = Path.of("ca.pem").toAbsolutePath();
        Acme acme =
                new Acme(
                        "pool.test",
                        URI.create("https://ca.test/dir"),
                        roots,
                        "asha@example.org",
                        folder.resolve("acme"));
        assertThat(
                        start(
                                "--acme-directory=https://ca.test/dir",
                                "--acme-ca=ca.pem",
                                "--acme-email=mailto:asha@example.org"))
                .isEqualTo(acme)
                .isEqualTo(start());
        assertThat(start("--tls-cert=a.pem", "--tls-key=b.pem"))
                .isEqualTo(
                        new PemFiles(
                                Path.of("a.pem").toAbsolutePath(),
                                Path.of("b.pem").toAbsolutePath()))
                .isEqualTo(start());
        assertThat(start("--no-acme")).isEqualTo(new PoolCa()).isEqualTo(start());
        assertThat(start("--acme")).isEqualTo(acme);
        assertThat(((Acme) start("--acme-directory=https://other.test/dir")).roots()).isNull();
    }

    private OptionalInt redirectPort(int listenPort) {
        SavedAddresses saved =
                new SavedAddresses(new Endpoint("0.0.0.0", listenPort), List.of(), false);
        return load(null).redirectPort(new GatewayEndpoints(saved, NAME));
    }

    @Test
    void port80IsUsedOnlyBesidePort443() {
        assertThat(redirectPort(443)).hasValue(80);
        assertThat(redirectPort(7311)).isEmpty();
        load(null, "--redirect-port=OFF");
        assertThat(redirectPort(443)).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({
        "--tls-cert=a.pem, belong together",
        "--tls-cert=a.pem --tls-key=b.pem, a.pem is missing",
        "--no-acme --acme-email=asha@example.org, cannot be combined",
        "--acme-directory=http://ca.test/dir, not an https:// URL",
        "--acme-email=asha, not an email address",
        "--acme-ca=missing.pem, not a readable file",
        "--redirect-port=70000, neither a TCP port"
    })
    void badValuesAreExplained(String line, String message) {
        assertThatThrownBy(() -> parse(line.split(" ")).check(NAME, true))
                .hasMessageContaining(message);
    }

    @Test
    void optionsThatCannotApplyAreRejected() {
        assertThatThrownBy(() -> parse("--acme").check(null, true))
                .hasMessageContaining("--public");
        assertThatThrownBy(() -> parse("--tls-cert=a", "--tls-key=b").check(null, false))
                .hasMessageContaining("coordinator init");
    }
}
