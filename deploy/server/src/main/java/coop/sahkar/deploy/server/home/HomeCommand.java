package coop.sahkar.deploy.server.home;

import coop.sahkar.base.datafolder.CaBootstrap;
import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.LastKnownMembership;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.deploy.cli.connect.HomeFolder;
import coop.sahkar.deploy.cli.connect.NodeMembership;
import coop.sahkar.deploy.cli.connect.PublicAddressConverter;
import coop.sahkar.deploy.cli.connect.SavedAccount;
import coop.sahkar.deploy.cli.connect.SavedAddresses;
import coop.sahkar.deploy.cli.help.CommonOptions;
import coop.sahkar.deploy.cli.install.BackendOffer;
import coop.sahkar.deploy.cli.model.ModelLocator;
import coop.sahkar.deploy.cli.restart.WorkerWatchdog;
import coop.sahkar.deploy.cli.support.DataOptions;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.deploy.cli.support.OptionsFile;
import coop.sahkar.deploy.cli.support.Remembered;
import coop.sahkar.deploy.cli.support.Remembered.Store;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.cli.support.SavedOptions;
import coop.sahkar.deploy.cli.support.Settings;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.cli.support.UnsetOption;
import coop.sahkar.deploy.cli.worker.ExternalEngineOptions;
import coop.sahkar.deploy.cli.worker.LimitOptions;
import coop.sahkar.deploy.cli.worker.WorkerCommand;
import coop.sahkar.deploy.server.coordinator.CoordinatorCommand;
import coop.sahkar.deploy.server.coordinator.HomeSettings;
import coop.sahkar.deploy.server.coordinator.TunnelMode;
import coop.sahkar.donor.Controls;
import coop.sahkar.donor.WorkerFolder;
import coop.sahkar.governance.Account;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.worker.agent.control.KnownCoordinators;
import coop.sahkar.worker.external.EngineOptions;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;
import picocli.CommandLine.TypeConversionException;

/** {@code sahkar home}. */
@Command(
        name = "home",
        description = {
            "Run a pool on this PC, lend the PC, and print an invitation.", "",
            "The first start founds the pool, or converts that of 'sahkar coordinator' with its models, and creates your operator account. The pool then requires API keys. Other computers in this network reach it at this PC's address, and find it again when that changes.",
                    "",
            "For friends elsewhere, forward a port, join a mesh VPN or start a TCP tunnel, and pass that address to --public; docs/guides/home.md has the steps. Options are remembered until '--unset NAME', and so is a model that is not complete yet. Ctrl-C stops the pool.",
                    ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar home hf.co/HuggingFaceTB/SmolLM2-1.7B-Instruct-GGUF",
            "  sahkar home --memory 8G",
            "  sahkar home --engine http://localhost:11434      offers Ollama's models",
            "  sahkar home --public asha.example.org            port 443 is forwarded to 7313",
            "  sahkar home --public 100.101.102.103             an address in a mesh VPN",
            "  sahkar home --public tunnel.example.org:40123 --tunnel proxy",
            "",
            "Next steps: 'sahkar doctor' says whether friends can reach the pool."
        })
@CommonOptions("--memory --engine --public --tunnel --no-worker")
public final class HomeCommand extends Subcommand {
    private static final long TICK_MILLIS = 1_000;

    /** How long a model waits for this PC's worker, so that it is not told that it has none. */
    private static final long MAX_WORKER_WAIT_MILLIS = 60_000;

    private static final int MAX_PORT = 65_534;

    @Spec private CommandSpec spec = CommandSpec.create();

    @Mixin private DataOptions data = new DataOptions();

    @Mixin private BackendOffer backend = new BackendOffer();
    @Mixin private LimitOptions limits = new LimitOptions();
    @Mixin private ExternalEngineOptions engine = new ExternalEngineOptions();

    @Mixin
    @SuppressWarnings("UnusedVariable") // Read by SavedOptions.
    private UnsetOption unset = new UnsetOption();

