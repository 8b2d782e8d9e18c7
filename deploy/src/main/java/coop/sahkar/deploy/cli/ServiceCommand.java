package coop.sahkar.deploy.cli;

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
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParseResult;
import picocli.CommandLine.Spec;

/** {@code sahkar service}. */
@Command(
        name = "service",
        description = {
            "Have this machine run a worker or a coordinator by itself, from each start on.",
            "",
            "What stands behind 'worker' or 'coordinator' are its own options; it reads the settings file too, but nothing from the environment. Installed anew, the service starts with the new ones. It takes systemd; as root it belongs to the system, else to you.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar service install worker",
            "  sahkar service install worker --memory 8G --coordinator pool.example:7311",
            "  sahkar service show worker                    whether it runs, and what it said last",
            "  sahkar service remove worker                  hands over what runs, and starts no more"
        })
final class ServiceCommand extends Subcommand {
    private static final Set<String> COMMANDS = Set.of("worker", "coordinator");

    /** A service has so much longer to end than a worker takes to hand over its answers. */
    private static final int TO_END_SECONDS = 60;

    /** What to do with it. */
    enum Action {
        INSTALL,
        SHOW,
        REMOVE
    }

    @Spec private CommandSpec spec = CommandSpec.create();

    @Option(
            names = "--user",
            description = "Even as root, make it a service of the user and not of the system.")
    private boolean user;

    @Parameters(index = "0", paramLabel = "ACTION", description = "install, show or remove.")
    private Action action = Action.SHOW;

    @Parameters(index = "1", paramLabel = "COMMAND", description = "worker or coordinator.")
    private String command = "";

    @Parameters(index = "2..*", paramLabel = "OPTIONS", description = "install: its options.")
    private List<String> options = List.of();

    @Override
    public Integer call() throws InterruptedException {
        if (!COMMANDS.contains(command)) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "A service runs 'worker' or 'coordinator', not '%s'.".formatted(command));
        }
        if (!Files.isDirectory(Path.of("/run/systemd/system"))) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "This machine has no systemd; have whatever starts its services run: sahkar "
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
        int stopSeconds = drainSeconds(checked()) + TO_END_SECONDS;
        Path file = folder().resolve(unit.name());
        try {
            Files.createDirectories(folder());
            Files.writeString(
                    file,
                    unit.text(
                            SahkarHome.launcher().toRealPath(),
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
        must("daemon-reload");
        must("enable", "--quiet", unit.name());
        must("restart", unit.name());
        boolean lingers = !user || run(List.of("loginctl", "enable-linger")) == 0;
        out().println(
                        "The %s runs now, and %s."
                                .formatted(
                                        command,
                                        lingers
                                                ? "from each start of this machine on"
                                                : "whenever you are logged in ('loginctl enable-linger' failed)"));
        out().println(
                        "What it says: journalctl %s-u %s -f"
                                .formatted(user ? "--user " : "", unit.name()));
        out().flush();
        return ExitCode.OK;
    }

    /** A wrong option is told now, and not by a log. */
    private CommandSpec checked() {
        CommandLine its =
                Objects.requireNonNull(
                        spec.commandLine().getParent().getSubcommands().get(command));
        try {
            ParseResult all = its.parseArgs(options.toArray(String[]::new));
            if (all.hasMatchedOption("--join")) {
                throw new CommandFailure(
                        ExitCode.USAGE,
                        "A token is good for one start: run 'sahkar %s --join FILE' once, end it, and install the service without --join."
                                .formatted(command));
            }
            return all.commandSpec();
        } catch (ParameterException wrong) {
            throw new CommandFailure(ExitCode.USAGE, String.valueOf(wrong.getMessage()), wrong);
        }
    }

    /** How long a worker with these options, and what the settings file adds, may take to leave. */
    private static int drainSeconds(CommandSpec its) {
        OptionSpec option = its.findOption("--drain-timeout");
        return option == null ? 0 : option.getValue();
    }

    private int remove(ServiceUnit unit) throws InterruptedException {
        Path file = folder().resolve(unit.name());
        if (!Files.exists(file)) {
            throw new CommandFailure(
                    ExitCode.FAILED, "No %s is installed as a service here.".formatted(command));
        }
        note("Ending the %s; it hands over what runs ...".formatted(command));
        must("disable", "--quiet", "--now", unit.name());
        try {
            Files.delete(file);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        must("daemon-reload");
        out().println("The %s is no service any more. Its data stays.".formatted(command));
        out().flush();
        return ExitCode.OK;
    }

    private Path folder() {
        return user
                ? XdgFolders.config(System.getenv()).resolveSibling("systemd").resolve("user")
                : Path.of("/etc/systemd/system");
    }

    private void must(String... arguments) throws InterruptedException {
        if (systemctl(arguments) != 0) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "systemctl failed at '%s'; it says why above."
                            .formatted(String.join(" ", arguments)));
        }
    }

    private int systemctl(String... arguments) throws InterruptedException {
        List<String> line = new ArrayList<>(List.of("systemctl"));
        if (user) {
            line.add("--user");
        }
        line.addAll(List.of(arguments));
        return run(line);
    }

    private int run(List<String> line) throws InterruptedException {
        try {
            Process process = new ProcessBuilder(line).redirectErrorStream(true).start();
            process.getOutputStream().close();
            String said =
                    new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            said.lines().forEach(this::note);
            return process.waitFor(); // systemd ends what takes too long
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s cannot be run (%s).".formatted(line.getFirst(), e.getMessage()),
                    e);
        }
    }
}
