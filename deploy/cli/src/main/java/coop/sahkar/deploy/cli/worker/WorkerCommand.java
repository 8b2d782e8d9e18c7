package coop.sahkar.deploy.cli.worker;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.deploy.cli.connect.ExposeOption;
import coop.sahkar.deploy.cli.connect.JoinTokenOption;
import coop.sahkar.deploy.cli.connect.ListenOptions;
import coop.sahkar.deploy.cli.connect.NodeMembership;
import coop.sahkar.deploy.cli.connect.PoolOptions;
import coop.sahkar.deploy.cli.connect.SavedAccount;
import coop.sahkar.deploy.cli.connect.SavedAddresses;
import coop.sahkar.deploy.cli.support.CommandFailure;
import coop.sahkar.deploy.cli.support.DataOptions;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.deploy.cli.support.ExitCode;
import coop.sahkar.deploy.cli.support.Logging;
import coop.sahkar.deploy.cli.support.MemorySize;
import coop.sahkar.deploy.cli.support.ParentMonitor;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.cli.support.SahkarHome;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.cli.support.TimeSpan;
import coop.sahkar.deploy.cli.support.TimeoutOption;
import coop.sahkar.deploy.cli.support.VersionCommand;
import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.worker.agent.WorkerDrain;
import coop.sahkar.worker.agent.WorkerNode;
import coop.sahkar.worker.agent.config.GpuOffload;
import coop.sahkar.worker.agent.config.Machine;
import coop.sahkar.worker.agent.config.RelayMode;
import coop.sahkar.worker.agent.config.WorkerException;
import coop.sahkar.worker.agent.config.WorkerOptions;
import coop.sahkar.worker.agent.control.KnownCoordinators;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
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
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar worker",
            "  sahkar worker --memory 8G --threads 4",
            "  sahkar worker --listen 192.168.1.20:7400 --join token-file",
            "  sahkar worker --llama /opt/llama.cpp/build/bin --gpu 20",
            "",
            "Next steps: 'sahkar status' lists the worker; 'sahkar publish FILE.gguf' gives",
            "it a model to serve."
        })
public final class WorkerCommand extends Subcommand {
    @Mixin private PoolOptions pool = new PoolOptions();
    @Mixin private DataOptions data = new DataOptions();
    @Mixin private JoinTokenOption token = new JoinTokenOption();
    @Mixin private ExposeOption expose = new ExposeOption();
    @Mixin private TimeoutOption timeouts = new TimeoutOption();

    @Option(
            names = "--join-only",
            description = "Check the options, join with the token, and exit without serving.")
    private boolean joinOnly;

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

    @Option(
            names = "--memory",
            paramLabel = "SIZE",
            converter = MemorySize.Converter.class,
            description = {
                "RAM to lend for weights and KV caches, such as 8G. GPU memory is lent in addition.",
                "Default: what this machine can spare."
            })
    private @Nullable MemorySize memory;

    @Option(
            names = "--disk",
            paramLabel = "SIZE",
            converter = MemorySize.Converter.class,
            description = "Disk space to lend for downloaded layers. Default: 46.6 GiB.")
    private @Nullable MemorySize disk;

    @Option(
            names = "--log-disk",
            paramLabel = "SIZE",
            converter = MemorySize.ZeroAllowedConverter.class,
            description = {
                "Disk space for hidden states of running generations that do not fit in memory, so that a repair need not recompute them. Other users cannot read the files, and they are deleted when the generation ends. 0 disables it.",
                "Default: 1G."
            })
    private @Nullable Long logDisk;

