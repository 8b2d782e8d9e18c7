package coop.sahkar.deploy.server.coordinator;

import com.google.common.base.Throwables;
import coop.sahkar.base.LlamaArchive;
import coop.sahkar.base.Release;
import coop.sahkar.base.datafolder.CaBootstrap;
import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.coordinator.BackupLoop;
import coop.sahkar.coordinator.BackupStore;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.LastKnownMembership;
import coop.sahkar.coordinator.cluster.JoinRefusedException;
import coop.sahkar.coordinator.copies.ModelCopies;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.alerts.AlertLoop;
import coop.sahkar.coordinator.gateway.alerts.Webhook;
import coop.sahkar.coordinator.gateway.core.CertificateSource;
import coop.sahkar.coordinator.gateway.core.DownloadSource;
import coop.sahkar.coordinator.gateway.core.GatewayException;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.coordinator.operator.OperatorTools;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.LogBrokenException;
import coop.sahkar.coordinator.state.command.RemovedException;
import coop.sahkar.deploy.cli.connect.ExposeOption;
import coop.sahkar.deploy.cli.connect.HomeFolder;
import coop.sahkar.deploy.cli.connect.NodeMembership;
import coop.sahkar.deploy.cli.connect.SavedPublicAddress;
import coop.sahkar.deploy.cli.support.DataOptions;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.deploy.cli.support.Logging;
import coop.sahkar.deploy.cli.support.ParentMonitor;
import coop.sahkar.deploy.cli.support.Remembered;
import coop.sahkar.deploy.cli.support.Remembered.Store;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.cli.support.SavedOptions;
import coop.sahkar.deploy.cli.support.TimeoutOption;
import coop.sahkar.deploy.cli.support.UnsetOption;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.model.store.publish.StoredCopy;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.Hosts;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.Joining;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.proto.tls.PrivateFiles;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.v1.CoordinatorFeature;
import java.io.IOException;
import java.io.PrintWriter;
import java.net.URI;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.TypeConversionException;

/** The options and lifecycle shared by the commands that run a coordinator and its gateway. */
public final class CoordinatorRunner {
    private static final Executor SHUTDOWN_DELAY =
            CompletableFuture.delayedExecutor(1, TimeUnit.SECONDS);

    /** How long a group member waits for a quorum at startup; its peers may be started by hand. */
    private static final int QUORUM_TIMEOUT_MILLIS = 10 * 60_000;

    @Mixin private AddressOptions addressOptions = new AddressOptions();
    @Mixin private CertificateOptions certificates = new CertificateOptions();
    @Mixin private DataOptions data = new DataOptions();
    @Mixin private ExposeOption expose = new ExposeOption();
    @Mixin private TrustedProxyOption trustedProxies = new TrustedProxyOption();
    @Mixin private ExtraPortOptions extraPorts = new ExtraPortOptions();

    @Mixin private TimeoutOption timeouts = new TimeoutOption();

    @Mixin
    @SuppressWarnings("UnusedVariable") // Read by SavedOptions.
    private UnsetOption unset = new UnsetOption();

    @Remembered(in = Store.STATE, reset = "127.0.0.1:" + CoordinatorOptions.DEFAULT_RAFT_PORT)
    @Option(
            names = "--raft-listen",
            paramLabel = "HOST:PORT",
            converter = Endpoint.Converter.class,
            description = {
                "Address for Raft replication, which the other coordinators must reach; port 0 picks one at the first start.",
                "Default: the previous address, initially 127.0.0.1:"
                        + CoordinatorOptions.DEFAULT_RAFT_PORT
                        + "."
            })
    private @Nullable Endpoint raft;

    @Remembered(in = Store.FIRST_START)
    @Option(
            names = "--id",
            paramLabel = "NAME",
            description =
                    "The coordinator's id in the pool. Default: its saved id; initially 'coordinator', or a random id when joining.")
    private @Nullable String id;

    @Remembered(replaces = "--cors-origin")
    @Option(
            names = "--no-cors",
            description = "Do not let web pages of other origins call the API from a browser.")
    private boolean noCors;