    @Parameters(
            paramLabel = "MODEL",
            arity = "0..1",
            defaultValue = "",
            description =
                    "A GGUF file or a hub's model to add, as for 'sahkar publish'. It replaces a model of the same name. A file is not copied, so keep it where it is.")
    private String model = "";

    @Option(
            names = "--no-draft",
            description =
                    "Use no draft model for MODEL. Default: between distant workers, the pool chooses one, and downloads one if it has none."
                            + SavedOptions.NOT_REMEMBERED)
    private boolean withoutDraft;

    @Remembered(in = Store.STATE, reset = "off")
    @Option(
            names = "--public",
            paramLabel = "NAME[:PORT]",
            description =
                    "Where others reach the pool. The default port is 443, or --port for a private address. A DNS name on port 443 gets a certificate from Let's Encrypt, which accepts its terms. Default: the previous value, initially this PC's address; 'off' returns to that.")
    private @Nullable String publicName;

    @Remembered(in = Store.STATE, reset = "off")
    @Option(
            names = "--tunnel",
            paramLabel = "MODE",
            description =
                    "Accept a TCP tunnel's connections on loopback, at the port after --port: proxy if it sends the PROXY protocol, plain if not. Default: the previous value, initially off.")
    private @Nullable TunnelMode tunnel;

    @Remembered(in = Store.STATE, reset = "" + HomeFolder.DEFAULT_PORT)
    @Option(
            names = "--port",
            paramLabel = "PORT",
            description =
                    "The encrypted port for other computers. Default: the previous one, initially "
                            + HomeFolder.DEFAULT_PORT
                            + ".")
    private @Nullable Integer port;

    @Remembered(in = Store.STATE, reset = "" + GatewayOptions.DEFAULT_PORT)
    @Option(
            names = "--local-port",
            paramLabel = "PORT",
            description =
                    "The port for this PC's browser and programs, without TLS. Default: the previous one, initially "
                            + GatewayOptions.DEFAULT_PORT
                            + ".")
    private @Nullable Integer localPort;

    @Remembered(in = Store.FIRST_START)
    @Option(
            names = "--account",
            paramLabel = "NAME",
            description = "The name of your account, at the first start. Default: your user name.")
    private @Nullable String account;

    @Remembered(in = Store.STATE)
    @Option(names = "--no-worker", description = "Do not lend this PC, until a start with --lend.")
    private boolean noWorker;

    @Remembered(in = Store.STATE)
    @Option(names = "--lend", description = "Lend this PC again, after --no-worker.")
    private boolean lend;

    @Remembered(in = Store.STATE, reset = "no")
    @Option(
            names = "--ollama",
            arity = "1",
            paramLabel = "yes|no",
            description =
                    "Let every program on this PC use Ollama's API as you, without a key, which Ollama's CLI cannot send. Default: the previous value, initially no.")
    private @Nullable Boolean ollama;

    @Remembered(in = Store.STATE, reset = "off")
    @Option(
            names = "--publish-from",
            paramLabel = "DIR",
            description =
                    "Offer this folder's GGUF files on the page /operate. Default: the previous folder, initially none; 'off' returns to that.")
    private @Nullable String publishFrom;

    @Remembered(in = Store.STATE, reset = "127.0.0.1:" + CoordinatorOptions.DEFAULT_RAFT_PORT)
    @Option(
            names = "--raft-listen",
            paramLabel = "HOST:PORT",
            converter = Endpoint.Converter.class,
            description =
                    "Address for Raft replication, which further coordinators must reach. Default: the previous address, initially loopback.")
    private @Nullable Endpoint raft;

