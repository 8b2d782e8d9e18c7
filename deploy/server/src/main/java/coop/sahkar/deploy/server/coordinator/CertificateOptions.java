package coop.sahkar.deploy.server.coordinator;

import com.google.common.net.InetAddresses;
import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.coordinator.gateway.core.CertificateSource;
import coop.sahkar.coordinator.gateway.core.CertificateSource.Acme;
import coop.sahkar.coordinator.gateway.core.CertificateSource.PemFiles;
import coop.sahkar.coordinator.gateway.tls.FileCertificates;
import coop.sahkar.proto.tls.PrivateFiles;
import coop.sahkar.proto.tls.PublicTrust;
import coop.sahkar.proto.web.EnvProxySelector;
import java.io.IOException;
import java.io.Reader;
import java.io.StringWriter;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Properties;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options for the public certificate, which are saved in the data folder for later starts. */
final class CertificateOptions {
    static final String FILE_NAME = "certificate-options";
    private static final String ACME_FOLDER = "acme";
    private static final int HTTP_PORT = 80;
    private static final int MAX_PORT = 65_535;
    private static final String OFF = "off";

    // Keys of the saved file:
    private static final String ACME = "acme";
    private static final String DIRECTORY = "acme-directory";
    private static final String ROOTS = "acme-ca";
    private static final String EMAIL = "acme-email";
    private static final String CHAIN = "tls-cert";
    private static final String KEY = "tls-key";
    private static final String REDIRECT = "redirect-port";

    @Option(
            names = "--acme",
            description =
                    "Get and renew a certificate for the --public address from an ACME CA, which connects to port 443. This accepts the CA's terms of service. It is the default for a DNS name, and for a new pool at a public IP address; pass it to undo --no-acme or --tls-cert.")
    private boolean acme;

    @Option(
            names = "--no-acme",
            description =
                    "Use no public certificate, for example behind a proxy that has one. Saved for later starts, like the other certificate options.")
    private boolean noAcme;

    @Option(
            names = "--acme-directory",
            paramLabel = "URL",
            description = "The ACME CA's directory. Default: Let's Encrypt.")
    private @Nullable String directory;

    @Option(
            names = "--acme-ca",
            paramLabel = "FILE",
            description = "The root certificate of a private --acme-directory, in PEM.")
    private @Nullable Path roots;

    @Option(
            names = "--acme-email",
            paramLabel = "ADDRESS",
            description = "Contact address for a new ACME account. Default: none.")
    private @Nullable String email;

    @Option(
            names = "--tls-cert",
            paramLabel = "FILE",
            description =
                    "Give browsers and SDKs this PEM certificate chain, such as certbot's fullchain.pem, instead of using ACME. It is reloaded when it changes.")
    private @Nullable Path chain;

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
     * Rejects bad values on the command line, before anything is created. Saved files that have
     * become unusable do not stop a coordinator, which reports them while it runs.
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
    void setDefaultsOfNewPool(@Nullable PublicAddress address) {
        acme |=
                !noAcme
                        && chain == null
                        && address != null
                        && address.port() == PublicAddress.HTTPS_PORT
                        && hasGlobalAddress(address);
    }

    /** Asks the coordinator of a data folder to renew; false if it has no certificate from ACME. */
    static boolean requestRenewal(Path folder) throws IOException {
        Path acmeFolder = folder.resolve(ACME_FOLDER);
        Properties saved = read(folder);
        if (!Files.isDirectory(acmeFolder)
                || saved.containsKey(CHAIN)
                || OFF.equals(saved.getProperty(ACME))) {
            return false;
        }
        Files.write(acmeFolder.resolve(Acme.RENEWAL_REQUEST), new byte[0]);
        return true;
    }

    /** Saves the options on the command line over those of earlier starts. */
    void save(Path folder) {
        Properties saved = read(folder);
        Properties merged = merge(saved);
        if (merged.equals(saved)) {
            return;
        }
        try {
            StringWriter text = new StringWriter();
            merged.store(text, null);
            PrivateFiles.write(
                    folder.resolve(FILE_NAME), text.toString().getBytes(StandardCharsets.UTF_8));
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s cannot be written (%s)."
                            .formatted(folder.resolve(FILE_NAME), FileErrors.reason(e)),
                    e);
        }
    }

    private Properties merge(Properties saved) {
        Properties merged = new Properties();
        merged.putAll(saved);
        if (noAcme || requestsAcme()) {
            merged.setProperty(ACME, noAcme ? OFF : "on");
            merged.remove(CHAIN);
            merged.remove(KEY);
        }
        // Links stay unresolved: certbot points them to each new certificate.
        if (chain != null && key != null) {
            merged.setProperty(CHAIN, chain.toAbsolutePath().toString());
            merged.setProperty(KEY, key.toAbsolutePath().toString());
        }
        if (directory != null) {
            String url = parseDirectory(directory).toString();
            if (!url.equals(merged.setProperty(DIRECTORY, url))) {
                merged.remove(ROOTS);
            }
        }
        if (roots != null) {
            merged.setProperty(ROOTS, roots.toAbsolutePath().toString());
        }
        if (email != null) {
            merged.setProperty(EMAIL, normalizeEmail(email));
        }
        if (redirectPort != null) {
            merged.setProperty(REDIRECT, redirectPort.strip());
        }
        return merged;
    }

    /** Returns the source that the saved options select. */
    static CertificateSource source(Path folder, @Nullable PublicAddress address) {
        Properties saved = read(folder);
        if (saved.containsKey(CHAIN) && saved.containsKey(KEY)) {
            return new PemFiles(Path.of(saved.getProperty(CHAIN)), Path.of(saved.getProperty(KEY)));
        }
        if (address == null
                || OFF.equals(saved.getProperty(ACME, hasDnsName(address) ? "on" : OFF))) {
            return new CertificateSource.PoolCa();
        }
        return new Acme(
                address.host(),
                value(saved, DIRECTORY)
                        .map(CertificateOptions::parseDirectory)
                        .orElse(Acme.LETS_ENCRYPT),
                value(saved, ROOTS).map(Path::of).orElse(null),
                value(saved, EMAIL).orElse(null),
                folder.resolve(ACME_FOLDER));
    }

    /** Returns the port for HTTP redirects that the saved options select; empty for none. */
    static OptionalInt redirectPort(Path folder, GatewayEndpoints endpoints) {
        PublicAddress address = endpoints.publicAddress();
        // With another listen port, a proxy or a router owns the standard ports.
        boolean standard =
                address != null
                        && address.port() == PublicAddress.HTTPS_PORT
                        && endpoints.listen().port() == PublicAddress.HTTPS_PORT;
        return value(read(folder), REDIRECT)
                .map(CertificateOptions::parsePort)
                .orElse(standard ? OptionalInt.of(HTTP_PORT) : OptionalInt.empty());
    }

    private static Optional<String> value(Properties saved, String name) {
        return Optional.ofNullable(saved.getProperty(name)).filter(text -> !text.isEmpty());
    }

    private static Properties read(Path folder) {
        Path file = folder.resolve(FILE_NAME);
        Properties saved = new Properties();
        if (Files.exists(file)) {
            try (Reader reader = Files.newBufferedReader(file)) {
                saved.load(reader);
            } catch (IOException | IllegalArgumentException e) {
                throw new CommandFailure(
                        ExitCode.FAILED,
                        "%s cannot be read (%s); delete it and specify the certificate options again."
                                .formatted(file, FileErrors.reason(e)),
                        e);
            }
        }
        return saved;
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
