package coop.sahkar.donor.install;

import coop.sahkar.base.Release;
import coop.sahkar.base.process.WatchdogLink;
import coop.sahkar.base.process.WindowsProcess;
import coop.sahkar.donor.AutoUpgrade;
import coop.sahkar.donor.service.AutomaticStart;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Upgrades a worker with the installed copy of {@code install.sh}, whose files {@code next}, {@code
 * starting} and {@code rolled-back} it reads.
 *
 * @param data the base data folder
 * @param arguments the worker's command line
 * @param encrypted whether the pool has a CA, and so can sign downloads
 * @param inTerminal whether the worker runs in a terminal
 */
public record ScriptInstaller(
        Optional<DonorInstallation> installation,
        Path data,
        List<String> arguments,
        boolean encrypted,
        boolean inTerminal)
        implements AutoUpgrade.Installer {
    private static final Logger LOG = LoggerFactory.getLogger(ScriptInstaller.class);

    @Override
    public Optional<String> obstacle() {
        if (installation.isEmpty()) {
            return Optional.of("this copy is not from a pool's installer");
        }
        if (WindowsProcess.IS_WINDOWS) {
            return Optional.of("that is not supported on Windows");
        }
        if (!encrypted) {
            return Optional.of("the pool has no TLS, so it cannot sign its downloads");
        }
        // A restart would leave it running after the terminal has closed.
        return inTerminal
                ? Optional.of("it runs in a terminal, not as a service")
                : Optional.empty();
    }

    @Override
    public Process download() throws IOException {
        return start(List.of("--upgrade", "--unattended=" + data.toAbsolutePath()));
    }

    @Override
    public Optional<Release> downloaded() {
        return Optional.of(file("next")).filter(Files::isDirectory).map(Release::of);
    }

    @Override
    public Process switchRelease() throws IOException {
        List<String> words = new ArrayList<>(List.of("--switch"));
        for (int i = 0; i < arguments.size(); i++) {
            // The worker has joined, and the token's file may be gone.
            if (arguments.get(i).equals("--join")) {
                i++;
            } else if (!arguments.get(i).startsWith("--join=")) {
                words.add(arguments.get(i));
            }
        }
        return start(words);
    }

    @Override
    public Optional<Release> installed() {
        return installation.map(_ -> Release.of(file("current")));
    }

    @Override
    public boolean awaitsConfirmation() {
        return installation.isPresent() && Files.exists(file("starting"));
    }

    @Override
    public void confirmStart() {
        try {
            Files.deleteIfExists(file("starting"));
        } catch (IOException e) {
            LOG.warn("The upgrade cannot be confirmed, and will be rolled back: {}", e.toString());
        }
    }

    @Override
    public Optional<Release> rolledBack() {
        try {
            return Optional.of(new Release(Files.readString(file("rolled-back")).strip()));
        } catch (IOException _) {
            return Optional.empty();
        }
    }

    private Path file(String name) {
        return installation.orElseThrow().home().resolve("../../" + name).normalize();
    }

    private Process start(List<String> words) throws IOException {
        ProcessBuilder script = installation.orElseThrow().installer(words, data);
        // A system service has no HOME, and the script finds the installation by it.
        script.environment().put("HOME", file("../../..").toString());
        script.environment().put(AutomaticStart.VARIABLE, "yes");
        // The next release starts a watchdog of its own.
        script.environment()
                .computeIfPresent(
                        WatchdogLink.VARIABLE, (_, value) -> value.equals("off") ? value : null);
        return script.start();
    }
}
