package coop.sahkar.deploy.cli;

import coop.sahkar.client.CoordinatorAddress;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/**
 * Options for the address where a command accepts connections from workers, and the host it
 * advertises.
 */
final class ListenOptions {
    private static final Endpoint DEFAULT_LISTEN = new Endpoint("127.0.0.1", 0);

    @Option(
            names = "--listen",
            paramLabel = "HOST:PORT",
            converter = Endpoint.Converter.class,
            description =
                    "Where workers connect to this one; port 0 picks one. Default: for a worker as at its last start, at first 127.0.0.1:0, this machine only; for publish where the coordinator sees this machine, if it has a certificate.")
    private @Nullable Endpoint listen;

    @Option(
            names = "--advertise",
            paramLabel = "HOST",
            description =
                    "The name workers reach this machine under. Default: that of --listen, or the machine's own for 0.0.0.0.")
    private @Nullable String advertised;

    Endpoint listen() {
        return listen == null ? DEFAULT_LISTEN : listen;
    }

    String advertised() {
        return advertised == null
                ? listen().advertised().host()
                : parseAdvertisedHost(advertised, listen().port());
    }

    /**
     * Without {@code --listen}, listens on the local address that routes to the coordinator, so
     * that remote workers can connect. Without TLS it stays on loopback and prints a hint.
     */
    void defaultToAddressFacing(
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
                    "--advertise takes a name without a port: others come to the port of --listen; name %d there, and forward the same."
                            .formatted(endpoint.port()));
        }
        return endpoint.host();
    }

    /**
     * Fills in unspecified options from the node's previous start.
     *
     * @param folder the node's data folder
     */
    SavedAddresses resolveWithSaved(Path folder) {
        SavedAddresses addresses =
                SavedAddresses.resolve(folder, listen, List.of(), DEFAULT_LISTEN);
        if (advertised != null) {
            List<String> hosts =
                    List.of(parseAdvertisedHost(advertised, addresses.listen().port()));
            addresses = new SavedAddresses(addresses.listen(), hosts, addresses.restored());
        }
        listen = addresses.listen();
        advertised = addresses.advertised().isEmpty() ? null : addresses.advertised().getFirst();
        return addresses;
    }
}
