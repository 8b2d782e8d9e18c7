package coop.sahkar.deploy.server.coordinator;

import com.google.common.net.InetAddresses;
import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.coordinator.gateway.core.CertificateSource;
import coop.sahkar.coordinator.gateway.core.CertificateSource.Acme;
import coop.sahkar.coordinator.gateway.core.CertificateSource.PemFiles;
import coop.sahkar.coordinator.gateway.tls.FileCertificates;
import coop.sahkar.deploy.cli.support.OptionsFile;
import coop.sahkar.deploy.cli.support.Remembered;
import coop.sahkar.deploy.cli.support.SavedOptions;
import coop.sahkar.proto.tls.PublicTrust;
import coop.sahkar.proto.web.EnvProxySelector;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Map;
import java.util.OptionalInt;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options for the public certificate. */
final class CertificateOptions {
    private static final String ACME_FOLDER = "acme";
    private static final int HTTP_PORT = 80;
    private static final int MAX_PORT = 65_535;
    private static final String OFF = "off";

    @Remembered(replaces = {"--no-acme", "--tls-cert", "--tls-key"})
    @Option(
            names = "--acme",
            description =
                    "Get and renew a certificate for the --public address from an ACME CA, which connects to port 443. This accepts the CA's terms of service. It is the default for a DNS name, and for a new pool at a public IP address; pass it to undo --no-acme or --tls-cert.")
    private boolean acme;

    @Remembered(replaces = {"--acme", "--tls-cert", "--tls-key"})
    @Option(
            names = "--no-acme",
            description = "Use no public certificate, for example behind a proxy that has one.")
    private boolean noAcme;

    @Remembered(replaces = {"--no-acme", "--tls-cert", "--tls-key"})
    @Option(
            names = "--acme-directory",
            paramLabel = "URL",
            description = "The ACME CA's directory. Default: Let's Encrypt.")
    private @Nullable String directory;

    @Remembered(
            replaces = {"--no-acme", "--tls-cert", "--tls-key"},
            dependsOn = "--acme-directory")
    @Option(
            names = "--acme-ca",
            paramLabel = "FILE",
            description = "The root certificate of a private --acme-directory, in PEM.")
    private @Nullable Path roots;

    @Remembered(replaces = {"--no-acme", "--tls-cert", "--tls-key"})
    @Option(
            names = "--acme-email",
            paramLabel = "ADDRESS",
            description = "Contact address for a new ACME account. Default: none.")
    private @Nullable String email;

    @Remembered(dependsOn = "--tls-key")
    @Option(
            names = "--tls-cert",
            paramLabel = "FILE",
            description =
                    "Give browsers and SDKs this PEM certificate chain, such as certbot's fullchain.pem, instead of using ACME. It is reloaded when it changes.")
    private @Nullable Path chain;

    @Remembered(dependsOn = "--tls-cert")
    @Option(
            names = "--tls-key",
            paramLabel = "FILE",
            description = "The PEM private key of --tls-cert, without a passphrase.")
    private @Nullable Path key;

    @Option(
            names = "--redirect-port",
            paramLabel = "PORT",
            description =
                    "An extra port that redirects HTTP to HTTPS, or 'off'. Default: 80, if a public pool listens on 443.")
    private @Nullable String redirectPort;

    /**
     * Returns a copy with the options that match, for {@link #check}. Remembered files that have
     * become unusable do not stop a coordinator, which reports them while it runs.
     */
    CertificateOptions only(Predicate<String> options) {
        CertificateOptions copy = new CertificateOptions();
        copy.acme = acme && options.test("--acme");
        copy.noAcme = noAcme && options.test("--no-acme");
        copy.directory = options.test("--acme-directory") ? directory : null;
        copy.roots = options.test("--acme-ca") ? roots : null;
        copy.email = options.test("--acme-email") ? email : null;
        copy.chain = options.test("--tls-cert") ? chain : null;
        copy.key = options.test("--tls-key") ? key : null;
        copy.redirectPort = options.test("--redirect-port") ? redirectPort : null;
        return copy;
    }

    /**
     * Rejects bad values, before anything is created.
     *
     * @param encrypted whether the coordinator will have a node certificate
     */
    void check(@Nullable PublicAddress address, boolean encrypted) {
        boolean files = chain != null || key != null;
        if ((files || noAcme) && requestsAcme()) {
            throw usage(
                    "%s cannot be combined with --acme or the --acme-* options; omit one of them."
                            .formatted(files ? "--tls-cert" : "--no-acme"));
        }
        if ((files || (redirectPort != null && !isOff(redirectPort))) && !encrypted) {
            throw usage(
                    "%s needs a pool with certificates: create one with 'sahkar coordinator init', or add them with 'sahkar identity init'."
                            .formatted(files ? "--tls-cert" : "--redirect-port"));
        }
        if (requestsAcme()
                && !(hasDnsName(address)
                        || hasGlobalAddress(address)
                        || (address != null && directory != null))) {
            throw usage(
                    "ACME needs a DNS name or a public IP address: add --public NAME, such as pool.example.org.");
        }
        if (files) {
            checkFiles(address);
        }
        checkAcme();
        if (redirectPort != null) {
            var _ = parsePort(redirectPort);
        }
    }

