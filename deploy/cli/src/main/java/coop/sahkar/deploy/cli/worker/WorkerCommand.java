package coop.sahkar.deploy.cli.worker;

import coop.sahkar.base.Release;
import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.base.process.WatchdogLink;
import coop.sahkar.base.process.WatchdogLink.Event;
import coop.sahkar.base.process.WindowsProcess;
import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.deploy.cli.connect.ExposeOption;
import coop.sahkar.deploy.cli.connect.IdentityClient;
import coop.sahkar.deploy.cli.connect.JoinTokenOption;
import coop.sahkar.deploy.cli.connect.ListenOptions;
import coop.sahkar.deploy.cli.connect.NodeMembership;
import coop.sahkar.deploy.cli.connect.PoolLocator;
import coop.sahkar.deploy.cli.connect.PoolOptions;
import coop.sahkar.deploy.cli.connect.SavedAccount;
import coop.sahkar.deploy.cli.connect.SavedAddresses;
import coop.sahkar.deploy.cli.help.CommonOptions;
import coop.sahkar.deploy.cli.install.BackendOffer;
import coop.sahkar.deploy.cli.support.DataOptions;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.deploy.cli.support.Logging;
import coop.sahkar.deploy.cli.support.MachineName;
import coop.sahkar.deploy.cli.support.ParentMonitor;
import coop.sahkar.deploy.cli.support.Remembered;
import coop.sahkar.deploy.cli.support.Remembered.Store;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.cli.support.SavedOptions;
import coop.sahkar.deploy.cli.support.StartQuestion;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.cli.support.TimeSpan;
import coop.sahkar.deploy.cli.support.TimeoutOption;
import coop.sahkar.deploy.cli.support.UnsetOption;
import coop.sahkar.deploy.terminal.StandardStreams;
import coop.sahkar.donor.AutoUpgrade;
import coop.sahkar.donor.Controls;
import coop.sahkar.donor.Limit;
import coop.sahkar.donor.LocalZone;
import coop.sahkar.donor.Problems;
import coop.sahkar.donor.Supervisor;
import coop.sahkar.donor.SystemSensors;
import coop.sahkar.donor.SystemSleep;
import coop.sahkar.donor.WorkerFolder;
import coop.sahkar.donor.install.DonorInstallation;
import coop.sahkar.donor.install.ScriptInstaller;
import coop.sahkar.donor.page.WorkerPage;
import coop.sahkar.governance.reply.AccountReplies.OwnAccount;
import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.worker.agent.WorkerNode;
import coop.sahkar.worker.agent.config.ExpertLayout;
import coop.sahkar.worker.agent.config.GpuOffload;
import coop.sahkar.worker.agent.config.Machine;
import coop.sahkar.worker.agent.config.RelayMode;
import coop.sahkar.worker.agent.config.WorkerException;
import coop.sahkar.worker.agent.config.WorkerIdentity;
import coop.sahkar.worker.agent.config.WorkerOptions;
import coop.sahkar.worker.agent.control.KnownCoordinators;
import coop.sahkar.worker.agent.host.CrashMarker;
import coop.sahkar.worker.external.EngineOptions;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Base64;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code sahkar worker}. */
@Command(
        name = "worker",
        description = {
            "Run a worker: lend this machine to a pool to serve model layers.",
            "",
            "The coordinator assigns the layers; the worker downloads, verifies and serves them until Ctrl-C. It then hands its sessions over to other workers, keeps serving layers that only it holds until another worker has them, and exits; a second Ctrl-C exits immediately. Downloaded layers stay in its data folder for the next start.",
            "",
            "Options are remembered for later starts, and '--unset NAME' removes one. 'sahkar limits' and the worker's page change limits such as --memory and --hours while it runs.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar worker",
            "  sahkar worker --memory 8G --threads 4",
            "  sahkar worker --engine http://localhost:11434",
            "  sahkar worker --hours 22:00-7:00 --when-idle 10m",
            "  sahkar worker --listen 192.168.1.20:7400 --join token-file",
            "  sahkar worker --llama /opt/llama.cpp/build/bin --gpu 20",
            "",
            "Next steps: 'sahkar status' lists the worker; 'sahkar publish FILE.gguf' gives",
            "it a model to serve."
        })