    @Remembered(replaces = "--no-cors")
    @Option(
            names = "--cors-origin",
            paramLabel = "ORIGIN",
            split = ",",
            description =
                    "Let only pages of these origins call the API from a browser, such as"
                            + " https://example.org. Default: any origin.")
    private List<String> corsOrigins = List.of(GatewayOptions.ANY_ORIGIN);

    @Option(
            names = "--model-alias",
            paramLabel = "NAME=MODEL",
            split = ",",
            description =
                    "Additional name under which callers can request a model, such as"
                            + " 'claude-*=qwen3-8b-q8_0'; * is a wildcard.")
    private Map<String, String> modelAliases = new LinkedHashMap<>();

    @Option(
            names = "--no-route-headers",
            description = "Omit the x-sahkar-* headers that name the workers behind a response.")
    private boolean noRouteHeaders;

    @Option(
            names = {"--public-visibility", "--visitors-see"},
            paramLabel = "LEVEL",
            defaultValue = "anonymized",
            converter = VisibilityConverter.class,
            description = {
                "What guests, and visitors without an API key, see of the pool, in a browser, at /v1/pool and over gRPC: none, anonymized (models, and workers under pseudonyms) or names (workers by name). 'nothing' and 'pool' are aliases of the first two. Default: ${DEFAULT-VALUE}."
            })
    private PageVisibility visitors = PageVisibility.POOL;

    @Option(
            names = "--backup",
            paramLabel = "DIR",
            description = {
                "Write a daily backup to this folder and keep the last seven. 'off' disables backups.",
                "Default: the folder 'backups' next to the coordinator's data."
            })
    private @Nullable Path backup;

    @Remembered(secret = true)
    @Option(
            names = "--backup-command",
            paramLabel = "LINE",
            defaultValue = "",
            description =
                    "Run this with /bin/sh for each backup, to copy it off the machine: the backup is on stdin, and SAHKAR_BACKUP names its file.")
    private String backupCommand = "";

    @Option(
            names = "--publish-from",
            paramLabel = "DIR",
            split = ",",
            description =
                    "Let operators publish this folder's GGUF files from the browser, in addition to hub models. Symbolic links are not followed. Default: no local files.")
    private List<Path> publishFrom = List.of();

    @Option(
            names = "--model-disk",
            paramLabel = "SIZE",
            defaultValue = "50G",
            converter = DiskSizeConverter.class,
            description =
                    "Disk space for copies of published files, from which new workers download them. 0 makes no copies. Default: ${DEFAULT-VALUE}.")
    private long modelDiskBytes;

    @Option(
            names = "--relay-budget",
            paramLabel = "SIZE",
            defaultValue = "10T",
            converter = DiskSizeConverter.class,
            description =
                    "Traffic that this coordinator relays for workers per calendar month; tokens go before downloads. 0 sets no limit. Default: ${DEFAULT-VALUE}.")
    private long relayBudgetBytes;

    @Remembered(secret = true)
    @Option(
            names = "--webhook",
            paramLabel = "URL",
            converter = WebhookConverter.class,
            description =
                    "Report outages, recoveries, new proposals and expiring certificates to this ntfy topic, or Discord, Slack, Mattermost, Rocket.Chat or Google Chat webhook. Messages show what --public-visibility lets visitors see.")
    private @Nullable Webhook webhook;

    @Option(
            names = "--exit-with-parent",
            hidden = true,
            description =
                    "Exit when stdin closes; for programs that spawn coordinators."
                            + SavedOptions.NOT_REMEMBERED)
    private boolean exitWithParent;

    @Option(
            names = "--for-home",
            hidden = true,
            description =
                    "Follow this machine's addresses; for 'sahkar home'."
                            + SavedOptions.NOT_REMEMBERED)
    private boolean forHome;

    /** Whether the coordinator has begun to serve. */
    private volatile boolean started;

    /** Whether a pool that this run founds admits guests and visitors. */
    private boolean open;

    private @Nullable SavedOptions saved;

    /** Completes the command line with the remembered options; every command calls this first. */
    void loadOptions(CommandSpec command, Consumer<String> note) {
        SavedSettings.decryptSecrets(dataPath(), note);
        saved = SavedOptions.load(command, dataPath(), note);
        addressOptions.unset(saved::isUnset);
    }

