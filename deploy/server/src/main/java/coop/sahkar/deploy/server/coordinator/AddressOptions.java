package coop.sahkar.deploy.server.coordinator;

import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.coordinator.LastKnownMembership;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.deploy.cli.connect.PublicAddressConverter;
import coop.sahkar.deploy.cli.connect.SavedAddresses;
import coop.sahkar.deploy.cli.connect.SavedPublicAddress;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.deploy.cli.support.Remembered;
import coop.sahkar.deploy.cli.support.Remembered.Store;
import java.nio.file.Path;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import picocli.CommandLine.TypeConversionException;

/** The options that set a gateway's addresses, resolved against those of its previous start. */
@Remembered(in = Store.STATE)
final class AddressOptions {
    private static final Endpoint DEFAULT_LISTEN =
            new Endpoint("127.0.0.1", GatewayOptions.DEFAULT_PORT);

    /** The JVM binds this to IPv4 and IPv6, and unlike {@code ::} it also works without IPv6. */
    private static final String ALL_INTERFACES = "0.0.0.0";

    private static final List<String> LOOPBACK_NAMES = List.of("127.0.0.1", "localhost");

    @Remembered(in = Store.STATE, reset = "off")
    @Option(
            names = "--public",
            paramLabel = "NAME[:PORT]",
            description = {
                "The DNS name or IP address under which everyone reaches the pool; the default port is 443. Sets the defaults of --listen, --advertise and --host. A new pool then requires API keys and limits their use.",
                "Default: the previous value; 'off' removes it."
            })
    private @Nullable String publicName;

    @Option(
            names = "--listen",
            paramLabel = "HOST:PORT",
            converter = Endpoint.Converter.class,
            description = {
                "Where workers and clients connect (gRPC and HTTP on one port); port 0 picks one.",
                "Default: the previous address, initially 127.0.0.1:"
                        + GatewayOptions.DEFAULT_PORT
                        + ", this machine only. With --public: its port on all interfaces."
            })
    private @Nullable Endpoint listen;

    @Option(
            names = "--advertise",
            paramLabel = "HOST:PORT",
            split = ",",
            description =
                    "Addresses at which workers, clients and other coordinators reach this gateway. Default: the previous ones if --listen is unchanged, otherwise --public, otherwise --listen, with the machine's host name for 0.0.0.0.")
    private List<String> advertised = List.of();

    @Option(
            names = "--host",
            paramLabel = "NAME",
            split = ",",
            description =
                    "Host names and addresses for its certificate, in addition to those of --public and --advertise. Default: the previous ones, initially that of --listen, and localhost.")
    private List<String> hosts = List.of();

    private Predicate<String> isUnset = _ -> false;

    /** Ignores the previous values of the options that match. */
    void unset(Predicate<String> options) {
        isUnset = options;
    }

    /** Resolves the addresses for a coordinator with this data folder. */
    GatewayEndpoints resolve(Path folder) {
        Optional<PublicAddress> previous = SavedPublicAddress.read(folder);
        PublicAddress current = publicName == null ? previous.orElse(null) : parse(publicName);
        if (isUnset.test("--listen")) {
            listen = current == null ? DEFAULT_LISTEN : derived(current);
        }
        SavedAddresses resolved = resolve(folder, previous, current);
        return new GatewayEndpoints(
                isUnset.test("--advertise")
                        ? new SavedAddresses(resolved.listen(), List.of(), resolved.restored())
                        : resolved,
                current);
    }

    private SavedAddresses resolve(
            Path folder, Optional<PublicAddress> previous, @Nullable PublicAddress current) {
        SavedAddresses plain = SavedAddresses.resolve(folder, listen, advertised, DEFAULT_LISTEN);
        if (current == null) {
            return plain;
        }
        Optional<SavedAddresses> saved = SavedAddresses.read(folder);
        Endpoint chosenListen =
                saved.map(SavedAddresses::listen)
                        .filter(old -> previous.isPresent() && !old.equals(derived(previous.get())))
                        .orElse(derived(current));
        Endpoint newListen = listen == null ? chosenListen : listen;
        List<String> own = advertised;
        if (own.isEmpty() && saved.isPresent()) {
            boolean alone =
                    LastKnownMembership.read(folder).map(LastKnownMembership::alone).orElse(true);
            if (previous.isPresent()) {
                own = withNewPort(saved.get().advertised(), saved.get().listen(), newListen);
            } else if (!alone) {
                // The public name may be shared, and a relay is reached at its own coordinator.
                List<String> old = new GatewayEndpoints(saved.get(), null).advertised();
                own = withNewPort(old, saved.get().listen(), newListen);
            }
        }
        return new SavedAddresses(newListen, own, listen == null && saved.isPresent());
    }

    private static Endpoint derived(PublicAddress address) {
        return new Endpoint(ALL_INTERFACES, address.port());
    }

    /** Moves the addresses that name the listen port; a forwarded port stays as it is. */
    private static List<String> withNewPort(List<String> addresses, Endpoint from, Endpoint to) {
        return addresses.stream()
                .map(Endpoint::parse)
                .map(a -> a.port() == from.port() ? new Endpoint(a.host(), to.port()) : a)
                .map(Endpoint::toString)
                .toList();
    }

    private static @Nullable PublicAddress parse(String text) {
        try {
            return text.strip().equalsIgnoreCase("off")
                    ? null
                    : new PublicAddressConverter().convert(text);
        } catch (TypeConversionException e) {
            throw new CommandFailure(ExitCode.USAGE, "--public: " + e.getMessage(), e);
        }
    }

    /**
     * The names for the coordinator's certificate, most important first. Previous names stay unless
     * {@code --host} replaces them, so that clients which still use them keep working.
     *
     * @param current the names in the current certificate; empty if there is none
     */
    List<String> certificateHosts(GatewayEndpoints endpoints, List<String> current) {
        List<String> previous = isUnset.test("--host") ? List.of() : current;
        Set<String> names = new LinkedHashSet<>();
        PublicAddress publicAddress = endpoints.publicAddress();
        if (publicAddress != null) {
            names.add(publicAddress.host());
        } else if (hosts.isEmpty() && (listen != null || previous.isEmpty())) {
            names.add(endpoints.listen().advertised().host());
        }
        names.addAll(hosts);
        endpoints.saved().advertised().forEach(a -> names.add(Endpoint.parse(a).host()));
        if (publicAddress != null || (hosts.isEmpty() && previous.isEmpty())) {
            names.addAll(LOOPBACK_NAMES);
        }
        if (hosts.isEmpty()) {
            names.addAll(previous);
        }
        return List.copyOf(names);
    }
}
