package coop.sahkar.deploy.server.home;

import coop.sahkar.base.net.AddressScope;
import coop.sahkar.base.net.ContainerBridges;
import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.deploy.cli.connect.SavedPublicAddress;
import coop.sahkar.deploy.cli.restart.RestartLoop;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.deploy.server.coordinator.Banner;
import coop.sahkar.deploy.server.coordinator.HomeSettings;
import coop.sahkar.deploy.server.coordinator.TunnelMode;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Runs a home pool's coordinator, and restarts it if it ends. */
final class HomePool implements AutoCloseable {
    private static final long MAX_RESTART_DELAY_MILLIS = 60_000;

    private final HomeSettings settings;
    private final Founder founder;
    private final List<String> commonOptions;
    private final Consumer<String> output;

    private final Path folder;
    private final RestartLoop loop;
    private final AtomicBoolean restarted = new AtomicBoolean();
    private volatile PublicAddress lanAddress;
    private volatile @Nullable ChildCommand coordinator;

    /**
     * Creates the pool without starting it.
     *
     * @param commonOptions the options for every child command
     */
    HomePool(
            Path folder,
            HomeSettings settings,
            Founder founder,
            List<String> commonOptions,
            Consumer<String> output) {
        this.settings = settings;
        this.folder = folder;
        this.lanAddress = settings.lanAddress(SavedPublicAddress.read(folder));
        this.founder = founder;
        this.commonOptions = commonOptions;
        this.output = output;
        this.loop =
                new RestartLoop(
                        "The coordinator",
                        MAX_RESTART_DELAY_MILLIS,
                        Time.system()::monotonicMillis,
                        output);
    }

    /** Starts the coordinator for this machine only. */
    void startOnLoopback() throws IOException, InterruptedException {
        startCoordinator(List.of("--listen=" + settings.loopback()));
    }

    /** Starts the coordinator for everyone, in place of a running one. */
    void start() throws IOException, InterruptedException {
        List<String> options =
                new ArrayList<>(
                        List.of(
                                "--listen=0.0.0.0:" + settings.port(),
                                "--public=" + address().endpoint(),
                                "--host=localhost",
                                "--for-home",
                                "--local-port=" + settings.localPort(),
                                "--tunnel=" + settings.tunnel(),
                                "--redirect-port=off"));
        options.add(settings.getsPublicCertificate() ? "--acme" : "--no-acme");
        if (!settings.publishFrom().isEmpty()
                && Files.isDirectory(Path.of(settings.publishFrom()))) {
            options.add("--publish-from=" + settings.publishFrom());
        } else {
            options.add("--unset=publish-from");
        }
        startCoordinator(options);
    }

    private void startCoordinator(List<String> options) throws IOException, InterruptedException {
        stopCoordinator();
        ChildCommand started =
                new ChildCommand(
                        List.of("coordinator", "--exit-with-parent"),
                        commonOptions,
                        options,
                        Redirect.PIPE);
        coordinator = started;
        if (!started.awaitOutput()) {
            throw new CommandFailure(
                    started.awaitExit(),
                    "The coordinator did not start; see the error above. --port and --local-port choose other ports.");
        }
    }

    private PublicAddress address() {
        return Objects.requireNonNullElse(settings.publicAddress(), lanAddress);
    }

    /**
     * Prints how to use the pool.
     *
     * @param secrets lines about a new account
     * @param invite whether to print an invitation
     * @param ready false while a model is being added
     */
    void printBanner(List<String> secrets, boolean invite, boolean ready) {
        List<String> lines =
                new ArrayList<>(
                        List.of(
                                "",
                                (ready ? "Your pool is ready at " : "Your pool runs at ")
                                        + address().url(),
                                "  on this PC   "
                                        + settings.localUrl()
                                        + ", with the OpenAI API under /v1",
                                "  others       " + reach()));
        if (!ContainerBridges.addresses().isEmpty()) {
            lines.add(
                    "  containers   http://%s:%d"
                            .formatted(
                                    ContainerBridges.HOST_NAMES.getFirst(), settings.localPort()));
        }
        if (!settings.lends()) {
            lines.add("  lending      not this PC; 'sahkar home --lend' changes that");
        }
        if (settings.ollama()) {
            lines.add(
                    "  Ollama       OLLAMA_HOST=%s needs no key on this PC"
                            .formatted(settings.localUrl()));
        }
        if (Banner.goesToJournal(System.getenv())) {
            lines.add("To get links, run 'sahkar invite' and 'sahkar member link'.");
        } else {
            lines.addAll(secrets);
            lines.addAll(founder.links(invite, !isOffline(lanAddress)));
        }
        lines.addAll(
                List.of(
                        "",
                        "In another terminal, 'sahkar publish MODEL' adds a model, 'sahkar chat' uses it, 'sahkar models rm MODEL' removes it, and 'sahkar doctor' checks the pool.",
                        ""));
        output.accept(String.join(System.lineSeparator(), lines));
    }

    private String reach() {
        if (settings.tunnel() != TunnelMode.OFF) {
            return "through a TCP tunnel from %s to 127.0.0.1:%d, %s the PROXY protocol"
                    .formatted(
                            address().endpoint(),
                            settings.port() + 1,
                            settings.tunnel() == TunnelMode.PROXY ? "with" : "without");
        }
        if (settings.publicAddress() == null) {
            return isOffline(lanAddress)
                    ? "not until this PC is in a network"
                    : "only from this network; 'sahkar home --help' says how to reach further";
        }
        return AddressScope.ofEndpoint(address().endpoint()) == AddressScope.INTERNET
                ? "once %s leads to TCP port %d of this PC (%s)"
                        .formatted(address().endpoint(), settings.port(), lanAddress.host())
                : "from the same VPN or network";
    }

    private static boolean isOffline(PublicAddress address) {
        return Endpoint.isLoopbackLiteral(address.endpoint());
    }

    /** Reports a change of address. Returns true once after the coordinator has restarted. */
    boolean tick() {
        PublicAddress current =
                settings.publicAddress() == null
                        ? SavedPublicAddress.read(folder).orElse(lanAddress)
                        : settings.lanAddress(Optional.of(lanAddress));
        if (!current.equals(lanAddress) && !isOffline(current)) {
            lanAddress = current;
            output.accept(
                    "This PC's address is now %s; workers follow by themselves."
                            .formatted(current.host()));
            if (settings.publicAddress() == null) {
                printBanner(List.of(), false, true);
            }
        }
        return restarted.getAndSet(false);
    }

    /** From now on, restarts the coordinator whenever it ends. */
    void supervise() {
        Thread.ofPlatform()
                .daemon()
                .name("sahkar-coordinator")
                .start(() -> loop.run(this::runCoordinator));
    }

    private RestartLoop.Exit runCoordinator() throws IOException, InterruptedException {
        if (coordinator == null) {
            try {
                start();
                output.accept("The coordinator runs again.");
                restarted.set(true);
            } catch (CommandFailure failure) {
                output.accept(String.valueOf(failure.getMessage()));
            }
        }
        int exitCode = Objects.requireNonNull(coordinator).awaitExit();
        coordinator = null;
        return new RestartLoop.Exit(exitCode, true);
    }

    private void stopCoordinator() {
        ChildCommand running = coordinator;
        if (running != null) {
            running.close();
        }
    }

    @Override
    public void close() {
        loop.stop();
        stopCoordinator();
    }
}