@CommonOptions("--join --memory --vram --gpu --engine --hours --name")
public final class WorkerCommand extends Subcommand {
    private static final int POLL_MILLIS = 500;
    private static final int OWN_TOKEN_MINUTES = 10;

    @Mixin private PoolOptions pool = new PoolOptions();
    @Mixin private DataOptions data = new DataOptions();
    @Mixin private JoinTokenOption token = new JoinTokenOption();
    @Mixin private ExposeOption expose = new ExposeOption();
    @Mixin private TimeoutOption timeouts = new TimeoutOption();
    @Mixin private BackendOffer backend = new BackendOffer();
    @Mixin private LimitOptions limits = new LimitOptions();
    @Mixin private ExternalEngineOptions engine = new ExternalEngineOptions();
    @Mixin private EngineOffer engineOffer = new EngineOffer();

    @Mixin
    @SuppressWarnings("UnusedVariable") // Read by SavedOptions.
    private UnsetOption unset = new UnsetOption();

    @Option(
            names = "--join-only",
            description =
                    "Check the options, join with the token, and exit without serving."
                            + SavedOptions.NOT_REMEMBERED)
    private boolean joinOnly;

    @Remembered(in = Store.FIRST_START)
    @Option(
            names = "--id",
            paramLabel = "NAME",
            description =
                    "The worker's id in the pool. Default: generated at the first start and saved.")
    private @Nullable String id;

    @Option(
            names = "--owner",
            paramLabel = "ACCOUNT",
            defaultValue = "",
            description = {
                "Ledger account that earns the credits for this worker; 'commons' gives them to everybody. This is an unverified claim, and is ignored if the worker joined with an account's token.",
                "Default: the account that it joined with, otherwise one of its own, worker/ID."
            })
    private String owner = "";

    @Mixin private ListenOptions listen = new ListenOptions();

    @Option(
            names = "--metrics",
            paramLabel = "HOST:PORT",
            converter = Endpoint.Converter.class,
            description = {
                "Serve Prometheus metrics on stages, links and disk use at http://HOST:PORT/metrics.",
                "Port 0 picks one. Default: off."
            })
    private @Nullable Endpoint metrics;

    @Option(
            names = "--relay",
            paramLabel = "WHEN",
            defaultValue = "auto",
            description = {
                "When peers reach this worker through a coordinator relay, over connections that the worker opened: always, never, or auto (when the coordinator cannot connect to it, as behind NAT or a firewall).",
                "With never, the pool refuses a loopback or private address that some of its workers cannot use.",
                "With auto, relayed links become direct where the routers allow it, which shows this machine's address to its neighbours.",
                "Default: ${DEFAULT-VALUE}."
            })
    private RelayMode relaying = RelayMode.AUTO;

    @Option(
            names = "--port-mapping",
            description =
                    "If peers find no other direct path to this worker, ask the router to forward a port for two minutes, by UPnP, NAT-PMP or PCP.")
    private boolean portMapping;

    @Option(
            names = "--llama",
            paramLabel = "DIR",
            description =
                    "Use the llama.cpp release in this folder (v0.5 to v1; for example a CUDA build) instead of the bundled or downloaded one.")
    private @Nullable Path llama;

    @Option(
            names = "--expert-layout",
            paramLabel = "LAYOUT",
            defaultValue = "layers",
            description = {
                "What the GPU holds of a mixture of experts that does not fit on it: layers (the experts of whole layers) or cache (the most used experts of all layers; needs llama.cpp v1.0, one card, and RAM for all experts).",
                "Default: ${DEFAULT-VALUE}."
            })
    private ExpertLayout expertLayout = ExpertLayout.LAYERS;

