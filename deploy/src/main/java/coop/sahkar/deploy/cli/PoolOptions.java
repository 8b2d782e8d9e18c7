package coop.sahkar.deploy.cli;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.worker.agent.KnownCoordinators;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;

/**
 * Which pool a command speaks to, and how. What is not said is taken from the nodes of this
 * machine: where they find the pool, and the certificate of its co-operative.
 */
class PoolOptions {
    private static final String USUAL = "127.0.0.1:7311";

    /** Kinds of nodes whose folders may say it, the one that knows best first. */
    private static final List<String> NODES = List.of("coordinator", "client", "worker");

    @Option(
            names = {"-c", "--coordinator"},
            paramLabel = "HOST:PORT",
            split = ",",
            description = {
                "A coordinator of the pool; several, separated by commas, are tried in turn.",
                "Default: this machine's, else those that its worker knows, else " + USUAL + "."
            })
    private List<String> coordinators = List.of();

    @Option(
            names = "--ca",
            paramLabel = "FILE",
            description = {
                "Speak encrypted, and only with coordinators of the co-operative whose certificate (ca.pem) this file holds.",
                "Default: that of this machine's coordinator or worker; unencrypted if there is none."
            })
    private @Nullable Path authority;

    private @Nullable Path data;
    private @Nullable Boolean openHere;

    /** Those of a command, wherever among its options they are. */
    static Optional<PoolOptions> of(CommandSpec command) {
        return command.userObject() instanceof PoolOptions own
                ? Optional.of(own)
                : command.mixins().values().stream()
                        .flatMap(mixin -> of(mixin).stream())
                        .findFirst();
    }

    /**
     * Looks for this machine's nodes there.
     *
     * @param folder null for the usual one
     */
    PoolOptions at(@Nullable Path folder) {
        data = folder;
        return this;
    }

    /** The data folder of this machine's nodes; null for the usual one. */
    @Nullable Path data() {
        return data;
    }

    private Path folder(String node) {
        Path named = data();
        Path base = named == null ? XdgFolders.data(System.getenv()) : named;
        return base.resolve(node).toAbsolutePath();
    }

    /** How coordinators are spoken with. */
    Transport transport() {
        Optional<Path> certificate = authority();
        try {
            return certificate.isEmpty() ? Transport.OPEN : Transport.trusting(certificate.get());
        } catch (IOException e) {
            throw new CommandFailure(ExitCode.USAGE, "--ca: " + e.getMessage() + ".", e);
        }
    }

    /**
     * How operators speak with coordinators: with the certificate of this machine's, if it has one
     * and they can read it.
     */
    Transport operatorTransport() {
        NodeMembership own = NodeMembership.in(folder(NODES.getFirst()));
        return own.present() && !openHere() ? own.transport() : transport();
    }

    /** The same for publishers: coordinators that know theirs let only those publish. */
    Transport publisherTransport() {
        if (!encrypted()) {
            return Transport.OPEN;
        }
        return Stream.of("client", "coordinator")
                .map(node -> NodeMembership.in(folder(node)))
                .filter(NodeMembership::present)
                .findFirst()
                .orElseThrow(() ->
                        new CommandFailure(
                                ExitCode.USAGE,
                                "Publishing takes a certificate of the co-operative: ask its operator for a token for a client, and join with 'sahkar identity join --join FILE --id NAME'."))
                .transport();
    }

    private Optional<Path> authority() {
        if (authority != null) {
            if (!Files.isReadable(authority)) {
                throw new CommandFailure(
                        ExitCode.USAGE,
                        "--ca: %s is no file that can be read; name the ca.pem of the co-operative."
                                .formatted(authority));
            }
            return Optional.of(authority);
        }
        Optional<Path> known =
                NODES.stream()
                        .map(node -> NodeMembership.in(folder(node)))
                        .filter(NodeMembership::present)
                        .map(NodeMembership::publicCertificate)
                        .findFirst()
                        .filter(_ -> !openHere());
        checkNamed(known.isPresent(), "name it with --ca FILE (its ca.pem)");
        return known;
    }

    /**
     * Checks that nobody is spoken with openly whose address begins with {@code https://}.
     *
     * @param encrypted whether there is a certificate
     * @param remedy how to come by one
     */
    void checkNamed(boolean encrypted, String remedy) {
        if (!encrypted && coordinators.stream().anyMatch(CoordinatorAddressParser::encrypted)) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--coordinator: https:// takes the certificate of the co-operative; %s."
                            .formatted(remedy));
        }
    }

    /** A pool of this machine alone may run beside the co-operative that the machine belongs to. */
    private boolean openHere() {
        Boolean known = openHere;
        if (known == null) {
            known = addresses().stream().allMatch(PoolOptions::openHere);
            openHere = known;
        }
        return known;
    }

    private static boolean openHere(CoordinatorAddress at) {
        if (!new Endpoint(at.host(), at.port()).loopback()) {
            return false;
        }
        AddressProbe who = AddressProbe.at(at);
        return who == AddressProbe.OPEN || who == AddressProbe.OPEN_WITHOUT_MAJORITY;
    }

    /** Whether coordinators are spoken with encrypted. */
    boolean encrypted() {
        return authority().isPresent();
    }

    /** Whether no coordinator was named. */
    boolean unnamed() {
        return coordinators.isEmpty();
    }

    List<CoordinatorAddress> addresses() {
        try {
            return (unnamed() ? known() : coordinators)
                    .stream().map(CoordinatorAddressParser::read).distinct().toList();
        } catch (IllegalArgumentException e) {
            throw new CommandFailure(ExitCode.USAGE, "--coordinator: " + e.getMessage() + ".", e);
        }
    }

    /** Where nodes of this machine find the pool. */
    private List<String> known() {
        KnownCoordinators attached = KnownCoordinators.in(folder("worker"));
        Optional<Endpoint> own =
                SavedAddresses.read(folder("coordinator")).map(SavedAddresses::listen);
        if (own.isPresent() && own.get().port() != 0) {
            return attached.with(List.of(own.get().here().toString()));
        }
        List<String> workers = attached.all();
        return Stream.concat(
                        Stream.of(workers),
                        NODES.stream().map(node -> NodeMembership.in(folder(node)).coordinators()))
                .filter(list -> !list.isEmpty())
                .findFirst()
                .orElse(List.of(USUAL));
    }

    InferenceClient client() {
        return client("");
    }

    /** The same with an API key; empty for none. */
    InferenceClient client(String key) {
        InferenceClient.Builder builder =
                InferenceClient.builder()
                        .addresses(addresses().stream().map(CoordinatorAddress::toString).toList());
        try {
            return authority().map(builder::authority).orElse(builder).key(key).build();
        } catch (IllegalArgumentException e) {
            throw new CommandFailure(ExitCode.USAGE, "--ca or --key: " + e.getMessage() + ".", e);
        }
    }
}
