package coop.sahkar.deploy.cli.connect;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.deploy.cli.support.Remembered;
import coop.sahkar.deploy.cli.support.Remembered.Store;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/**
 * Options for the address where a command accepts connections from workers, and the host it
 * advertises.
 */
public final class ListenOptions {
    private static final Endpoint DEFAULT_LISTEN = new Endpoint("127.0.0.1", 0);

    @Remembered(in = Store.STATE, reset = "127.0.0.1:0")
    @Option(
            names = "--listen",
            paramLabel = "HOST:PORT",
            converter = Endpoint.Converter.class,
            description =
                    "Address where workers connect to this process; port 0 picks a free port. Default for a worker: its previous address, initially 127.0.0.1:0 (this machine only). Default for publish, with a certificate: the local address that routes to the coordinator.")
    private @Nullable Endpoint listen;

    @Remembered(in = Store.STATE, reset = "default")
    @Option(
            names = "--advertise",
            paramLabel = "HOST",
            description =
                    "Host name that workers use to reach this machine. Default: the host of --listen, or the machine's host name for 0.0.0.0.")
    private @Nullable String advertised;

    public Endpoint listen() {
        return listen == null ? DEFAULT_LISTEN : listen;
    }

    public String advertised() {
        return advertised == null || isDefault(advertised)
                ? listen().advertised().host()
                : Endpoint.withoutWildcard(parseAdvertisedHost(advertised, listen().port()));
    }

    /**
     * Without {@code --listen}, listens on the local address that routes to the coordinator, so
     * that remote workers can connect. Without TLS it stays on loopback, and passes on a hint for
     * pools that do not relay downloads.
     */
    public void defaultToAddressFacing(
            CoordinatorAddress coordinator, boolean encrypted, Consumer<String> note) {
        String host = Endpoint.localAddressFacing(coordinator);
        if (listen != null || new Endpoint(host, 0).isLoopback()) {
            return;
        }
        if (encrypted) {
            listen = new Endpoint(host, 0);
        } else {
            note.accept(
                    "Only workers of this machine can fetch from here. For others, add --listen %s:0 --expose-without-encryption."
                            .formatted(host));
        }
    }

    private static boolean isDefault(String text) {
        return text.strip().matches("(?i)default|off");
    }

    /** Parses {@code --advertise} leniently: accepts a URL, or a port equal to the listen port. */
    private static String parseAdvertisedHost(String input, int port) {
        String text = Endpoint.stripUrl(input);
        String bare = text.replaceFirst("^\\[(.*)]$", "$1");
        boolean ipv6 = bare.indexOf(':') != bare.lastIndexOf(':') && !bare.contains("]");
        if (ipv6 || bare.matches("[^\\s/:@]+")) {
            return bare;
        }
        Endpoint endpoint = Endpoint.parse(text);
        if (endpoint.port() != port) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--advertise takes a host without a port, because peers connect to the --listen port; listen on port %d and forward that same port."
                            .formatted(endpoint.port()));
        }
        return endpoint.host();
    }

    /**
     * Fills in unspecified options from the node's previous start.
     *
     * @param folder the node's data folder
     */
    public SavedAddresses resolveWithSaved(Path folder) {
        SavedAddresses addresses =
                SavedAddresses.resolve(folder, listen, List.of(), DEFAULT_LISTEN);
        if (advertised != null) {
            List<String> hosts =
                    isDefault(advertised)
                            ? List.of()
                            : List.of(parseAdvertisedHost(advertised, addresses.listen().port()));
            addresses = new SavedAddresses(addresses.listen(), hosts, addresses.restored());
        }
        listen = addresses.listen();
        advertised = addresses.advertised().isEmpty() ? null : addresses.advertised().getFirst();
        return addresses;
    }
}