    @Override
    public Integer call() throws IOException, InterruptedException {
        Path folder = data.path("coordinator");
        requireOwnFolder(folder);
        SavedOptions saved = loadOptions();
        Optional<EngineOptions> lent = engine.resolve();
        Optional<HomeSettings> previous = HomeSettings.read(folder);
        HomeSettings settings = settings(folder);
        boolean invite =
                previous.map(old -> !Objects.equals(old.publicAddress(), settings.publicAddress()))
                        .orElse(true);
        Founder founder = new Founder(data.path(""), settings, save(settings));
        prepareWorker(settings, saved, lent.isPresent());
        try (ResourceScope lifetime = new ResourceScope()) {
            // The coordinator stops first, so that the worker does not wait for others to take
            // over.
            WorkerWatchdog worker = lifetime.add(newWorker(saved));
            HomePool pool =
                    lifetime.add(
                            new HomePool(
                                    folder,
                                    settings,
                                    founder,
                                    coordinatorOptions(saved),
                                    this::print));
            PendingPublisher pending = lifetime.add(newPublisher());
            start(pool, founder, settings, previous);
            List<String> secrets = founder.signUp(accountName());
            if (!settings.prepared() && founder.applyHomeDefaults()) {
                settings.asClosed(true).write(folder);
            }
            if (lent.isPresent() && settings.lends() && model.isEmpty() && !founder.hasModels()) {
                pending.addModelsOf(lent.get().address());
            }
            pool.printBanner(secrets, invite || !secrets.isEmpty(), !pending.isDue());
            pool.supervise();
            if (settings.lends()) {
                Thread.ofPlatform().daemon().name("sahkar-worker").start(() -> lend(worker));
            }
            long workerDeadline =
                    Time.system().monotonicMillis()
                            + (settings.lends() ? MAX_WORKER_WAIT_MILLIS : 0);
            while (!ResourceScope.isJvmShuttingDown()) {
                long now = Time.system().monotonicMillis();
                if (pool.tick()) {
                    pending.retry();
                }
                pending.stopIfRemoved();
                if (pending.isDue() && (now >= workerDeadline || founder.hasWorker())) {
                    pending.start();
                } else if (pending.hasFinished()) {
                    print(
                            "\nYour pool is ready. Chat at %s, or with 'sahkar chat'."
                                    .formatted(settings.localUrl()));
                }
                Time.system().sleep(TICK_MILLIS, TimeUnit.MILLISECONDS);
            }
        }
        return ExitCode.OK;
    }

    /** The options file is the worker's, since this command's options in it are a worker's too. */
    private SavedOptions loadOptions() {
        SavedOptions saved =
                SavedOptions.load(
                        spec,
                        data.path("worker"),
                        this::note,
                        CoordinatorCommand.class,
                        WorkerCommand.class);
        lend |= saved.isUnset("--no-worker");
        lend |=
                !noWorker
                        && spec.commandLine().getParseResult().hasMatchedOption("--engine")
                        && engine.resolve().isPresent();
        return saved;
    }

    /** Starts the coordinator. If that fails, a pool that has run keeps its previous settings. */
    private void start(
            HomePool pool, Founder founder, HomeSettings settings, Optional<HomeSettings> previous)
            throws IOException, InterruptedException {
        Path folder = data.path("coordinator");
        if (!settings.closed()) {
            note(
                    "Converting this machine's pool: it keeps its models, and from now on requires API keys.");
            pool.startOnLoopback();
            founder.requireKeys();
            settings.asClosed(false).write(folder);
        }
        try {
            pool.start();
        } catch (CommandFailure e) {
            if (previous.filter(HomeSettings::closed).isPresent()) {
                previous.get().write(folder);
            }
            throw e;
        }
    }

    private PendingPublisher newPublisher() throws IOException {
        return new PendingPublisher(
                data.path(""), model, withoutDraft, commonOptions(), this::print);
    }

