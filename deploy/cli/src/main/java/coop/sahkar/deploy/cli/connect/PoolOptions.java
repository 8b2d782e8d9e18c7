package coop.sahkar.deploy.cli.connect;

import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.XdgFolders;
import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.routing.Policy;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.deploy.cli.support.Remembered;
import coop.sahkar.deploy.cli.support.Remembered.Store;
import coop.sahkar.deploy.cli.support.SavedOptions;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PublicTrust;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.worker.agent.control.KnownCoordinators;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;

/**
 * Options that select the pool a command connects to, and how. Defaults come from the data folders
 * of this machine's nodes: the coordinator addresses and the CA certificate.
 */
public class PoolOptions {
    private static final String DEFAULT_ADDRESS = "127.0.0.1:7311";

    /** The node kinds whose folders provide defaults, most authoritative first. */
    private static final List<String> NODE_KINDS = List.of("coordinator", "client", "worker");

    @Remembered(in = Store.STATE)
    @Option(
            names = {"-c", "--coordinator"},
            paramLabel = "HOST:PORT",
            split = ",",
            description = {
                "A coordinator of the pool; several, separated by commas, are tried in turn. For a pool with a public certificate, https://NAME is enough.",
                "Default: the pool of 'sahkar join', otherwise this machine's coordinator, otherwise those that its worker knows, otherwise "
                        + DEFAULT_ADDRESS
                        + "."
            })
    private List<String> coordinators = List.of();

    @Option(
            names = "--ca",
            paramLabel = "FILE",
            description = {
                "Use TLS, and trust only coordinators of the co-operative with this CA certificate (ca.pem).",
                "Default: that of this machine's coordinator or worker; otherwise public CAs for an https:// address, and no encryption for any other."
                        + SavedOptions.NOT_REMEMBERED
            })
    private @Nullable Path caFile;

    private final Map<String, CoordinatorAddress> resolved = new ConcurrentHashMap<>();
    private @Nullable Path data;
    private @Nullable Boolean localPlaintext;
    private @Nullable Boolean publicCa;
    private final Map<List<String>, List<String>> located = new ConcurrentHashMap<>();

    /** Finds a command's pool options, searching nested mixins. */
    public static Optional<PoolOptions> find(CommandSpec command) {
        return command.userObject() instanceof PoolOptions local
                ? Optional.of(local)
                : command.mixins().values().stream()
                        .flatMap(mixin -> find(mixin).stream())
                        .findFirst();
    }

    /**
     * Sets the data folder of this machine's nodes.
     *
     * @param folder null for the default
     */
    public PoolOptions withDataFolder(@Nullable Path folder) {
        data = folder;
        return this;
    }

    /** The data folder of this machine's nodes; null for the default. */
    public @Nullable Path data() {
        return data;
    }

    /** The path of a folder or file in the data folder. */
    public Path nodeFolder(String node) {
        Path explicit = data();
        Path base = explicit == null ? XdgFolders.data(System.getenv()) : explicit;
        return base.resolve(node).toAbsolutePath();
    }

    /** The transport to coordinators: TLS with a known CA or for https, otherwise plaintext. */
    public Transport transport() {
        return usesPublicCa()
                ? Transport.publiclyTrusted(publicTrust())
                : caFile().map(PoolOptions::trusting).orElse(Transport.OPEN);
    }

    private static Transport trusting(Path certificate) {
        try {
            return Transport.trusting(certificate);
        } catch (IOException e) {
            throw new CommandFailure(ExitCode.USAGE, "--ca: " + e.getMessage() + ".", e);
        }
    }

    static PublicTrust publicTrust() {
        try {
            return PublicTrust.system();
        } catch (IOException e) {
            throw new CommandFailure(ExitCode.USAGE, e.getMessage() + ".", e);
        }
    }

    /** True for an https address without {@code --ca}, unless this machine belongs to that pool. */
    private boolean usesPublicCa() {
        Boolean cached = publicCa;
        if (cached == null) {
            cached =
                    caFile == null
                            && hasHttpsAddress()
                            && localCa().map(this::isOfAnotherPool).orElse(true);
            publicCa = cached;
        }
        return cached;
    }