    private SavedOptions saved() {
        return Objects.requireNonNull(saved);
    }

    /** The clock, with the timeout factor from the command line. */
    Time time() {
        return timeouts.time();
    }

    /** The path of the data folder, which may not exist yet. */
    Path dataPath() {
        return data.path("coordinator");
    }

    /**
     * Rejects a data folder whose coordinator created its own pool and is the only member. It would
     * resume that pool, while the user would assume that it had joined the other one.
     */
    void requireNoStandalonePool() {
        boolean alone =
                LastKnownMembership.read(dataPath()).map(LastKnownMembership::alone).orElse(true);
        Identity.read(dataPath())
                .filter(identity -> alone && !identity.joined())
                .ifPresent(identity -> {
                    throw new CommandFailure(
                            ExitCode.FAILED,
                            "%s holds a pool of its own, created by coordinator %s; to join another pool, choose a new folder with --data, or move this one away."
                                    .formatted(dataPath(), identity.id()));
                });
    }

    /**
     * Checks the listen addresses before anything is created on disk.
     *
     * @param encrypted whether the coordinator will have a certificate
     * @throws CommandFailure if an address is not allowed or cannot be bound
     */
    private void checkListenAddresses(boolean encrypted) {
        GatewayEndpoints addresses = addresses();
        PublicAddress publicAddress = addresses.publicAddress();
        if (publicAddress != null && !encrypted) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--public needs a pool with certificates. Create one with 'sahkar coordinator init --public %s', add certificates to an existing pool with 'sahkar identity init', or join one with --join FILE."
                            .formatted(publicAddress.endpoint()));
        }
        certificates.only(saved()::isGiven).check(publicAddress, encrypted);
        Endpoint raftEndpoint = resolveRaftEndpoint(LastKnownMembership.read(dataPath()));
        expose.check(addresses.saved(), encrypted);
        expose.check(List.of(raftEndpoint), encrypted);
        List<String> conflicts =
                Stream.concat(
                                Stream.of(addresses.listen(), raftEndpoint),
                                extraPorts.endpoints(addresses.listen(), encrypted).stream())
                        .flatMap(endpoint -> endpoint.bindError().stream())
                        .toList();
        if (!conflicts.isEmpty() && !Coordinator.isRunningIn(dataPath())) {
            Optional<String> error = addresses.listen().bindError();
            if (publicAddress != null && error.isPresent()) {
                throw new CommandFailure(
                        ExitCode.FAILED,
                        BindErrors.explain(publicAddress, addresses.listen(), error.get()));
            }
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "A coordinator cannot listen at %s: stop the process that uses the port, or choose other ports with --listen and --raft-listen."
                            .formatted(String.join(" and ", conflicts)));
        }
    }

    /**
     * Creates a co-operative and runs its first coordinator. If that fails to start, the data
     * folder is restored, so that the command can be repeated.
     */
    int found(String name, boolean open, String defaultId, PrintWriter out, Consumer<String> note)
            throws InterruptedException {
        if (open && addresses().publicAddress() == null) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--open needs --public NAME, the address at which anyone can sign up.");
        }
        this.open = open;
        FolderRollback rollback;
        try {
            rollback = FolderRollback.of(dataPath());
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The data folder %s cannot be read (%s); choose another with --data."
                            .formatted(dataPath(), FileErrors.reason(e)),
                    e);
        }
        createCooperative(name, defaultId, note);
        try {
            certificates.setDefaultsOfNewPool(addresses().publicAddress(), saved());
            // An interrupted start must resume as a public pool, which is closed.
            saved().save();
            SavedPublicAddress.write(dataPath(), addresses().publicAddress());
            return run(defaultId, null, out, note);
        } catch (RuntimeException e) {
            if (!started && !Coordinator.isRunningIn(dataPath())) {
                rollback.rollBack();
                note.accept("The co-operative was not created; you can repeat the command.");
            }
            throw e;
        }
    }

    /** Creates a co-operative (its CA and first certificate) in the data folder. */
    private void createCooperative(String name, String defaultId, Consumer<String> note) {
        checkListenAddresses(true);
        try {
            NodeFolder nodeFolder =
                    CaBootstrap.create(
                            dataPath(),
                            name,
                            resolveId(defaultId),
                            certificateHosts(),
                            System.currentTimeMillis());
            note.accept(
                    "Created co-operative '%s'. Anyone who can read %s can admit nodes; %s is the public CA certificate."
                            .formatted(name, nodeFolder.path(), nodeFolder.publicCertificate()));
        } catch (IdentityException e) {
            throw NodeMembership.toCommandFailure(e);
        }
    }

    /**
     * Joins a co-operative with a token, unless already joined.
     *
     * @param token null for none
     */
    void join(@Nullable JoinToken token, String defaultId, Consumer<String> note) {
        if (token == null || NodeMembership.load(dataPath()).hasCertificate()) {
            return;
        }
        checkListenAddresses(true);
        if (token.role() != Role.COORDINATOR) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "The token is for a %s, not for a coordinator.".formatted(token.role().word()));
        }
        GatewayEndpoints addresses = addresses();
        if (addresses.publicAddress() != null
                && token.coordinators().contains(addresses.advertised().getFirst())) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "Another coordinator already advertises %s. Coordinators may share --public, but each needs an address of its own: add --advertise HOST:PORT."
                            .formatted(addresses.advertised().getFirst()));
        }
        try {
            Credentials credentials =
                    new Joining(NodeFolder.in(dataPath()), timeouts.time())
                            .join(token, resolveId(defaultId), certificateHosts());
            note.accept(
                    "Joined '%s' as %s".formatted(credentials.name().coop(), credentials.name()));
        } catch (IdentityException e) {
            throw NodeMembership.toCommandFailure(e);
        }
    }

    /**
     * Adds the command that repeats a refused join to its error; returns any other error as it is.
     */
    CommandFailure withRetryCommand(
            CommandFailure failure, List<String> typed, CoordinatorAddress seed) {
        if (!(Throwables.getRootCause(failure) instanceof JoinRefusedException refusal)) {
            return failure;
        }
        int port = resolveRaftEndpoint(LastKnownMembership.read(dataPath())).port();
        Endpoint routable =
                refusal.needsRoutableAddress() ? SuggestedCommands.facing(seed, port) : null;
        return new CommandFailure(
                failure.exitCode(),
                "%s\nRepeat the join on this machine with:\n  %s"
                        .formatted(
                                refusal.getMessage(),
                                SuggestedCommands.repeatJoin(typed, data, routable)),
                failure);
    }

    /** The id from the command line, the data folder or the certificate, in that order. */
    private String resolveId(String defaultId) {
        if (id != null) {
            return id;
        }
        return Identity.read(dataPath())
                .map(Identity::id)
                .or(() ->
                        NodeMembership.load(dataPath())
                                .credentials()
                                .map(membership -> membership.name().id()))
                .orElse(defaultId);
    }

    private List<String> certificateHosts() {
        List<String> previous =
                NodeMembership.load(dataPath())
                        .credentials()
                        .map(credentials -> Hosts.of(credentials.certificate()))
                        .orElse(List.of());
        return addressOptions.certificateHosts(addresses(), previous);
    }

    /**
     * Runs until shutdown.
     *
     * @param defaultId the id to use if neither the command line nor the data folder has one
     * @param seedAddress a gateway of the pool to join; null to create or resume a pool
     */
    int run(String defaultId, @Nullable String seedAddress, PrintWriter out, Consumer<String> note)
            throws InterruptedException {
        if (exitWithParent) {
            ParentMonitor.start();
        }
        Time time = timeouts.time();
        NodeMembership membership = NodeMembership.load(dataPath());
        List<String> origins = noCors ? List.of() : origins(note);
        GatewayEndpoints addresses = addresses();
        Endpoint endpoint = addresses.listen();
        checkListenAddresses(membership.hasCertificate());
        Path folder = data.createFolder("coordinator");
        note.accept(
                "coordinator: starting at %s, with its data in %s ...".formatted(endpoint, folder));
        try (ResourceScope lifetime = new ResourceScope()) {
            CoordinatorOptions options = options(folder, addresses, defaultId, seedAddress);
            Logging.addLogFile(data.createFolder("logs"), "coordinator");
            Coordinator coordinator = start(options, time, lifetime, note);
            Optional<HomeMachine> home = issueCertificate(coordinator, note).map(lifetime::add);
            GatewayOptions gatewayOptions =
                    gatewayOptions(folder, addresses, origins, note).withHome(home.orElse(null));
            LocalOperatorTools tools =
                    new LocalOperatorTools(coordinator, data.path(""), backupFolder(), publishFrom);
            Gateway gateway = lifetime.add(Gateway.start(coordinator, gatewayOptions, tools));
            GatewayEndpoints bound = addresses.withPort(gateway.port());
            SortedMap<String, String> settings = save(folder, bound, membership);
            String advertisedAddress = bound.advertised().getFirst();
            tools.onGatewayStarted(
                    new Endpoint(endpoint.host(), gateway.port()),
                    Endpoint.parse(advertisedAddress).host());
            announce(coordinator, bound, gatewayOptions, settings);
            startBackups(lifetime, coordinator);
            startUpkeep(lifetime, coordinator, gateway, gatewayOptions, bound, tools);
            home.ifPresent(machine -> machine.start(settings));
            started = true;
            printBanner(coordinator, gateway, bound, out, note);
            certificates
                    .redirectPort(bound)
                    .ifPresent(port ->
                            PublicHttps.startRedirect(
                                    port, coordinator, gatewayOptions, lifetime, note));
            PublicHttps.startCertificate(gateway.certificates(), gatewayOptions, note);
            awaitShutdown(lifetime, coordinator, note);
        } catch (CoordinatorException | GatewayException e) {
            throw new CommandFailure(
                    exitCodeFor(e.getCause()), DamageAdvice.explain(e, folder, backupFolder()), e);
        }
        return ExitCode.OK;
    }

    /** Saves the options of a start that has succeeded, and returns what backups carry of them. */
    private SortedMap<String, String> save(
            Path folder, GatewayEndpoints bound, NodeMembership membership) {
        if (membership.hasCertificate()) {
            // Otherwise a restore that lacks the 'tls' folder would serve in plaintext.
            saved().setFlag("--expose-without-encryption", false);
        }
        saved().save();
        bound.write(folder);
        return SavedSettings.collect(folder, saved());
    }

    /** Starts the coordinator. A new member that stops before it serves gives up its vote. */
    private Coordinator start(
            CoordinatorOptions options, Time time, ResourceScope lifetime, Consumer<String> note) {
        if (options.startTimeoutMillis() == QUORUM_TIMEOUT_MILLIS) {
            note.accept(
                    "waiting for a majority of the coordinators (if it is lost for good, see 'sahkar coordinator recover --help') ...");
        } else if (options.joinAddress() != null) {
            note.accept(
                    "testing the connections to the other coordinators, and copying their log ...");
        }
        Coordinator coordinator = lifetime.add(Coordinator.start(options, time));
        coordinator.setRelayBudget(relayBudgetBytes);
        coordinator.setRestartCommand(at -> SuggestedCommands.startWithRoutableRaft(data, at));
        if (options.joinAddress() != null
                && !coordinator.pool().state().cluster().coordinators().containsKey(options.id())) {
            AutoCloseable undoJoin =
                    () -> {
                        if (!started) {
                            coordinator.leave();
                            note.accept(
                                    "This coordinator has left the pool again; you can repeat the join.");
                        }
                    };
            var _ = lifetime.add(undoJoin);
        }
        return coordinator;
    }

    /** Returns a home pool's PC, which keeps the certificate's names up to date from then on. */
    private Optional<HomeMachine> issueCertificate(Coordinator coordinator, Consumer<String> note) {
        if (forHome) {
            return HomeSettings.read(dataPath())
                    .map(settings ->
                            new HomeMachine(
                                    coordinator, data.path(""), settings, certificateHosts()));
        }
        if (!exitWithParent && HomeFolder.isHome(dataPath())) {
            note.accept(
                    "This is a home pool; 'sahkar home' also starts its worker, and follows this PC's address.");
        }
        coordinator.setCertificateHosts(certificateHosts());
        return Optional.empty();
    }

    private GatewayOptions gatewayOptions(
            Path folder, GatewayEndpoints addresses, List<String> origins, Consumer<String> note) {
        return extraPorts
                .applyTo(GatewayOptions.defaults(), addresses.listen())
                .withAddress(addresses.listen().host(), addresses.listen().port())
                .withPublicAddress(addresses.publicAddress())
                .withCertificateSource(certificates.source(folder, addresses.publicAddress()))
                .withExtraAddresses(PreviousListenAddress.keepOpen(folder, addresses, note))
                .withCors(origins)
                .withDownloads(downloads(folder))
                .withExposeRoutes(!noRouteHeaders)
                .withAliases(modelAliases)
                .withTrustedProxies(trustedProxies.proxies())
                .withVisitorVisibility(visitors);
    }

    private void printBanner(
            Coordinator coordinator,
            Gateway gateway,
            GatewayEndpoints addresses,
            PrintWriter out,
            Consumer<String> note) {
        PoolState state = coordinator.pool().state();
        Banner banner =
                new Banner(coordinator.id(), addresses, state.accounts().access(), dataPath());
        PublicAddress address = addresses.publicAddress();
        List<String> lines =
                address == null
                        ? banner.lines(gateway.url(), NodeMembership.load(dataPath()))
                        : banner.publicLines(
                                address,
                                Banner.goesToJournal(System.getenv())
                                        ? Optional.empty()
                                        : coordinator
                                                .invitations()
                                                .createFounderLink(address.url()),
                                state.accounts().hasOperator(),
                                !state.models().isEmpty());
        lines.forEach(out::println);
        out.flush();
        banner.openPoolWarning().ifPresent(note);
    }

    /** Normalizes the CORS origins to the form that browsers send: lower case, no path. */
    private List<String> origins(Consumer<String> note) {
        return corsOrigins.stream().map(input -> normalizeOrigin(input, note)).toList();
    }

    public static String normalizeOrigin(String input, Consumer<String> note) {
        String origin = input.strip().replaceFirst("/+$", "").toLowerCase(Locale.ROOT);
        boolean valid = origin.matches("null|[a-z][a-z0-9+.-]*://[^/]+");
        if (!valid && !origin.equals(GatewayOptions.ANY_ORIGIN)) {
            note.accept(
                    "--cors-origin: '%s' is not an origin such as https://example.org, so no browser request will match it."
                            .formatted(input));
        }
        return origin;
    }

    private static int exitCodeFor(@Nullable Throwable cause) {
        return switch (cause) {
            case LogBrokenException _ -> ExitCode.LOG_FAILED;
            case RemovedException _ -> ExitCode.REMOVED;
            case null, default -> ExitCode.FAILED;
        };
    }

    private void announce(
            Coordinator coordinator,
            GatewayEndpoints bound,
            GatewayOptions options,
            SortedMap<String, String> settings) {
        Map.of(
                        CoordinatorFeature.COORDINATOR_FEATURE_PUBLIC_CERTIFICATE,
                        !(options.certificateSource() instanceof CertificateSource.PoolCa),
                        CoordinatorFeature.COORDINATOR_FEATURE_WEBHOOK,
                        webhook != null,
                        CoordinatorFeature.COORDINATOR_FEATURE_BACKUPS,
                        writesBackups(),
                        CoordinatorFeature.COORDINATOR_FEATURE_BACKUP_COMMAND,
                        writesBackups() && !backupCommand.isBlank(),
                        CoordinatorFeature.COORDINATOR_FEATURE_PUBLISH_FROM,
                        !publishFrom.isEmpty())
                .forEach((feature, enabled) -> {
                    if (enabled) {
                        coordinator.features().add(feature);
                    }
                });
        coordinator.announce(
                bound.advertised().getFirst(), bound.isAdvertisedExplicitly(), settings);
    }

    private boolean writesBackups() {
        return backup == null || !backup.toString().equalsIgnoreCase("off");
    }

    private void startBackups(ResourceScope lifetime, Coordinator coordinator) {
        PrivateFiles.restrict(data.path("backups"));
        if (!writesBackups()) {
            return;
        }
        BackupStore store = new BackupStore(backupFolder());
        BackupLoop loop =
                new BackupLoop(
                        store,
                        backupCommand,
                        coordinator.pool(),
                        coordinator.segments(),
                        coordinator.time());
        var _ = lifetime.add(loop.start());
    }

    /** Starts what keeps models available, and what reports it when they are not. */
    private void startUpkeep(
            ResourceScope lifetime,
            Coordinator coordinator,
            Gateway gateway,
            GatewayOptions options,
            GatewayEndpoints bound,
            OperatorTools tools) {
        var _ =
                lifetime.add(
                        new ModelCopies(
                                coordinator,
                                data.path(StoredCopy.PARENT),
                                modelDiskBytes,
                                tools::publishableFiles,
                                bound.listen().forLocalClient().toString()));
        if (webhook != null) {
            var _ =
                    lifetime.add(
                            new AlertLoop(
                                    coordinator, webhook, options, gateway.certificates()::status));
        }
    }

    private Path backupFolder() {
        return backup == null ? data.path("backups") : backup;
    }

    /**
     * Waits for Ctrl-C, removal or a log failure. Shutdown is delayed after the latter two, so that
     * pending requests get their error before the gateway closes.
     */
    private static void awaitShutdown(
            ResourceScope lifetime, Coordinator coordinator, Consumer<String> note)
            throws InterruptedException {
        CompletableFuture<String> failed = coordinator.logFailure();
        CompletableFuture<String> removed = coordinator.removed();
        var _ =
                CompletableFuture.anyOf(failed, removed)
                        .thenRunAsync(lifetime::end, SHUTDOWN_DELAY);
        lifetime.await();
        if (removed.isDone()) {
            note.accept("Stopped: %s.".formatted(removed.join()));
        } else if (failed.isDone()) {
            throw new CommandFailure(ExitCode.LOG_FAILED, "Stopped: %s.".formatted(failed.join()));
        }
    }

    private GatewayEndpoints addresses() {
        return addressOptions.resolve(dataPath());
    }

    /** The installer serves the running distribution; null if there is none, as in an IDE. */
    private static @Nullable DownloadSource downloads(Path folder) {
        Path home = SahkarHome.folderOrNull();
        Path javaHome = Path.of(System.getProperty("java.home"));
        return home == null
                ? null
                : new DownloadSource(
                        home,
                        javaHome,
                        folder.resolve("downloads"),
                        Release.current().name(),
                        LlamaArchive.mirror(
                                System.getenv().getOrDefault(LlamaArchive.MIRROR_VARIABLE, "")));
    }

    private CoordinatorOptions options(
            Path folder,
            GatewayEndpoints addresses,
            String defaultId,
            @Nullable String seedAddress) {
        Optional<LastKnownMembership> previous = LastKnownMembership.read(folder);
        Endpoint raftEndpoint = resolveRaftEndpoint(previous);
        CoordinatorOptions options =
                CoordinatorOptions.single(resolveId(defaultId), folder)
                        .withRaft(raftEndpoint.host(), raftEndpoint.port())
                        .withAdvertised(addresses.advertised());
        if (addresses.publicAddress() != null) {
            options = options.withInitialAccess(open ? AccessPolicy.OPEN : AccessPolicy.PUBLIC);
        }
        if (seedAddress != null) {
            options = options.withJoinAddress(seedAddress);
        }
        boolean needsQuorum = previous.map(saved -> !saved.alone()).orElse(false);
        return needsQuorum ? options.withStartTimeout(QUORUM_TIMEOUT_MILLIS) : options;
    }

    private Endpoint resolveRaftEndpoint(Optional<LastKnownMembership> previous) {
        Endpoint requested = raft;
        if (previous.isPresent() && (requested == null || requested.port() == 0)) {
            return Endpoint.parse(previous.get().raftEndpoint());
        }
        return requested == null
                ? new Endpoint("127.0.0.1", CoordinatorOptions.DEFAULT_RAFT_PORT)
                : requested;
    }

    /** Parses a webhook's URL without repeating it in an error, since it is a secret. */
    static final class WebhookConverter implements ITypeConverter<Webhook> {
        @Override
        public Webhook convert(String text) {
            String url = text.strip();
            try {
                return new Webhook(URI.create(url.contains("://") ? url : "https://" + url));
            } catch (IllegalArgumentException _) {
                throw new TypeConversionException(
                        "a webhook is a URL such as https://ntfy.sh/TOPIC");
            }
        }
    }
}
