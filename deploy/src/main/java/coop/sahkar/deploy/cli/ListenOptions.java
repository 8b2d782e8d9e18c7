package coop.sahkar.deploy.cli;

import coop.sahkar.client.CoordinatorAddress;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** Where a command serves workers, and what they are told of it. */
final class ListenOptions {
    private static final Endpoint USUAL = new Endpoint("127.0.0.1", 0);

    @Option(
            names = "--listen",
            paramLabel = "HOST:PORT",
            converter = Endpoint.Converter.class,
            description =
                    "Where workers connect to this one; port 0 picks one. Default: for a worker as at its last start, at first 127.0.0.1:0, this machine only; for publish where the coordinator sees this machine, if it has a certificate.")
    private @Nullable Endpoint at;

    @Option(
            names = "--advertise",
            paramLabel = "HOST",
            description =
                    "The name workers reach this machine under. Default: that of --listen, or the machine's own for 0.0.0.0.")
    private @Nullable String advertised;

    Endpoint at() {
        return at == null ? USUAL : at;
    }

    String advertised() {
        return advertised == null ? at().advertised().host() : name(advertised, at().port());
    }

    /**
     * Where nobody said where to listen: at the address that a coordinator sees, so that workers of
     * other machines get here. Unencrypted it stays with this machine, and that is said.
     */
    void facing(CoordinatorAddress coordinator, boolean encrypted, Consumer<String> note) {
        String host = Endpoint.facing(coordinator);
        if (at != null || new Endpoint(host, 0).loopback()) {
            return;
        }
        if (encrypted) {
            at = new Endpoint(host, 0);
        } else {
            note.accept(
                    "Only workers of this machine can fetch from here. For others, add --listen %s:0 --expose-without-encryption."
                            .formatted(host));
        }
    }

    /** A name as people copy it: out of a browser, or with the port that it has anyway. */
    private static String name(String written, int port) {
        String text = Endpoint.bare(written);
        String bare = text.replaceFirst("^\\[(.*)]$", "$1");
        boolean ipv6 = bare.indexOf(':') != bare.lastIndexOf(':') && !bare.contains("]");
        if (ipv6 || bare.matches("[^\\s/:@]+")) {
            return bare;
        }
        Endpoint whole = Endpoint.parse(text);
        if (whole.port() != port) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--advertise takes a name without a port: others come to the port of --listen; name %d there, and forward the same."
                            .formatted(whole.port()));
        }
        return whole.host();
    }

    /**
     * Takes what was not said from the last start of a node.
     *
     * @param folder of its data
     */
    SavedAddresses recall(Path folder) {
        SavedAddresses all = SavedAddresses.of(folder, at, List.of(), USUAL);
        if (advertised != null) {
            List<String> told = List.of(name(advertised, all.listen().port()));
            all = new SavedAddresses(all.listen(), told, all.recalled());
        }
        at = all.listen();
        advertised = all.advertised().isEmpty() ? null : all.advertised().getFirst();
        return all;
    }
}