    @Option(
            names = "--threads",
            paramLabel = "N",
            description = "Number of compute threads. Default: one per core.")
    private @Nullable Integer threads;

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
                "Default: ${DEFAULT-VALUE}."
            })
    private RelayMode relaying = RelayMode.AUTO;

    @Option(
            names = "--llama",
            paramLabel = "DIR",
            description =
                    "Use the llama.cpp release in this folder (v0.5 to v1; for example a CUDA build) instead of the bundled one.")
    private @Nullable Path llama;

    @Option(
            names = "--gpu",
            paramLabel = "LAYERS",
            defaultValue = "auto",
            converter = GpuUseConverter.class,
            description = {
                "GPU offload: off, auto for as many layers as fit, or a number of layers.",
                "Default: ${DEFAULT-VALUE}."
            })
    private GpuOffload gpu = GpuOffload.AUTO;

    @Option(
            names = "--gpu-layers",
            paramLabel = "N",
            hidden = true,
            converter = GpuUseConverter.class,
            description = "Former name of --gpu.")
    private @Nullable GpuOffload gpuLayers;

    @Option(
            names = "--codec",
            paramLabel = "CODEC",
            split = ",",
            description = {
                "How hidden states travel to the next worker: F32 (exact) or F16 (half the bytes).",
                "Frames with values outside F16's range always go as F32.",
                "Default: F32 within this machine, else F16."
            })
    private List<HiddenCodec> codecs = List.of();

    @Option(
            names = "--drain-timeout",
            paramLabel = "SECONDS",
            converter = TimeSpan.Seconds.class,
            defaultValue = "" + WorkerDrain.DEFAULT_TIMEOUT_SECONDS,
            description = {
                "Maximum time to drain after Ctrl-C or 'sahkar drain'. Sessions still running then are cut off and rerouted to other workers. 0 exits immediately.",
                "Default: ${DEFAULT-VALUE}."
            })
    private int drainSeconds = WorkerDrain.DEFAULT_TIMEOUT_SECONDS;

    @Option(
            names = "--speed",
            hidden = true,
            defaultValue = "0",
            description = "Weight bytes per second to declare instead of measuring.")
    private long speed;

    @Option(
            names = "--exit-with-parent",
            hidden = true,
            description = "Exit when stdin closes, which means that the parent process is gone.")
    private boolean exitWithParent;

    @Override
    public Integer call() throws InterruptedException {
        if (drainSeconds < 0) {
            throw new CommandFailure(ExitCode.USAGE, "--drain-timeout takes seconds, 0 or more");
        }

        NodeMembership membership = NodeMembership.load(data.path("worker"));
        Time time = timeouts.time();
        pool.withDataFolder(data.explicitFolder());
        JoinToken joinToken = joinToken(membership);
        SavedAddresses addresses = listen.resolveWithSaved(data.path("worker"));
        boolean encrypted = joinToken != null || membership.hasCertificate();
        pool.requireTlsForHttps(encrypted, "join it with a token, --join FILE");
        expose.check(addresses, encrypted);
        expose.check(metrics == null ? List.of() : List.of(metrics));
        if (exitWithParent) {
            ParentMonitor.start();
        }
        WorkerOptions options = options(coordinators(joinToken, membership), joinToken);
        if (joinOnly) {
            note(WorkerJoin.join(options, time));
            return ExitCode.OK;
        }
        note(startMessage(joinToken, membership));
        Logging.addLogFile(data.createFolder("logs"), "worker");
        WorkerConsole console = new WorkerConsole(encrypted, this::note);
        try (ResourceScope lifetime = new ResourceScope()) {
            WorkerNode node = lifetime.add(WorkerNode.start(options, console, time));
            addresses.write(data.path("worker"));
            node.metricsUrl().ifPresent(url -> note("Metrics at " + url));
            WorkerShutdown shutdown = new WorkerShutdown(node, drainSeconds, this::note);
            shutdown.installSignalHandlers(exitWithParent);
            console.pollUntilShutdown(node, shutdown);
        } catch (WorkerException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
        return ExitCode.OK;
    }

    /** The token from {@code --join}, or else a new one for the account of {@code sahkar join}. */
    private @Nullable JoinToken joinToken(NodeMembership membership) {
        JoinToken given = token.token();
        if (given != null || membership.hasCertificate()) {
            return given;
        }
        return savedAccount()
                .filter(account -> !account.pin().isEmpty())
                .map(account -> account.http().joinToken(Role.WORKER))
                .orElse(null);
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

    private WorkerOptions options(List<String> coordinators, @Nullable JoinToken joinToken) {
        Machine machine = Machine.read();
        boolean mayHaveGpus = gpu.explicit() && gpu.maxLayers() > 0 && Machine.mayHaveGpus();
        ResourceOffer offer =
                new ResourceOffer(memory == null ? null : memory.bytes(), threads)
                        .clampTo(
                                machine,
                                Runtime.getRuntime().availableProcessors(),
                                mayHaveGpus,
                                this::note);
        try {
            WorkerOptions.Builder options =
                    WorkerOptions.builder(data.createFolder("worker"), coordinators, machine)
                            .name(id)
                            .address(
                                    listen.listen().host(),
                                    listen.listen().port(),
                                    listen.advertised())
                            .library(llama)
                            .gpu(gpuLayers == null ? gpu : gpuLayers)
                            .dedicatedProcess()
                            .home(SahkarHome.folderOrNull())
                            .codecs(codecs)
                            .decodeBytesPerSecond(speed)
                            .metrics(metrics == null ? null : metrics.socketAddress())
                            .relayMode(relaying)
                            .joinToken(joinToken)
                            .owner(
                                    owner.isEmpty()
                                            ? savedAccount()
                                                    .filter(account -> account.pin().isEmpty())
                                                    .map(SavedAccount::name)
                                                    .orElse("")
                                            : owner)
                            .software(VersionCommand.software());
            if (offer.memoryBytes() != null) {
                options.memoryBytes(offer.memoryBytes());
            }
            if (disk != null) {
                options.diskBytes(disk.bytes());
            }
            if (logDisk != null) {
                options.logDiskBytes(logDisk);
            }
            if (offer.threads() != null) {
                options.threads(offer.threads());
            }
            return options.build();
        } catch (IllegalArgumentException e) {
            throw new CommandFailure(ExitCode.USAGE, String.valueOf(e.getMessage()), e);
        }
    }
}