    @Option(
            names = "--codec",
            paramLabel = "CODEC",
            split = ",",
            description = {
                "How hidden states travel to the next worker: F32 (exact), F16 (half the bytes) or Q8 (8-bit, 0.55 of F16).",
                "Frames with values outside F16's range always go as F32.",
                "Default: F32 within this machine, else F16,Q8: F16, and Q8 on links that are measured to be slow."
            })
    private List<HiddenCodec> codecs = List.of();

    @Option(
            names = "--drain-timeout",
            paramLabel = "SECONDS",
            converter = TimeSpan.Seconds.class,
            description = {
                "Maximum time to drain after Ctrl-C or 'sahkar drain'. Sessions still running then are cut off and rerouted to other workers. 0 exits immediately.",
                "Default: as long as the handover makes progress, up to 4 hours; 60 when a service manager stops the worker."
            })
    private @Nullable Integer drainSeconds;

    @Option(
            names = "--speed",
            hidden = true,
            defaultValue = "0",
            description =
                    "Weight bytes per second to declare instead of measuring."
                            + SavedOptions.NOT_REMEMBERED)
    private long speed;

    @Option(
            names = "--exit-with-parent",
            hidden = true,
            description =
                    "Exit when stdin closes, which means that the parent process is gone."
                            + SavedOptions.NOT_REMEMBERED)
    private boolean exitWithParent;

    @Override
    public Integer call() throws InterruptedException {
        WatchdogLink.connect();
        SavedOptions saved = loadOptions();
        var _ = engine.resolve(); // before a join token is created
        NodeMembership membership = NodeMembership.load(data.path("worker"));
        Time time = timeouts.time();
        pool.withDataFolder(data.explicitFolder());
        JoinToken joinToken = joinToken(membership);
        Optional<Endpoint> previous =
                SavedAddresses.read(data.path("worker")).map(SavedAddresses::listen);
        SavedAddresses addresses = listen.resolveWithSaved(data.path("worker"));
        boolean encrypted = joinToken != null || membership.hasCertificate();
        pool.requireTlsForHttps(encrypted, "join it with a token, --join FILE");
        Launch launch =
                new Launch(
                        joinToken,
                        membership,
                        saved,
                        addresses,
                        previous.equals(Optional.of(addresses.listen())),
                        encrypted);
        expose.check(launch.currentAddresses(), encrypted);
        expose.check(metrics == null ? List.of() : List.of(metrics));
        if (exitWithParent) {
            ParentMonitor.start();
        }
        WorkerFolder folder = new WorkerFolder(data.createFolder("worker"));
        Controls controls = folder.controls(limits::applyWithSettingsTo);
        offerEngine(saved);
        WorkerOptions options = launch.options(controls, joinOnly ? this::note : _ -> {});
        if (joinOnly) {
            note(WorkerJoin.join(options, time));
            engine.save(saved);
            return ExitCode.OK;
        }
        offerBackend(options);
        WorkerConsole console = new WorkerConsole(encrypted, time::now, this::note);
        console.setMachineName(options.machineName());
        options.engine().ifPresent(lent -> console.setEngineUrl(lent.address().toString()));
        try (WorkerShutdown shutdown =
                new WorkerShutdown(
                        drainSeconds,
                        folder.drainProgress(ProcessHandle.current()),
                        time.stretch(WorkerShutdown.TAKE_OVER_MILLIS),
                        console::print,
                        () -> halt(folder))) {
            shutdown.installSignalHandlers(exitWithParent);
            if (WindowsProcess.IS_WINDOWS) {
                WindowsProcess.lowerPriority();
                WindowsProcess.disableCrashDialog();
            }
            note(startMessage(joinToken, membership));
            Logging.addLogFile(data.createFolder("logs"), "worker");
            serve(launch, options, folder, console, shutdown, time);
        }
        return ExitCode.OK;
    }