    private void checkFiles(@Nullable PublicAddress address) {
        if (chain == null || key == null) {
            throw usage(
                    "--tls-cert and --tls-key belong together; if one file holds both, name it twice.");
        }
        try {
            FileCertificates.check(
                    new PemFiles(chain, key),
                    address == null ? null : address.host(),
                    Instant.now());
        } catch (IOException e) {
            throw usage(
                    "Cannot use --tls-cert %s with --tls-key %s: %s."
                            .formatted(chain, key, e.getMessage()));
        }
    }

    private void checkAcme() {
        if (directory != null) {
            var _ = parseDirectory(directory);
        }
        if (email != null && !normalizeEmail(email).matches("([\\w.+'-]+@[\\w-]+(\\.[\\w-]+)+)?")) {
            throw usage("--acme-email: '%s' is not an email address.".formatted(email));
        }
        if (roots != null) {
            try {
                var _ = PublicTrust.including(roots);
            } catch (IOException e) {
                throw usage("--acme-ca: %s.".formatted(e.getMessage()));
            }
        }
    }

    private boolean requestsAcme() {
        return acme || directory != null || roots != null || email != null;
    }

    private static boolean hasDnsName(@Nullable PublicAddress address) {
        return address != null && !InetAddresses.isInetAddress(address.host());
    }

    private static boolean hasGlobalAddress(@Nullable PublicAddress address) {
        return address != null
                && !hasDnsName(address)
                && EnvProxySelector.isGlobal(InetAddresses.forString(address.host()));
    }

    /**
     * Makes ACME the default of a new pool at a public IP address. An existing one must ask for it,
     * because its clients trust only the pool's own CA.
     */
    void setDefaultsOfNewPool(@Nullable PublicAddress address, SavedOptions saved) {
        acme |=
                !noAcme
                        && chain == null
                        && address != null
                        && address.port() == PublicAddress.HTTPS_PORT
                        && hasGlobalAddress(address);
        saved.setFlag("--acme", acme);
    }

    /** Asks the coordinator of a data folder to renew; false if it has no certificate from ACME. */
    static boolean requestRenewal(Path folder) throws IOException {
        Path acmeFolder = folder.resolve(ACME_FOLDER);
        Map<String, String> saved = OptionsFile.read(folder);
        if (!Files.isDirectory(acmeFolder)
                || saved.containsKey("tls-cert")
                || saved.containsKey("no-acme")) {
            return false;
        }
        Files.write(acmeFolder.resolve(Acme.RENEWAL_REQUEST), new byte[0]);
        return true;
    }

    /** Returns the source that the options select. */
    CertificateSource source(Path folder, @Nullable PublicAddress address) {
        if (chain != null && key != null) {
            return new PemFiles(chain.toAbsolutePath(), key.toAbsolutePath());
        }
        if (address == null || noAcme || !(requestsAcme() || hasDnsName(address))) {
            return new CertificateSource.PoolCa();
        }
        return new Acme(
                address.host(),
                directory == null ? Acme.LETS_ENCRYPT : parseDirectory(directory),
                roots == null ? null : roots.toAbsolutePath(),
                email == null || normalizeEmail(email).isEmpty() ? null : normalizeEmail(email),
                folder.resolve(ACME_FOLDER));
    }

    /** Returns the port for HTTP redirects that the options select; empty for none. */
    OptionalInt redirectPort(GatewayEndpoints endpoints) {
        if (redirectPort != null) {
            return parsePort(redirectPort);
        }
        PublicAddress address = endpoints.publicAddress();
        // With another listen port, a proxy or a router owns the standard ports.
        boolean standard =
                address != null
                        && address.port() == PublicAddress.HTTPS_PORT
                        && endpoints.listen().port() == PublicAddress.HTTPS_PORT;
        return standard ? OptionalInt.of(HTTP_PORT) : OptionalInt.empty();
    }

    private static URI parseDirectory(String text) {
        String message =
                "--acme-directory: '%s' is not an https:// URL such as %s."
                        .formatted(text, Acme.LETS_ENCRYPT);
        try {
            URI url = URI.create(text.strip().replaceFirst("(?i)^https:", "https:"));
            if (!"https".equals(url.getScheme()) || url.getHost() == null) {
                throw usage(message);
            }
            return url;
        } catch (IllegalArgumentException e) {
            throw new CommandFailure(ExitCode.USAGE, message, e);
        }
    }

    private static String normalizeEmail(String text) {
        return text.strip().replaceFirst("(?i)^mailto:", "");
    }

    private static OptionalInt parsePort(String text) {
        if (isOff(text)) {
            return OptionalInt.empty();
        }
        if (!text.strip().matches("[0-9]{1,5}") || Integer.parseInt(text.strip()) > MAX_PORT) {
            throw usage("--redirect-port: '%s' is neither a TCP port nor 'off'.".formatted(text));
        }
        return OptionalInt.of(Integer.parseInt(text.strip()));
    }

    private static boolean isOff(String text) {
        return text.strip().equalsIgnoreCase(OFF);
    }

    private static CommandFailure usage(String message) {
        return new CommandFailure(ExitCode.USAGE, message);
    }
}
