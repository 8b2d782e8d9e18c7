package coop.sahkar.donor.install;

import coop.sahkar.base.net.PortProbe;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.base.process.WindowsProcess;
import coop.sahkar.base.process.XdgFolders;
import coop.sahkar.worker.agent.control.KnownCoordinators;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * A copy of Sahkar from a pool's installer. It lacks the libraries of the coordinator and the lab.
 *
 * @param home the running version's folder, {@code ROOT/versions/VERSION}
 */
public record DonorInstallation(Path home) {
    private static final String HTTPS = "https://";

    /** The commands that it lacks. They are in the server and lab modules. */
    public static final Set<String> MISSING_COMMANDS =
            Set.of("home", "coordinator", "demo", "prepare", "bench", "faults", "simulate");

    /** The installation that is running; empty for a full distribution. */
    public static Optional<DonorInstallation> current() {
        return Optional.ofNullable(SahkarHome.folderOrNull())
                .filter(home -> Files.isRegularFile(home.resolve("archives")))
                .map(DonorInstallation::new);
    }

    /** Whether the running copy of Sahkar lacks the libraries for a command. */
    public static boolean lacks(String command) {
        return MISSING_COMMANDS.contains(command) && current().isPresent();
    }

    /**
     * Checks that the running copy of Sahkar can run a command.
     *
     * @throws CommandFailure if it cannot
     */
    public static void requireCommand(String command) {
        if (lacks(command)) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "'sahkar %s' needs the full distribution: the archive, the Debian package or a build from source. A pool's installer installs only what is needed to lend a machine and use the pool."
                            .formatted(command));
        }
    }

    /** The launcher's path that stays valid after an upgrade. */
    public Path stableLauncher() {
        return home.resolve(
                        WindowsProcess.IS_WINDOWS
                                ? "../../bin/sahkar.cmd"
                                : "../../current/bin/sahkar")
                .normalize();
    }

    /** Runs the installed copy of the pool's installer on this terminal; returns its exit code. */
    public int runInstaller(List<String> arguments) throws InterruptedException {
        try {
            int exitCode = installer(arguments, XdgFolders.data(System.getenv())).start().waitFor();
            return exitCode == ExitCode.OK ? ExitCode.OK : ExitCode.FAILED;
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The installer cannot be run (%s).".formatted(e.getMessage()),
                    e);
        }
    }

    ProcessBuilder installer(List<String> arguments, Path data) {
        List<String> command =
                new ArrayList<>(List.of("sh", home.resolve("bin/install.sh").toString()));
        command.addAll(arguments);
        ProcessBuilder script = new ProcessBuilder(command).inheritIO();
        if (arguments.contains("--upgrade")) {
            movedPoolUrl(data).ifPresent(url -> script.environment().put("SAHKAR_POOL_URL", url));
        }
        return script;
    }

    /** The worker knows an encrypted pool's other addresses: a new one, or one in this network. */
    private Optional<String> movedPoolUrl(Path data) {
        try {
            String installed = Files.readString(home.resolve("pool")).strip();
            return !installed.startsWith(HTTPS)
                            || PortProbe.accepts(installed.substring(HTTPS.length()))
                    ? Optional.empty()
                    : KnownCoordinators.load(data.resolve("worker")).all().stream()
                            .filter(PortProbe::accepts)
                            .findFirst()
                            .map(address -> HTTPS + address);
        } catch (IOException _) {
            return Optional.empty();
        }
    }

    /** The error for a copy that a pool's installer did not install. */
    public static CommandFailure notInstalledByPool(String remedy) {
        return new CommandFailure(
                ExitCode.FAILED, "This copy of Sahkar is not from a pool's installer. " + remedy);
    }
}