    private SavedOptions loadOptions() {
        SavedOptions saved = SavedOptions.load(command(), data.path("worker"), this::note);
        if (drainSeconds != null && drainSeconds < 0) {
            throw new CommandFailure(ExitCode.USAGE, "--drain-timeout takes seconds, 0 or more");
        }
        if (saved.isUnset("--coordinator")) {
            KnownCoordinators.load(data.path("worker")).save(List.of());
        }
        return saved;
    }

    /** Asks once whether to lend an engine that runs on this machine. */
    private void offerEngine(SavedOptions saved) throws InterruptedException {
        if (engine.isDecided()
                || joinOnly
                || exitWithParent
                || llama != null
                || limits.hasLayerOption()
                || !StartQuestion.isPossible(command().name())) {
            return;
        }
        EngineOffer.Found found = engineOffer.find().orElse(null);
        if (found == null || isGuest()) {
            return;
        }
        try {
            StartQuestion.ask(found.question(), this::note)
                    .map(yes -> yes ? found.address().toString() : ExternalEngineOptions.OFF)
                    .ifPresent(value -> engine.choose(value, saved));
        } catch (IOException e) {
            note("The reply cannot be read (%s).".formatted(FileErrors.reason(e)));
        }
    }

    /** False also if the role is unknown; the pool then refuses a guest's engine. */
    private boolean isGuest() {
        try {
            return savedAccount()
                    .flatMap(account -> account.http().get("/v1/account", OwnAccount.class).role())
                    .equals(Optional.of("guest"));
        } catch (CommandFailure _) {
            return false;
        }
    }

    private void offerBackend(WorkerOptions options) throws InterruptedException {
        if (exitWithParent || llama != null) {
            return;
        }
        if (options.engine().isPresent()) {
            backend.runIfRequired(this::note);
        } else {
            backend.run(options.gpu().maxLayers() > 0, this::note);
        }
    }

    private static void halt(WorkerFolder folder) {
        new CrashMarker(folder.path()).delete();
        Runtime.getRuntime().halt(ExitCode.OK);
    }

