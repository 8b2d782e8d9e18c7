package coop.sahkar.deploy.cli.service;

import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.base.process.WindowsProcess;
import coop.sahkar.base.process.XdgFolders;
import coop.sahkar.deploy.cli.help.ActionHelp;
import coop.sahkar.deploy.cli.install.Advice;
import coop.sahkar.deploy.cli.support.SavedOptions;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.cli.worker.ExternalEngineOptions;
import coop.sahkar.deploy.cli.worker.LimitOptions;
import coop.sahkar.donor.Programs;
import coop.sahkar.donor.WorkerFolder;
import coop.sahkar.donor.install.DonorInstallation;
import coop.sahkar.donor.service.LaunchAgent;
import coop.sahkar.donor.service.ServiceManager;
import coop.sahkar.donor.service.Systemd;
import coop.sahkar.donor.service.WindowsStartup;
import coop.sahkar.proto.files.DurableFiles;
import coop.sahkar.proto.tls.PrivateFiles;
import coop.sahkar.worker.agent.WorkerDrain;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Model.UsageMessageSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParseResult;
import picocli.CommandLine.Spec;

/** {@code sahkar service}. */
@Command(
        name = "service",
        footer = {
            "",
            "Examples:",
            "  sahkar service install worker",
            "  sahkar service install worker --memory 8G --coordinator pool.example:7311",
            "  sahkar service show worker                    status and recent log lines",
            "  sahkar service remove worker                  drain, stop and uninstall it"
        })
public final class ServiceCommand extends Subcommand {
    private static final Set<String> COMMANDS = Set.of("worker", "coordinator", "home");

    /** How much longer than the worker's drain timeout the system waits for the service to stop. */
    private static final int STOP_GRACE_SECONDS = 60;

    enum Action {
        @ActionHelp(
                value = "Install and start the service of a command.",
                parameters = "COMMAND [ITS OPTIONS]")
        INSTALL,
        @ActionHelp(
                value = "Show the service's status and recent log lines.",
                parameters = "COMMAND")
        SHOW,
        @ActionHelp(value = "Drain, stop and uninstall the service.", parameters = "COMMAND")
        REMOVE
    }

    @Spec private CommandSpec spec = CommandSpec.create();

    @Option(
            names = "--user",
            description = "Use a user service instead of a system service, even as root.")
    private boolean user;

    @Parameters(index = "0", paramLabel = "ACTION")
    private Action action = Action.SHOW;

    @Parameters(index = "1", paramLabel = "COMMAND")
    private String command = "";

    @Parameters(index = "2..*", paramLabel = "OPTIONS")
    private List<String> options = List.of();

    /** Sets the description, which names only the commands that this copy of Sahkar has. */
    public static void describe(UsageMessageSpec usage) {
        String commands = Advice.SERVICE_COMMANDS.text();
        usage.description(
                "Run %s as a service.".formatted(commands),
                "",
                "Options after %s are passed to that command. The service also reads the settings file, but not your environment. Installing again restarts it with the new options; the command remembers those that you omit. On Linux this is a systemd service: as root a system service, otherwise a user service. On macOS it is a LaunchAgent. On Windows a worker starts at sign-in."
                        .formatted(commands),
                "");
    }

