package coop.sahkar.deploy.server.coordinator;

import com.google.common.net.InetAddresses;
import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.net.AddressScope;
import coop.sahkar.base.net.LanDiscovery;
import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.deploy.cli.connect.HomeFolder;
import coop.sahkar.deploy.cli.connect.PublicAddressConverter;
import coop.sahkar.proto.TextFile;
import java.io.IOException;
import java.io.StringReader;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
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
 * @param prepared false until the policy has got a home pool's defaults
 * @param lends whether this PC runs a worker
 * @param ollama whether Ollama requests from this PC need no key
 * @param publishFrom the folder whose files can be published in the browser; empty for none
 */
public record HomeSettings(
        @Nullable PublicAddress publicAddress,
        TunnelMode tunnel,
        int port,
        int localPort,
        boolean closed,
        boolean prepared,
        boolean lends,
        boolean ollama,
        String publishFrom) {

    /** Reads the settings; empty if this is no home pool yet. */
    public static Optional<HomeSettings> read(Path folder) {
        Path file = folder.resolve(HomeFolder.FILE);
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
                            flag(saved, "closed", true),
                            flag(saved, "prepared", false),
                            flag(saved, "lends", true),
                            flag(saved, "ollama", false),
                            saved.getProperty("publish-from", "")));
        } catch (IOException | IllegalArgumentException | TypeConversionException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s cannot be read (%s); it needs at least the lines port=%d and local-port=%d."
                            .formatted(
                                    file,
                                    FileErrors.reason(e),
                                    HomeFolder.DEFAULT_PORT,
                                    GatewayOptions.DEFAULT_PORT),
                    e);
        }
    }

    private static boolean flag(Properties saved, String name, boolean byDefault) {
        return saved.getProperty(name, "").strip().equals(Boolean.toString(!byDefault))
                != byDefault;
    }

    public void write(Path folder) throws IOException {
        String text =
                "public=%s\ntunnel=%s\nport=%d\nlocal-port=%d\nclosed=%s\nprepared=%s\nlends=%s\nollama=%s\npublish-from=%s\n"
                        .formatted(
                                publicAddress == null ? "" : publicAddress.endpoint(),
                                tunnel.name().toLowerCase(Locale.ROOT),
                                port,
                                localPort,
                                closed,
                                prepared,
                                lends,
                                ollama,
                                publishFrom.replace("\\", "\\\\").replace("\n", "\\n"));
        AtomicFiles.write(folder.resolve(HomeFolder.FILE), text.getBytes(StandardCharsets.UTF_8));
    }

    /** Returns the settings of a pool that requires API keys. */
    public HomeSettings asClosed(boolean isPrepared) {
        return new HomeSettings(
                publicAddress,
                tunnel,
                port,
                localPort,
                true,
                isPrepared,
                lends,
                ollama,
                publishFrom);
    }

    /**
     * Returns this PC's address in its network: the previous one if it still has that, and loopback
     * if it is offline.
     */
    public PublicAddress lanAddress(Optional<PublicAddress> previous) {
        List<String> hosts =
                LanDiscovery.lanAddresses().stream().map(InetAddress::getHostAddress).toList();
        return new PublicAddress(
                previous.map(PublicAddress::host)
                        .filter(hosts::contains)
                        .orElse(hosts.isEmpty() ? "127.0.0.1" : hosts.getFirst()),
                port);
    }

    /** Returns the public address, with another port if it leads to this PC's port directly. */
    public @Nullable PublicAddress publicAddressWith(int newPort) {
        return publicAddress != null
                        && publicAddress.port() == port
                        && isDirect(publicAddress, tunnel)
                ? new PublicAddress(publicAddress.host(), newPort)
                : publicAddress;
    }

    /** True for an address in a VPN or a network, where nothing forwards a port. */
    public static boolean isDirect(PublicAddress address, TunnelMode tunnel) {
        return AddressScope.ofEndpoint(address.endpoint()) != AddressScope.INTERNET
                || (address.host().endsWith(".ts.net") && tunnel == TunnelMode.OFF);
    }

    public String loopback() {
        return "127.0.0.1:" + port;
    }

    public String localUrl() {
        return "http://127.0.0.1:" + localPort;
    }

    /** A public CA validates a DNS name on port 443 only. */
    public boolean getsPublicCertificate() {
        return publicAddress != null
                && publicAddress.port() == PublicAddress.HTTPS_PORT
                && AddressScope.ofEndpoint(publicAddress.endpoint()) == AddressScope.INTERNET
                && !InetAddresses.isInetAddress(publicAddress.host());
    }
}