    private void serve(
            Launch launch,
            WorkerOptions options,
            WorkerFolder folder,
            WorkerConsole console,
            WorkerShutdown shutdown,
            Time time)
            throws InterruptedException {
        try (ResourceScope lifetime = new ResourceScope()) {
            RestartableWorker worker =
                    lifetime.add(
                            new RestartableWorker(
                                    options,
                                    controls -> launch.options(controls, console::print),
                                    () -> launch.currentAddresses().listen(),
                                    console,
                                    time));
            WatchdogLink.report(Event.STARTED, folder.path().toAbsolutePath().toString());
            Controls controls = folder.update(limits::applyWithSettingsTo);
            describeLimits(controls).ifPresent(this::note);
            options.engine().flatMap(_ -> controls.unusedWithEngine()).ifPresent(this::note);
            Supervisor supervisor =
                    lifetime.add(
                            new Supervisor(
                                    folder.path(),
                                    controls,
                                    worker,
                                    new SystemSensors(),
                                    lifetime.add(new SystemSleep()),
                                    autoUpgrade(launch, console, time),
                                    console.problems(),
                                    time,
                                    new LocalZone(),
                                    console::print));
            run(
                    folder,
                    supervisor,
                    worker,
                    console,
                    shutdown,
                    () -> {
                        launch.save();
                        startPage(folder, supervisor, console, time).ifPresent(lifetime::add);
                    });
        } catch (WorkerException | IOException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    private AutoUpgrade autoUpgrade(Launch launch, WorkerConsole console, Time time) {
        ScriptInstaller installer =
                new ScriptInstaller(
                        DonorInstallation.current(),
                        data.path("worker").resolve("..").normalize(),
                        arguments(),
                        launch.encrypted,
                        StandardStreams.isStderrTerminal());
        return new AutoUpgrade(
                Release.current(), installer, console.problems(), time, console::print);
    }

    /**
     * Supervises the worker until it is shut down, or must stop; doctor then shows the reason too.
     */
    private static void run(
            WorkerFolder folder,
            Supervisor supervisor,
            RestartableWorker worker,
            WorkerConsole console,
            WorkerShutdown shutdown,
            Runnable onStarted)
            throws WorkerException, InterruptedException {
        try {
            shutdown.setWorker(() -> {
                new CrashMarker(folder.path()).delete(); // the system may not wait for the load
                supervisor.release();
                return worker.node();
            });
            if (!shutdown.isRequested()) {
                supervisor.start();
            }
            if (!shutdown.isRequested()) { // a signal may have arrived during the start
                onStarted.run();
            }
            while (!shutdown.await(POLL_MILLIS)) {
                console.requireUniqueId();
                if (folder.takeDrainRequest()) {
                    shutdown.request();
                }
                if (supervisor.isDue() || !console.isServing()) {
                    supervisor.tick();
                    console.show(
                            worker.node().map(WorkerNode::shards).orElse(List.of()),
                            supervisor.status());
                }
            }
        } catch (WorkerException | CommandFailure e) {
            var _ =
                    console.problems()
                            .record(Problems.Kind.STOPPED, String.valueOf(e.getMessage()));
            throw e;
        } finally {
            console.onStopped();
        }
    }

    private static Optional<String> describeLimits(Controls controls) {
        String set =
                Stream.of(Limit.values())
                        .filter(controls::isSet)
                        .map(limit -> limit.key() + " " + controls.describe(limit))
                        .collect(Collectors.joining(", "));
        return set.isEmpty()
                ? Optional.empty()
                : Optional.of("Limits ('sahkar limits' changes them): " + set);
    }

    private static Optional<WorkerPage> startPage(
            WorkerFolder folder, Supervisor supervisor, WorkerConsole console, Time time) {
        try {
            WorkerPage page =
                    WorkerPage.start(
                            folder.path(), supervisor::status, console.problems(), time::now);
            // A service's log may be readable by other users.
            console.print(
                    StandardStreams.isStderrTerminal()
                            ? "Status, pause and limits: " + page.url()
                            : "'sahkar limits' prints the address of this worker's page");
            return Optional.of(page);
        } catch (IOException e) {
            console.print(
                    "The worker's page cannot be served (%s); use 'sahkar pause' and 'sahkar limits'"
                            .formatted(e.getMessage()));
            return Optional.empty();
        }
    }

    /**
     * The token from {@code --join}, or else a new one for the account of {@code sahkar join}, or
     * from this machine's coordinator.
     */
    private @Nullable JoinToken joinToken(NodeMembership membership) {
        // At a restart the token is spent, and its file may be gone.
        JoinToken given = WatchdogLink.isRestart() ? null : token.token();
        if (given != null) {
            return withNearestAddresses(given);
        }
        if (membership.hasCertificate() || !pool.usesDefaultAddresses()) {
            return null;
        }
        NodeMembership coordinator = NodeMembership.load(data.path("coordinator"));
        return savedAccount()
                .filter(account -> !account.pin().isEmpty())
                .map(account -> pool.http(_ -> account.key()).joinToken(Role.WORKER))
                .or(() ->
                        coordinator
                                .credentials()
                                .map(_ ->
                                        JoinToken.parse(
                                                new IdentityClient(pool.addresses(), coordinator)
                                                        .issueToken(
                                                                Role.WORKER,
                                                                1,
                                                                OWN_TOKEN_MINUTES))))
                .map(this::withNearestAddresses)
                .orElse(null);
    }

    /** Many routers do not forward connections from inside to their own public address. */
    private JoinToken withNearestAddresses(JoinToken given) {
        Path coordinator = data.path("coordinator");
        List<String> addresses =
                pool.usesDefaultAddresses()
                        ? SavedAddresses.read(coordinator)
                                .filter(_ ->
                                        NodeMembership.load(coordinator)
                                                .credentials()
                                                .filter(own -> given.isFor(own.authority()))
                                                .isPresent())
                                .map(saved -> List.of(saved.listen().forLocalClient().toString()))
                                .orElseGet(() ->
                                        PoolLocator.locate(
                                                data.path(""),
                                                Base64.getUrlEncoder()
                                                        .withoutPadding()
                                                        .encodeToString(given.fingerprint()),
                                                given.coordinators()))
                        : Stream.concat(
                                        pool.addresses().stream().map(CoordinatorAddress::toString),
                                        given.coordinators().stream())
                                .distinct()
                                .toList();
        return new JoinToken(addresses, given.fingerprint(), given.secret(), given.role());
    }

    private Optional<SavedAccount> savedAccount() {
        return pool.usesDefaultAddresses() ? pool.savedAccount() : Optional.empty();
    }

    /**
     * The first status line; mentions that the token is not used if the worker has already joined
     * its co-operative.
     */
    public static String startMessage(@Nullable JoinToken joinToken, NodeMembership membership) {
        if (joinToken == null) {
            return "worker: starting ...";
        }
        return membership
                .credentials()
                .filter(credentials -> joinToken.isFor(credentials.authority()))
                .map(credentials ->
                        "worker: starting; it has joined %s already, so the token is not used ..."
                                .formatted(credentials.name().coop()))
                .orElse("worker: joining the co-operative, and starting ...");
    }

    /**
     * The coordinators from the command line, otherwise those known from the last run or from
     * joining.
     */
    private List<String> coordinators(@Nullable JoinToken joinToken, NodeMembership membership) {
        KnownCoordinators known = KnownCoordinators.load(data.path("worker"));
        if (pool.usesDefaultAddresses() && joinToken == null && !known.all().isEmpty()) {
            return known.all();
        }
        List<String> joined =
                joinToken != null ? joinToken.coordinators() : membership.coordinators();
        return pool.usesDefaultAddresses() && !joined.isEmpty()
                ? known.mergeWith(joined)
                : known.mergeWith(
                        pool.addresses().stream().map(CoordinatorAddress::toString).toList());
    }

    /** Builds the options of each start: the limits, the pool and the machine may have changed. */
    private final class Launch {
        private final @Nullable JoinToken joinToken;
        private final NodeMembership membership;
        private final SavedOptions saved;
        private final SavedAddresses addresses;
        private final boolean encrypted;

        /**
         * Whether the listen address has worked before, so that its absence is not a typing error.
         */
        private boolean addressHasWorked;

        Launch(
                @Nullable JoinToken joinToken,
                NodeMembership membership,
                SavedOptions saved,
                SavedAddresses addresses,
                boolean addressHasWorked,
                boolean encrypted) {
            this.joinToken = joinToken;
            this.membership = membership;
            this.saved = saved;
            this.addresses = addresses;
            this.addressHasWorked = addressHasWorked;
            this.encrypted = encrypted;
        }

        /**
         * Saves the options, and the addresses as they were given, for when the machine returns to
         * its network.
         */
        void save() {
            saved.save();
            addresses.write(data.path("worker"));
            addressHasWorked = true;
        }

        /** The addresses, or else the one from which this machine now reaches the pool. */
        SavedAddresses currentAddresses() {
            Endpoint given = addresses.listen();
            if (!addressHasWorked || given.isLocal()) {
                return addresses;
            }
            String host =
                    Endpoint.localAddressFacing(
                            CoordinatorAddress.parse(
                                    coordinators(joinToken, membership).getFirst()));
            List<String> advertised =
                    addresses.advertised().stream()
                            .filter(name -> !name.equals(given.host()))
                            .toList();
            return new SavedAddresses(
                    new Endpoint(host, given.port()), advertised, addresses.restored());
        }

        WorkerOptions options(Controls controls, Consumer<String> notes) {
            SavedAddresses current = currentAddresses();
            Endpoint bind = current.listen();
            if (!current.equals(addresses)) {
                expose.check(current, encrypted);
                notes.accept(
                        "%s is no longer an address of this machine; the worker listens on %s instead"
                                .formatted(addresses.listen().host(), bind.host()));
            }
            Machine machine = Machine.read();
            try {
                WorkerOptions.Builder options =
                        WorkerOptions.builder(
                                        data.createFolder("worker"),
                                        coordinators(joinToken, membership),
                                        machine)
                                .name(id)
                                .machineName(
                                        controls.isSet(Limit.NAME)
                                                ? controls.describe(Limit.NAME)
                                                : MachineName.byDefault(
                                                        id == null
                                                                ? WorkerIdentity.readId(
                                                                                data.path("worker"))
                                                                        .orElse(null)
                                                                : id))
                                .address(
                                        bind.host(),
                                        bind.port(),
                                        current.advertised().isEmpty()
                                                ? bind.advertised().host()
                                                : current.advertised().getFirst())
                                .library(llama)
                                .gpu(
                                        controls.gpu()
                                                .onCards(controls.gpuCards())
                                                .withExperts(expertLayout))
                                .dedicatedProcess()
                                .home(SahkarHome.folderOrNull())
                                .codecs(codecs)
                                .decodeBytesPerSecond(speed)
                                .metrics(metrics == null ? null : metrics.socketAddress())
                                .relayMode(relaying)
                                .portMapping(portMapping)
                                .joinToken(joinToken)
                                .owner(
                                        owner.isEmpty()
                                                ? savedAccount()
                                                        .filter(account -> account.pin().isEmpty())
                                                        .map(SavedAccount::name)
                                                        .orElse("")
                                                : owner)
                                .software(Release.current().name());
                applyResources(options, controls, machine, notes);
                return options.build();
            } catch (IllegalArgumentException e) {
                throw new CommandFailure(ExitCode.USAGE, String.valueOf(e.getMessage()), e);
            }
        }

        private void applyResources(
                WorkerOptions.Builder options,
                Controls controls,
                Machine machine,
                Consumer<String> notes) {
            Optional<EngineOptions> lent = engine.resolve();
            options.engine(lent.orElse(null));
            applyLimits(options, controls, machine, lent.isPresent() ? _ -> {} : notes);
        }

        private static void applyLimits(
                WorkerOptions.Builder options,
                Controls controls,
                Machine machine,
                Consumer<String> notes) {
            GpuOffload gpu = controls.gpu();
            ResourceOffer offer =
                    new ResourceOffer(
                                    controls.isSet(Limit.MEMORY)
                                            ? controls.number(Limit.MEMORY).getAsLong()
                                            : null,
                                    controls.isSet(Limit.THREADS)
                                            ? Math.toIntExact(
                                                    controls.number(Limit.THREADS).getAsLong())
                                            : null)
                            .clampTo(
                                    machine,
                                    Runtime.getRuntime().availableProcessors(),
                                    gpu.explicit() && gpu.maxLayers() > 0 && Machine.mayHaveGpus(),
                                    notes);
            if (offer.memoryBytes() != null) {
                options.memoryBytes(offer.memoryBytes());
            }
            if (offer.threads() != null) {
                options.threads(offer.threads());
            }
            controls.number(Limit.DISK).ifPresent(options::diskBytes);
            controls.number(Limit.LOG_DISK).ifPresent(options::logDiskBytes);
            controls.number(Limit.CACHE_DISK).ifPresent(options::cacheDiskBytes);
            controls.number(Limit.VRAM).ifPresent(options::vramBytes);
            controls.number(Limit.UPLOAD).ifPresent(options::uploadBytesPerSecond);
        }
    }
}
