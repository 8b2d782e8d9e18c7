package coop.sahkar.deploy.server.home;

import com.google.common.net.InetAddresses;
import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.net.AddressScope;
import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.deploy.cli.connect.PublicAddressConverter;
import coop.sahkar.deploy.server.coordinator.TunnelMode;
import coop.sahkar.proto.TextFile;
import java.io.IOException;
import java.io.StringReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;
import java.util.Optional;
import java.util.Properties;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.TypeConversionException;

/**
 * What a home pool remembers between its starts, in its coordinator's folder.
 *
 * @param publicAddress where others reach it; null for this machine's address in its network
 * @param port the encrypted port
 * @param localPort the port for plain HTTP on loopback
 * @param closed false until a pool that was open to all requires API keys
 */
record HomeSettings(
        @Nullable PublicAddress publicAddress,
        TunnelMode tunnel,
        int port,
        int localPort,
        boolean closed) {
    static final int DEFAULT_PORT = 7313;

    private static final String FILE = "home";

    /** Reads the settings; empty if this is no home pool yet. */
    static Optional<HomeSettings> read(Path folder) {
        Path file = folder.resolve(FILE);
        if (!Files.exists(file)) {
            return Optional.empty();
        }
        Properties saved = new Properties();
        try {
            saved.load(new StringReader(TextFile.read(file)));
            String address = saved.getProperty("public", "");
            return Optional.of(
                    new HomeSettings(
                            address.isEmpty()
                                    ? null
                                    : new PublicAddressConverter().convert(address),
                            TunnelMode.valueOf(
                                    saved.getProperty("tunnel", "off")
                                            .strip()
                                            .toUpperCase(Locale.ROOT)),
                            Integer.parseInt(saved.getProperty("port", "").strip()),
                            Integer.parseInt(saved.getProperty("local-port", "").strip()),
                            !saved.getProperty("closed", "").strip().equals("false")));
        } catch (IOException | IllegalArgumentException | TypeConversionException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s cannot be read (%s); it needs at least the lines port=%d and local-port=%d."
                            .formatted(
                                    file,
                                    FileErrors.reason(e),
                                    DEFAULT_PORT,
                                    GatewayOptions.DEFAULT_PORT),
                    e);
        }
    }

    void write(Path folder) throws IOException {
        String text =
                "public=%s\ntunnel=%s\nport=%d\nlocal-port=%d\nclosed=%s\n"
                        .formatted(
                                publicAddress == null ? "" : publicAddress.endpoint(),
                                tunnel.name().toLowerCase(Locale.ROOT),
                                port,
                                localPort,
                                closed);
        AtomicFiles.write(folder.resolve(FILE), text.getBytes(StandardCharsets.UTF_8));
    }

    HomeSettings asClosed() {
        return new HomeSettings(publicAddress, tunnel, port, localPort, true);
    }

    String loopback() {
        return "127.0.0.1:" + port;
    }

    String localUrl() {
        return "http://127.0.0.1:" + localPort;
    }

    /** A public CA validates a DNS name on port 443 only. */
    boolean getsPublicCertificate() {
        return publicAddress != null
                && publicAddress.port() == PublicAddress.HTTPS_PORT
                && AddressScope.ofEndpoint(publicAddress.endpoint()) == AddressScope.INTERNET
                && !InetAddresses.isInetAddress(publicAddress.host());
    }
}