    private boolean isOfAnotherPool(Path ca) {
        return CertificateProbe.isRejected(addresses().getFirst(), trusting(ca), Time.system());
    }

    private boolean hasHttpsAddress() {
        return coordinators.stream().anyMatch(CoordinatorAddressParser::isHttps);
    }

    /**
     * The transport for operators: uses the local coordinator's certificate if it exists and is
     * readable.
     */
    Transport operatorTransport() {
        NodeMembership local = NodeMembership.load(nodeFolder(NODE_KINDS.getFirst()));
        return local.hasCertificate() && !isLocalPlaintext() && !usesPublicCa()
                ? local.transport()
                : transport();
    }

    /**
     * The transport for publishers. A pool with TLS accepts publications only with a node
     * certificate.
     */
    public Transport publisherTransport() {
        if (!usesTls() && !usesPublicCa()) {
            return Transport.OPEN;
        }
        return Stream.of("client", "coordinator")
                .map(node -> NodeMembership.load(nodeFolder(node)))
                .filter(NodeMembership::hasCertificate)
                .findFirst()
                .orElseThrow(() ->
                        new CommandFailure(
                                ExitCode.USAGE,
                                "Publishing requires a certificate from the co-operative: ask its operator for a client join token, and run 'sahkar identity join --join FILE --id NAME'."))
                .transport();
    }

    /** The transport with the certificate of a node on this machine; empty if there is none. */
    Optional<Transport> nodeTransport() {
        return NODE_KINDS.stream()
                .filter(_ -> usesTls())
                .map(node -> NodeMembership.load(nodeFolder(node)))
                .filter(NodeMembership::hasCertificate)
                .findFirst()
                .map(NodeMembership::transport);
    }

    private Optional<Path> caFile() {
        if (caFile != null) {
            if (!Files.isReadable(caFile)) {
                throw new CommandFailure(
                        ExitCode.USAGE,
                        "--ca: %s is not a readable file; specify the co-operative's ca.pem."
                                .formatted(caFile));
            }
            return Optional.of(caFile);
        }
        return usesPublicCa() ? Optional.empty() : localCa();
    }

    private Optional<Path> localCa() {
        return savedCa().filter(_ -> !isLocalPlaintext());
    }

    private Optional<Path> savedCa() {
        return NODE_KINDS.stream()
                .map(node -> NodeMembership.load(nodeFolder(node)))
                .filter(NodeMembership::hasCertificate)
                .map(NodeMembership::caCertificate)
                .findFirst()
                .or(() -> savedAccount().flatMap(SavedAccount::caFile));
    }

