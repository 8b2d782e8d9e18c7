package coop.sahkar.deploy.server.home;

import coop.sahkar.base.net.AddressScope;
import coop.sahkar.base.net.LanDiscovery;
import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.deploy.server.coordinator.Banner;
import coop.sahkar.deploy.server.coordinator.TunnelMode;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.InetAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs a home pool's coordinator, and announces it anew whenever this machine gets another address.
 */
final class HomePool implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(HomePool.class);

    private final HomeSettings settings;
    private final Founder founder;
    private final List<String> commonOptions;
    private final Consumer<String> output;

    private InetAddress lanAddress =
            LanDiscovery.ownAddress().orElse(InetAddress.getLoopbackAddress());
    private volatile @Nullable ChildCommand coordinator;
    private volatile AutoCloseable announcement = () -> {};

    /**
     * Creates the pool without starting it.
     *
     * @param commonOptions the options for every child command
     */
    HomePool(
            HomeSettings settings,
            Founder founder,
            List<String> commonOptions,
            Consumer<String> output) {
        this.settings = settings;
        this.founder = founder;
        this.commonOptions = commonOptions;
        this.output = output;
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
                                "--local-port=" + settings.localPort(),
                                "--tunnel=" + settings.tunnel(),
                                "--redirect-port=off"));
        options.add(settings.getsPublicCertificate() ? "--acme" : "--no-acme");
        startCoordinator(options);
        announce();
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
        return Objects.requireNonNullElse(
                settings.publicAddress(),
                new PublicAddress(lanAddress.getHostAddress(), settings.port()));
    }

    private void announce() {
        try {
            announcement.close();
            announcement =
                    lanAddress.isLoopbackAddress()
                            ? () -> {}
                            : LanDiscovery.announce(founder.pin(), lanAddress, settings.port());
        } catch (Exception e) {
            LOG.warn(
                    "multicast DNS is not available, so other computers will not find the pool if this one's address changes: {}",
                    e.toString());
        }
    }

    /**
     * Prints how to use the pool.
     *
     * @param secrets lines about a new account
     */
    void printBanner(List<String> secrets) {
        List<String> lines =
                new ArrayList<>(
                        List.of(
                                "",
                                "Your pool is ready at " + address().url(),
                                "  on this PC   "
                                        + settings.localUrl()
                                        + ", with the OpenAI API under /v1",
                                "  others       " + reach()));
        if (Banner.goesToJournal(System.getenv())) {
            lines.add("To get links, run 'sahkar invite' and 'sahkar member link'.");
        } else {
            lines.addAll(secrets);
            lines.addAll(founder.links());
        }
        lines.addAll(
                List.of(
                        "",
                        "In another terminal, 'sahkar publish MODEL' adds a model, 'sahkar chat' uses it, and 'sahkar doctor' checks the pool.",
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
            return lanAddress.isLoopbackAddress()
                    ? "not until this PC is in a network"
                    : "only from this network; 'sahkar home --help' says how to reach further";
        }
        return AddressScope.ofEndpoint(address().endpoint()) == AddressScope.INTERNET
                ? "once %s leads to TCP port %d of this PC (%s)"
                        .formatted(
                                address().endpoint(), settings.port(), lanAddress.getHostAddress())
                : "from the same VPN or network";
    }

    /** Follows a change of address, and fails if the coordinator has stopped. */
    void tick() throws IOException, InterruptedException {
        ChildCommand running = Objects.requireNonNull(coordinator);
        if (!running.isAlive()) {
            throw new CommandFailure(
                    running.awaitExit(), "The coordinator has stopped; see the error above.");
        }
        InetAddress current = LanDiscovery.ownAddress().orElse(lanAddress);
        if (current.equals(lanAddress)) {
            return;
        }
        lanAddress = current;
        output.accept("This PC's address is now %s.".formatted(current.getHostAddress()));
        if (settings.publicAddress() == null) {
            start(); // for the certificate and the links, which name the address
            printBanner(List.of());
        } else {
            announce();
        }
    }

    private void stopCoordinator() {
        ChildCommand running = coordinator;
        if (running != null) {
            running.close();
        }
    }

    @Override
    public void close() {
        stopCoordinator();
    }
}
