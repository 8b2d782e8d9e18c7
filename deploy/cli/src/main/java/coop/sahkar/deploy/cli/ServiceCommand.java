package coop.sahkar.deploy.cli;

import coop.sahkar.deploy.cli.install.Advice;
import coop.sahkar.deploy.cli.install.DonorInstallation;
import coop.sahkar.deploy.cli.support.CommandFailure;
import coop.sahkar.deploy.cli.support.ExitCode;
import coop.sahkar.deploy.cli.support.FileErrors;
import coop.sahkar.deploy.cli.support.SahkarHome;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.cli.support.XdgFolders;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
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
final class ServiceCommand extends Subcommand {
    private static final Set<String> COMMANDS = Set.of("worker", "coordinator");

    /** How much longer than the worker's drain timeout systemd waits for the service to stop. */
    private static final int STOP_GRACE_SECONDS = 60;

    enum Action {
        INSTALL,
        SHOW,
        REMOVE
    }

    @Spec private CommandSpec spec = CommandSpec.create();

    @Option(
            names = "--user",
            description = "Use a user service instead of a system service, even as root.")
    private boolean user;

    @Parameters(index = "0", paramLabel = "ACTION", description = "install, show or remove.")
    private Action action = Action.SHOW;

    @Parameters(
            index = "1",
            paramLabel = "COMMAND",
            description = "The command that the service runs.")
    private String command = "";

    @Parameters(
            index = "2..*",
            paramLabel = "OPTIONS",
            description = "install: options for COMMAND.")
    private List<String> options = List.of();

    /** Sets the description, which names only the commands that this copy of Sahkar has. */
    static void describe(UsageMessageSpec usage) {
        String commands = Advice.SERVICE_COMMANDS.text();
        usage.description(
                "Run %s as a systemd service.".formatted(commands),
                "",
                "Options after %s are passed to that command. The service also reads the settings file, but not your environment. Installing again restarts it with the new options. As root this installs a system service, otherwise a user service."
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
        if (!Files.isDirectory(Path.of("/run/systemd/system"))) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "This machine has no systemd; configure its service manager to run: sahkar "
                            + command);
        }
        user |= !"root".equals(System.getProperty("user.name"));
        ServiceUnit unit = new ServiceUnit(command, options);
        return switch (action) {
            case INSTALL -> install(unit);
            case SHOW -> systemctl("status", "--no-pager", "--lines=20", unit.name());
            case REMOVE -> remove(unit);
        };
    }

    private int install(ServiceUnit unit) throws InterruptedException {
        int stopSeconds = drainSeconds(parseWrappedOptions()) + STOP_GRACE_SECONDS;
        Path file = unitDirectory().resolve(unit.name());
        try {
            Files.createDirectories(unitDirectory());
            Files.writeString(
                    file,
                    unit.render(
                            DonorInstallation.current()
                                    .map(DonorInstallation::stableLauncher)
                                    .orElse(SahkarHome.launcher().toRealPath()),
                            Path.of(System.getProperty("java.home")),
                            Path.of("").toAbsolutePath(),
                            user ? "default.target" : "multi-user.target",
                            stopSeconds));
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s cannot be written (%s).".formatted(file, FileErrors.reason(e)),
                    e);
        }
        systemctlOrFail("daemon-reload");
        systemctlOrFail("enable", "--quiet", unit.name());
        systemctlOrFail("restart", unit.name());
        boolean lingers = !user || execute(List.of("loginctl", "enable-linger")) == 0;
        out().println(
                        "The %s is running, and starts %s."
                                .formatted(
                                        command,
                                        lingers
                                                ? "at every boot"
                                                : "whenever you are logged in ('loginctl enable-linger' failed)"));
        out().println("Logs: journalctl %s-u %s -f".formatted(user ? "--user " : "", unit.name()));
        out().flush();
        return ExitCode.OK;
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
                        "A join token is only for the first start: run 'sahkar %s --join FILE' once, stop it, and install the service without --join."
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
        return option == null ? 0 : option.getValue();
    }

    private int remove(ServiceUnit unit) throws InterruptedException {
        Path file = unitDirectory().resolve(unit.name());
        if (!Files.exists(file)) {
            throw new CommandFailure(
                    ExitCode.FAILED, "No %s is installed as a service here.".formatted(command));
        }
        note("Stopping the %s; it hands over running requests first ...".formatted(command));
        systemctlOrFail("disable", "--quiet", "--now", unit.name());
        try {
            Files.delete(file);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        systemctlOrFail("daemon-reload");
        out().println("The %s service was removed. Its data is kept.".formatted(command));
        out().flush();
        return ExitCode.OK;
    }

    private Path unitDirectory() {
        return user
                ? XdgFolders.config(System.getenv()).resolveSibling("systemd").resolve("user")
                : Path.of("/etc/systemd/system");
    }

    private void systemctlOrFail(String... arguments) throws InterruptedException {
        if (systemctl(arguments) != 0) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "'systemctl %s' failed; see its output above."
                            .formatted(String.join(" ", arguments)));
        }
    }

    private int systemctl(String... arguments) throws InterruptedException {
        List<String> commandLine = new ArrayList<>(List.of("systemctl"));
        if (user) {
            commandLine.add("--user");
        }
        commandLine.addAll(List.of(arguments));
        return execute(commandLine);
    }

    private int execute(List<String> commandLine) throws InterruptedException {
        try {
            Process process = new ProcessBuilder(commandLine).redirectErrorStream(true).start();
            process.getOutputStream().close();
            String output =
                    new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            output.lines().forEach(this::note);
            return process.waitFor(); // systemd enforces its own timeouts.
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s cannot be run (%s).".formatted(commandLine.getFirst(), e.getMessage()),
                    e);
        }
    }
}