    /**
     * Refuses to connect in plaintext to an {@code https://} address.
     *
     * @param encrypted whether a certificate is available
     * @param remedy how to get one, for the error message
     */
    public void requireTlsForHttps(boolean encrypted, String remedy) {
        if (!encrypted && hasHttpsAddress()) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--coordinator: https:// requires the co-operative's CA certificate; %s."
                            .formatted(remedy));
        }
    }

    /**
     * True if all addresses are plaintext coordinators on loopback. Such a pool may run alongside
     * the co-operative that this machine belongs to.
     */
    private boolean isLocalPlaintext() {
        Boolean cached = localPlaintext;
        if (cached == null) {
            cached = addresses().stream().allMatch(PoolOptions::isLocalPlaintext);
            localPlaintext = cached;
        }
        return cached;
    }

    private static boolean isLocalPlaintext(CoordinatorAddress address) {
        if (!new Endpoint(address.host(), address.port()).isLoopback()) {
            return false;
        }
        AddressProbe probe = AddressProbe.probe(address);
        return probe == AddressProbe.PLAINTEXT || probe == AddressProbe.PLAINTEXT_NO_QUORUM;
    }

    boolean usesTls() {
        return caFile().isPresent();
    }

    /** True if {@code --coordinator} was not given. */
    public boolean usesDefaultAddresses() {
        return coordinators.isEmpty();
    }

    public List<CoordinatorAddress> addresses() {
        try {
            return (usesDefaultAddresses() ? locatedAddresses() : coordinators)
                    .stream()
                            .map(text ->
                                    resolved.computeIfAbsent(
                                            text, CoordinatorAddressParser::resolve))
                            .distinct()
                            .toList();
        } catch (IllegalArgumentException e) {
            throw new CommandFailure(ExitCode.USAGE, "--coordinator: " + e.getMessage() + ".", e);
        }
    }

    /** Searches at most once for each set of saved addresses. */
    private List<String> locatedAddresses() {
        return located.computeIfAbsent(
                knownAddresses(),
                known ->
                        PoolLocator.locate(
                                nodeFolder(""), savedCa().map(PoolHttp::pinOf).orElse(""), known));
    }

    /** The coordinator addresses that this machine's nodes know. */
    private List<String> knownAddresses() {
        Optional<SavedAccount> account = savedAccount();
        if (account.isPresent()
                && !NodeMembership.load(nodeFolder("coordinator")).hasCertificate()) {
            return account.get().coordinators();
        }
        KnownCoordinators attached = KnownCoordinators.load(nodeFolder("worker"));
        Optional<Endpoint> local =
                SavedAddresses.read(nodeFolder("coordinator")).map(SavedAddresses::listen);
        if (local.isPresent() && local.get().port() != 0) {
            return attached.mergeWith(List.of(local.get().forLocalClient().toString()));
        }
        List<String> workers = attached.all();
        return Stream.concat(
                        Stream.of(workers),
                        NODE_KINDS.stream()
                                .map(node -> NodeMembership.load(nodeFolder(node)).coordinators()))
                .filter(list -> !list.isEmpty())
                .findFirst()
                .orElse(List.of(DEFAULT_ADDRESS));
    }

    /** The account that {@code sahkar join} saved in the data folder. */
    public Optional<SavedAccount> savedAccount() {
        return SavedAccount.load(nodeFolder(SavedAccount.FOLDER));
    }

    /**
     * Returns the given API key or, if it is empty, the saved one, which is never sent to another
     * pool.
     */
    public String keyOrSaved(String key) {
        return key.isEmpty()
                ? savedAccount().filter(this::selectsPoolOf).map(SavedAccount::key).orElse("")
                : key;
    }

    /**
     * The local coordinator's operator key, if the pool has no TLS and all its addresses are local;
     * otherwise empty.
     */
    String localOperatorKey() {
        return HostKey.read(nodeFolder("coordinator"))
                .filter(_ -> !usesTls() && !usesPublicCa())
                .filter(_ ->
                        addresses().stream()
                                .allMatch(address -> OperatorOptions.isLocalHost(address.host())))
                .orElse("");
    }

    private boolean selectsPoolOf(SavedAccount account) {
        return account.pin().equals(caPin())
                && (!account.pin().isEmpty()
                        || account.coordinators()
                                .containsAll(
                                        addresses().stream()
                                                .map(CoordinatorAddress::toString)
                                                .toList()));
    }

    /** The pin of the CA certificate in use; empty if there is none. */
    public String caPin() {
        return caFile().map(PoolHttp::pinOf).orElse("");
    }

    /** Creates a client for the HTTP API; {@code keys} returns the API key for an address. */
    public PoolHttp http(UnaryOperator<String> keys) {
        List<String> addresses = addresses().stream().map(CoordinatorAddress::toString).toList();
        Transport transport = transport();
        PoolHttp http =
                transport.isPubliclyTrusted()
                        ? PoolHttp.publiclyTrusted(addresses, keys)
                        : PoolHttp.pinned(caPin(), addresses, keys);
        return http.withDiagnosis((address, _) ->
                String.valueOf(
                        ConnectionDiagnosis.failure(
                                        List.of(CoordinatorAddress.parse(address)), transport, null)
                                .getMessage()));
    }

    public InferenceClient client() {
        return client("");
    }

    /** Creates a client with an API key; empty for none. */
    public InferenceClient client(String key) {
        String scheme = transport().isPubliclyTrusted() ? "https://" : "";
        InferenceClient.Builder builder =
                InferenceClient.builder()
                        .policy(Policy.ONCE)
                        .addresses(addresses().stream().map(address -> scheme + address).toList());
        try {
            return caFile().map(builder::authority).orElse(builder).key(keyOrSaved(key)).build();
        } catch (IllegalArgumentException e) {
            throw new CommandFailure(ExitCode.USAGE, "--ca or --key: " + e.getMessage() + ".", e);
        }
    }
}