    @Override
    public Integer call() throws InterruptedException {
        if (!COMMANDS.contains(command)) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "A service runs %s, not '%s'."
                            .formatted(Advice.SERVICE_COMMANDS.text(), command));
        }
        DonorInstallation.requireCommand(command);
        CommandSpec wrapped = parseWrappedOptions();
        ServiceManager manager = manager(wrapped);
        try {
            return switch (action) {
                case INSTALL -> install(manager, wrapped);
                case SHOW -> manager.show();
                case REMOVE -> remove(manager);
            };
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s cannot be written (%s).".formatted(manager.file(), FileErrors.reason(e)),
                    e);
        }
    }

    private static WorkerFolder workerFolder(CommandSpec wrapped) {
        Path data = wrapped.findOption("--data").getValue();
        return new WorkerFolder(
                (data == null ? XdgFolders.data(System.getenv()) : data).resolve("worker"));
    }

    private ServiceManager manager(CommandSpec wrapped) {
        if (WindowsProcess.IS_WINDOWS && command.equals("worker")) {

            return new WindowsStartup(
                    Path.of(System.getenv().getOrDefault("APPDATA", "")),
                    workerFolder(wrapped).path(),
                    this::note);
        }
        if (WindowsProcess.IS_WINDOWS) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "On Windows, only a worker runs as a service. To start %s at sign-in, put a shortcut to it into the folder shell:startup."
                            .formatted(command));
        }
        if (System.getProperty("os.name").startsWith("Mac")) {
            String uid =
                    Programs.output(List.of("id", "-u"), Duration.ofSeconds(10)).orElse("").strip();
            return new LaunchAgent(
                    command, Path.of(System.getProperty("user.home")), "gui/" + uid, this::execute);
        }
        if (!Files.isDirectory(Path.of("/run/systemd/system"))) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "This machine has no systemd; configure its service manager to run: sahkar "
                            + command);
        }
        return new Systemd(
                command, user || !"root".equals(System.getProperty("user.name")), this::execute);
    }

    private int install(ServiceManager manager, CommandSpec wrapped)
            throws IOException, InterruptedException {
        loadSavedOptions(wrapped);
        Path launcher =
                DonorInstallation.current()
                        .map(DonorInstallation::stableLauncher)
                        .orElse(
                                SahkarHome.folder()
                                        .resolve(
                                                WindowsProcess.IS_WINDOWS
                                                        ? "bin/sahkar.cmd"
                                                        : "bin/sahkar")
                                        .toRealPath());
        String definition =
                manager.render(
                        new ServiceManager.Launch(
                                launcher,
                                options,
                                Path.of(System.getProperty("java.home")),
                                Path.of("").toAbsolutePath(),
                                drainSeconds(wrapped) + STOP_GRACE_SECONDS));
        DurableFiles.createDirectories(manager.file().resolveSibling(""));
        AtomicFiles.writeString(manager.file(), definition);
        WorkerFolder folder = workerFolder(wrapped);
        for (CommandSpec mixin : wrapped.mixins().values()) {
            if (mixin.userObject() instanceof LimitOptions limits && Files.exists(folder.path())) {
                var _ = folder.update(limits::applyTo);
            }
        }
        List<String> lines = manager.start();
        if (manager instanceof LaunchAgent && command.equals("worker")) {
            // macOS may deny an agent the local network, which this terminal may use.
            note("Waiting for the worker to reach its pool ...");
            folder.awaitAttached();
        }
        lines.forEach(out()::println);
        out().flush();
        return ExitCode.OK;
    }

    /**
     * The drain timeout may be a remembered one. An engine's key is saved now, because the service
     * does not get this environment.
     */
    private void loadSavedOptions(CommandSpec wrapped) throws IOException {
        for (CommandSpec mixin : wrapped.mixins().values()) {
            if (mixin.userObject() instanceof ExternalEngineOptions engine) {
                Path folder = workerFolder(wrapped).path();
                SavedOptions saved = SavedOptions.load(wrapped, folder, this::note, children());
                if (engine.resolve().isPresent()) {
                    PrivateFiles.folder(folder);
                    engine.save(saved);
                }
            }
        }
    }

    /** The commands whose options {@code home} may unset too. */
    private Class<?>[] children() {
        return Stream.of("coordinator", "worker")
                .filter(_ -> command.equals("home"))
                .map(name -> Objects.requireNonNull(rootCommand().subcommands().get(name)))
                .map(child -> child.getCommandSpec().userObject().getClass())
                .toArray(Class<?>[]::new);
    }

    /**
     * Parses the wrapped command's options so that mistakes are reported at install time, not in a
     * log.
     */
    private CommandSpec parseWrappedOptions() {
        CommandLine wrapped =
                Objects.requireNonNull(
                        spec.commandLine().getParent().getSubcommands().get(command));
        try {
            ParseResult parsed = wrapped.parseArgs(options.toArray(String[]::new));
            if (parsed.hasMatchedOption("--join")) {
                throw new CommandFailure(
                        ExitCode.USAGE,
                        "A join token is only for the first start: run 'sahkar %s --join FILE' once, stop it, and install the service without the token."
                                .formatted(command));
            }
            return parsed.commandSpec();
        } catch (ParameterException e) {
            throw new CommandFailure(ExitCode.USAGE, String.valueOf(e.getMessage()), e);
        }
    }

    /**
     * The effective drain timeout from the options and the settings file; 0 if the command has
     * none.
     */
    private static int drainSeconds(CommandSpec wrapped) {
        OptionSpec option = wrapped.findOption("--drain-timeout");
        if (option == null) {
            return 0;
        }
        Integer seconds = option.getValue();
        return seconds == null ? WorkerDrain.DEFAULT_TIMEOUT_SECONDS : seconds;
    }

    private int remove(ServiceManager manager) throws IOException, InterruptedException {
        if (!Files.exists(manager.file())) {
            throw new CommandFailure(
                    ExitCode.FAILED, "No %s is installed as a service here.".formatted(command));
        }
        note("Stopping the %s; it hands over running requests first ...".formatted(command));
        manager.remove();
        out().println("The %s service was removed. Its data is kept.".formatted(command));
        out().flush();
        return ExitCode.OK;
    }

    private int execute(List<String> commandLine) throws InterruptedException {
        try {
            Process process = new ProcessBuilder(commandLine).redirectErrorStream(true).start();
            process.getOutputStream().close();
            String output =
                    new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            output.lines().forEach(this::note);
            return process.waitFor(); // The service manager enforces its own timeouts.
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s cannot be run (%s).".formatted(commandLine.getFirst(), e.getMessage()),
                    e);
        }
    }
}
