package coop.sahkar.deploy.server.coordinator;

import com.google.common.net.InetAddresses;
import coop.sahkar.base.PeriodicTask;
import coop.sahkar.base.net.LanDiscovery;
import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.deploy.cli.connect.NodeMembership;
import coop.sahkar.deploy.cli.connect.SavedAccount;
import coop.sahkar.deploy.cli.connect.SavedPublicAddress;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.deploy.cli.support.MachineName;
import coop.sahkar.proto.tls.InvitationLink;
import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Follows the addresses of a home pool's PC, without a restart: its certificate names all of them,
 * and it is announced in each network. The address that people are given stays for as long as the
 * PC has it, so a second interface changes no link.
 */
final class HomeMachine implements GatewayOptions.Home, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(HomeMachine.class);
    private static final long TICK_MILLIS = 1_000;
    private static final String DNS_NAME =
            "[a-z0-9]([a-z0-9-]*[a-z0-9])?(\\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*";

    /** Multicast DNS, and the domains that home routers commonly use. */
    private static final List<String> LOCAL_DOMAINS =
            List.of("local", "lan", "home", "home.arpa", "fritz.box");

    private final Coordinator coordinator;
    private final Path data;
    private final HomeSettings settings;
    private final List<String> fixedHosts;
    private final PeriodicTask loop;

    /** Confined to the loop. */
    private final Map<InetAddress, AutoCloseable> announcements = new HashMap<>();

    private volatile List<String> ownHosts = List.of();
    private volatile PublicAddress lanAddress;
    private String workerId = "";

    /**
     * Issues the certificate for the present addresses.
     *
     * @param data the base data folder
     * @param fixedHosts the names from the command line
     */
    HomeMachine(
            Coordinator coordinator, Path data, HomeSettings settings, List<String> fixedHosts) {
        this.coordinator = coordinator;
        this.data = data;
        this.settings = settings;
        this.fixedHosts = fixedHosts;
        this.lanAddress = settings.lanAddress(SavedPublicAddress.read(data.resolve("coordinator")));
        this.loop = new PeriodicTask("home-machine", coordinator.time());
        coordinator.setHome(workerId);
        updateCertificate();
    }

    /**
     * Starts following the addresses, once the gateway listens.
     *
     * @param announced the settings that the coordinator has announced
     */
    void start(SortedMap<String, String> announced) {
        loop.start(() -> tick(announced), 0, TICK_MILLIS, TimeUnit.MILLISECONDS);
    }

    private void tick(SortedMap<String, String> announced) {
        PublicAddress current = settings.lanAddress(Optional.of(lanAddress));
        updateCertificate();
        if (!Endpoint.isLoopbackLiteral(current.endpoint())) {
            lanAddress = current;
        }
        if (settings.publicAddress() == null
                && !coordinator.coordinators().contains(lanAddress.endpoint())) {
            Path folder = data.resolve("coordinator");
            SavedPublicAddress.write(folder, publicAddress());
            coordinator.moveTo(
                    publicAddress().endpoint(), SavedSettings.withFiles(announced, folder));
        }
        announceAt(LanDiscovery.lanAddresses());
        if (workerId.isEmpty()) {
            NodeMembership.load(data.resolve("worker"))
                    .credentials()
                    .ifPresent(own -> workerId = own.name().id());
            coordinator.setHome(workerId);
        }
    }

    private void updateCertificate() {
        List<String> hosts =
                new ArrayList<>(localNames(MachineName.hostName(), resolverSettings()));
        LanDiscovery.allAddresses()
                .forEach(address ->
                        hosts.add(InetAddresses.toAddrString(address).replaceFirst("%.*", "")));
        if (!hosts.equals(ownHosts)) {
            coordinator.setCertificateHosts(
                    Stream.concat(fixedHosts.stream(), hosts.stream()).toList());
            ownHosts = hosts;
        }
    }

    /**
     * Returns a host's name alone, in the usual local domains, and in those that its resolver
     * searches.
     */
    static List<String> localNames(String hostName, List<String> resolverSettings) {
        String bare = hostName.replaceFirst("\\..*", "");
        Stream<String> searched =
                resolverSettings.stream()
                        .filter(line -> line.matches("(search|domain)\\s.*"))
                        .flatMap(line -> Stream.of(line.split("\\s+")).skip(1));
        return Stream.concat(
                        Stream.of(hostName, bare),
                        Stream.concat(LOCAL_DOMAINS.stream(), searched)
                                .map(domain -> bare + "." + domain))
                .map(name -> name.toLowerCase(Locale.ROOT).replaceFirst("\\.$", ""))
                .filter(name -> name.matches(DNS_NAME) && !name.startsWith("localhost"))
                .distinct()
                .toList();
    }

    private static List<String> resolverSettings() {
        try {
            return Files.readAllLines(Path.of("/etc/resolv.conf"));
        } catch (IOException _) {
            return List.of();
        }
    }

    private void announceAt(List<InetAddress> addresses) {
        String pin =
                InvitationLink.pinOf(
                        coordinator.transport().tls().orElseThrow().credentials().authority());
        try {
            for (InetAddress gone : List.copyOf(announcements.keySet())) {
                if (!addresses.contains(gone)) {
                    Objects.requireNonNull(announcements.remove(gone)).close();
                }
            }
            for (InetAddress address : addresses) {
                // An address at which this fails is not tried again.
                if (announcements.putIfAbsent(address, () -> {}) == null) {
                    announcements.put(
                            address, LanDiscovery.announce(pin, address, settings.port()));
                }
            }
        } catch (Exception e) {
            LOG.warn(
                    "multicast DNS is not available, so other computers will not find the pool if this one's address changes: {}",
                    e.toString());
        }
    }

    @Override
    public PublicAddress publicAddress() {
        return Objects.requireNonNullElse(settings.publicAddress(), lanAddress);
    }

    @Override
    public PublicAddress lanAddress() {
        return lanAddress;
    }

    @Override
    public boolean isOwnAddress(String authority) {
        return ownHosts.stream()
                .anyMatch(host ->
                        new PublicAddress(host, settings.port())
                                .url()
                                .equals("https://" + authority));
    }

    @Override
    public Optional<String> ollamaKey() {
        return settings.ollama()
                ? SavedAccount.load(data.resolve(SavedAccount.FOLDER)).map(SavedAccount::key)
                : Optional.empty();
    }

    @Override
    public void close() {
        loop.close();
    }
}
