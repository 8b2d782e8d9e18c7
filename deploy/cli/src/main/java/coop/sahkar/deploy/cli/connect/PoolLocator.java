package coop.sahkar.deploy.cli.connect;

import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.base.net.AddressScope;
import coop.sahkar.base.net.LanDiscovery;
import coop.sahkar.base.net.PortProbe;
import coop.sahkar.proto.web.EnvProxySelector;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds a pool whose addresses do not respond: one with a new DHCP address, or one behind this
 * machine's own router.
 */
public final class PoolLocator {
    private static final Logger LOG = LoggerFactory.getLogger(PoolLocator.class);
    private static final String FILE = "lan-address";

    private PoolLocator() {}

    /**
     * Returns the addresses, or else the one at which the pool is announced on the local network.
     *
     * @param data the data folder, which remembers that address
     * @param pin identifies the pool's CA certificate; empty for a pool without TLS, which is not
     *     searched for
     */
    public static List<String> locate(Path data, String pin, List<String> addresses) {
        if (pin.isEmpty()
                || addresses.size() != 1
                || AddressScope.ofEndpoint(addresses.getFirst()) == AddressScope.MACHINE
                || EnvProxySelector.ofPool(addresses.getFirst()).isPresent()) {
            return addresses;
        }
        Path file = data.resolve(FILE);
        Optional<String> remembered = read(file, pin).filter(PortProbe::accepts);
        if (remembered.isEmpty() && PortProbe.accepts(addresses.getFirst())) {
            return addresses;
        }
        Optional<String> found = remembered.or(() -> LanDiscovery.find(pin));
        if (!found.equals(remembered)) {
            found.ifPresent(address -> write(file, pin + " " + address));
        }
        return found.map(List::of).orElse(addresses);
    }

    private static Optional<String> read(Path file, String pin) {
        try {
            return Optional.of(Files.readString(file).strip())
                    .filter(line -> line.startsWith(pin + " "))
                    .map(line -> line.substring(pin.length() + 1));
        } catch (IOException _) {
            return Optional.empty();
        }
    }

    private static void write(Path file, String line) {
        try {
            AtomicFiles.write(file, (line + "\n").getBytes(StandardCharsets.UTF_8));
        } catch (IOException e) {
            LOG.debug("the next command has to search again", e);
        }
    }
}