    private WorkerWatchdog newWorker(SavedOptions saved) {
        List<String> arguments = new ArrayList<>(List.of("worker", "--exit-with-parent"));
        arguments.addAll(commonOptions());
        arguments.addAll(saved.unsetArguments(WorkerCommand.class));
        // The worker reads neither home.engine nor the like from the settings file.
        Map<String, String> remembered = OptionsFile.read(data.path("worker"));
        saved.inForce(false)
                .forEach((name, text) -> {
                    if (name.startsWith("engine") && !text.equals(remembered.get(name))) {
                        arguments.add("--%s=%s".formatted(name, text.replace('\n', ',')));
                    }
                });
        return new WorkerWatchdog(arguments, false, this::print);
    }

    private void lend(WorkerWatchdog worker) {
        int _ = worker.supervise();
        if (!ResourceScope.isJvmShuttingDown()) {
            print(
                    "This PC's worker has stopped, and the pool runs without it; 'sahkar worker' lends the PC again.");
        }
    }

    private void print(String text) {
        out().println(text);
        out().flush();
    }

    /** Commands take their defaults from the data folder, so it must belong to no other pool. */
    private void requireOwnFolder(Path folder) {
        if (Coordinator.isRunningIn(folder)) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "This machine's pool is running already; stop its coordinator and its worker with Ctrl-C, and repeat this command.");
        }
        if (HomeSettings.read(folder).isPresent()) {
            return;
        }
        if (NodeMembership.load(folder).hasCertificate()
                || !LastKnownMembership.read(folder).map(LastKnownMembership::alone).orElse(true)) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "%s holds a pool that is encrypted already, or has several coordinators. Run it with 'sahkar coordinator', or found another with --data DIR."
                            .formatted(folder));
        }
        boolean signedInElsewhere =
                SavedAccount.load(data.path(SavedAccount.FOLDER))
                        .filter(saved ->
                                Identity.read(folder).isEmpty()
                                        || !saved.pin().isEmpty()
                                        || !saved.coordinators().stream()
                                                .allMatch(Endpoint::isLoopbackLiteral))
                        .isPresent();
        if (signedInElsewhere
                || NodeMembership.load(data.path("worker")).hasCertificate()
                || NodeMembership.load(data.path("client")).hasCertificate()) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "This machine belongs to another pool. To found your own as well, add --data DIR to this command, and to later ones for that pool.");
        }
    }

    private static HomeSettings initialSettings(Path folder) {
        int plainPort =
                SavedAddresses.read(folder)
                        .map(addresses -> addresses.listen().port())
                        .orElse(GatewayOptions.DEFAULT_PORT);
        return new HomeSettings(
                null,
                TunnelMode.OFF,
                HomeFolder.DEFAULT_PORT,
                plainPort,
                Identity.read(folder).isEmpty(),
                false,
                true,
                false,
                OptionsFile.read(folder)
                        .getOrDefault("publish-from", "")
                        .lines()
                        .findFirst()
                        .orElse(""));
    }

    private HomeSettings settings(Path folder) {
        HomeSettings saved = HomeSettings.read(folder).orElseGet(() -> initialSettings(folder));
        if (lend && noWorker) {
            throw new CommandFailure(ExitCode.USAGE, "Use either --lend or --no-worker.");
        }
        TunnelMode mode = Objects.requireNonNullElse(tunnel, saved.tunnel());
        int ownPort = Objects.requireNonNullElse(port, saved.port());
        int plainPort = Objects.requireNonNullElse(localPort, saved.localPort());
        if (Math.min(ownPort, plainPort) < 1
                || Math.max(ownPort, plainPort) > MAX_PORT
                || ownPort == plainPort) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--port and --local-port must be two different numbers from 1 to %d."
                            .formatted(MAX_PORT));
        }
        PublicAddress address =
                publicName == null
                        ? saved.publicAddressWith(ownPort)
                        : parsePublic(publicName, ownPort, mode);
        if (address == null && tunnel != null && tunnel != TunnelMode.OFF) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--tunnel needs the tunnel's public end: add --public NAME:PORT.");
        }
        if (!accountName().matches(Account.NAME_REGEX)) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--account takes up to 64 letters, digits and the signs . _ @ -.");
        }
        validateModel();
        return new HomeSettings(
                address,
                address == null ? TunnelMode.OFF : mode,
                ownPort,
                plainPort,
                saved.closed(),
                saved.prepared(),
                lend || (saved.lends() && !noWorker),
                Objects.requireNonNullElse(ollama, saved.ollama()),
                publishFrom == null ? saved.publishFrom() : parseFolder(publishFrom));
    }

    private void validateModel() {
        if (withoutDraft && model.isEmpty()) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--no-draft needs a MODEL; for a published one, run 'sahkar models draft NAME --none'.");
        }
        if (ModelLocator.isMissingFile(model, System.getenv())) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "There is no file %s; check its path, or give a name such as hf.co/USER/REPO."
                            .formatted(model));
        }
    }

    private static String parseFolder(String text) {
        if (text.strip().equalsIgnoreCase("off")) {
            return "";
        }
        Path folder = Settings.parsePath(text).toAbsolutePath();
        if (!Files.isDirectory(folder) || folder.toString().contains(",")) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--publish-from takes one existing folder, without a comma in its path; %s is none."
                            .formatted(folder));
        }
        return folder.toString();
    }

    private static @Nullable PublicAddress parsePublic(String text, int ownPort, TunnelMode mode) {
        if (text.strip().equalsIgnoreCase("off")) {
            return null;
        }
        try {
            PublicAddress address = new PublicAddressConverter().convert(text);
            return HomeSettings.isDirect(address, mode)
                            && address.port() == PublicAddress.HTTPS_PORT
                            && !text.contains(":443")
                    ? new PublicAddress(address.host(), ownPort)
                    : address;
        } catch (TypeConversionException e) {
            throw new CommandFailure(ExitCode.USAGE, "--public: " + e.getMessage(), e);
        }
    }

    /** Saves the settings before the certificates, so that an interrupted first start resumes. */
    private Credentials save(HomeSettings settings) throws IOException {
        Path folder = data.createFolder("coordinator");
        settings.write(folder);
        try {
            if (!NodeMembership.load(folder).hasCertificate()) {
                CaBootstrap.create(
                        folder,
                        CaBootstrap.DEFAULT_NAME,
                        Identity.read(folder).map(Identity::id).orElse("coordinator"),
                        List.of("127.0.0.1", "localhost"),
                        System.currentTimeMillis());
            }
        } catch (IdentityException e) {
            throw NodeMembership.toCommandFailure(e);
        }
        return NodeMembership.load(folder).credentials().orElseThrow();
    }

    private String accountName() {
        String user = System.getProperty("user.name", "");
        return account != null
                ? account.strip()
                : user.matches(Account.NAME_REGEX) ? user : "founder";
    }

    private List<String> coordinatorOptions(SavedOptions saved) {
        List<String> options = new ArrayList<>(commonOptions());
        options.addAll(saved.unsetArguments(CoordinatorCommand.class));
        if (raft != null) {
            options.add("--raft-listen=" + raft);
        }
        return options;
    }

    private List<String> commonOptions() {
        return Stream.of(spec.findOption("--data"), spec.findOption("--config"))
                .filter(option -> option.getValue() != null)
                .map(option -> option.longestName() + "=" + option.getValue())
                .toList();
    }

    private void prepareWorker(HomeSettings settings, SavedOptions saved, boolean lendsEngine)
            throws InterruptedException {
        Controls controls =
                new WorkerFolder(data.createFolder("worker")).update(limits::applyForChildTo);
        saved.save();
        KnownCoordinators known = KnownCoordinators.load(data.path("worker"));
        if (!known.all().isEmpty() && !known.all().contains(settings.loopback())) {
            known.save(List.of(settings.loopback())); // The port has changed.
        }
        if (settings.lends() && lendsEngine) {
            backend.runIfRequired(this::note);
        } else if (settings.lends()) {
            backend.run(controls.gpu().maxLayers() > 0, this::note);
        }
    }
}
