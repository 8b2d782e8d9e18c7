package coop.sahkar.deploy.cli.doctor;

import coop.sahkar.base.net.AddressScope;
import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.deploy.cli.doctor.Finding.Urgency;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.governance.reply.PoolReplies.Health;
import coop.sahkar.governance.reply.PoolReplies.PublicCertificate;
import coop.sahkar.governance.reply.PoolReplies.Reachability;
import coop.sahkar.proto.tls.Hosts;
import io.grpc.netty.shaded.io.netty.util.NetUtil;
import java.io.IOException;
import java.net.Inet6Address;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * Checks a pool's public name as a visitor would use it: DNS, port, certificate, and the addresses
 * that workers are given. Many routers do not forward connections from inside to their own public
 * address, so a failure to connect is not urgent on the server itself.
 */
final class PublicAddressCheck {
    private static final int MAX_ADDRESSES = 4;
    private static final int MAX_REASON_CHARS = 300;
    private static final Duration EXPIRY_WARNING = Duration.ofDays(7);

    /** The name lookups and gRPC calls of the check. */
    interface Network {
        List<InetAddress> resolve(String host) throws UnknownHostException;

        /** Whether a coordinator of this pool responds to gRPC at {@code host:port}. */
        boolean acceptsWorkers(String address) throws InterruptedException;
    }

    private final Network network;
    private final InetSocketAddress known;
    private final boolean onServer;
    private final int timeoutMillis;
    private final Instant now;
    private final List<Finding> findings = new ArrayList<>();
    private final List<String> notes = new ArrayList<>();

    /**
     * Creates a check.
     *
     * @param known an address at which the pool has responded
     * @param onServer whether this machine runs a coordinator
     */
    PublicAddressCheck(
            Network network,
            InetSocketAddress known,
            boolean onServer,
            int timeoutMillis,
            Instant now) {
        this.network = network;
        this.known = known;
        this.onServer = onServer;
        this.timeoutMillis = timeoutMillis;
        this.now = now;
    }

    List<Finding> findings() {
        return List.copyOf(findings);
    }

    /** What passed, and what cannot be checked from this machine. */
    List<String> notes() {
        return List.copyOf(notes);
    }

    /**
     * Checks a public name.
     *
     * @param gateways the addresses that workers are given; empty if the pool does not show them
     */
    void checkPublic(PublicAddress name, List<String> gateways) throws InterruptedException {
        Optional<HttpsProbe> inside = tryGet(name, known, "/health");
        String poolId = inside.map(PublicAddressCheck::poolId).orElse("");
        List<InetSocketAddress> reached = new ArrayList<>();
        for (InetAddress address : resolve(name)) {
            InetSocketAddress target = new InetSocketAddress(address, name.port());
            if (isThisPool(name, target, poolId)) {
                reached.add(target);
            }
        }
        InetSocketAddress target = reached.isEmpty() ? known : reached.getFirst();
        tryGet(name, target, "/health/certificate").ifPresent(p -> checkCertificate(name, p));
        checkGateways(name, gateways, !reached.isEmpty());
        if (onServer) {
            checkReachability(name, !reached.isEmpty());
        }
    }

    /** Checks that the name leads to several servers. An A and an AAAA record count as one. */
    void checkRedundancy(PublicAddress name, int coordinators) {
        if (coordinators < 2) {
            return;
        }
        try {
            List<InetAddress> addresses = network.resolve(name.host()).stream().distinct().toList();
            long ipv6 = addresses.stream().filter(Inet6Address.class::isInstance).count();
            if (Math.max(ipv6, addresses.size() - ipv6) == 1) {
                add(
                        Urgency.SOON,
                        FindingType.SINGLE_DNS_ADDRESS,
                        Map.of(
                                "name",
                                name.host(),
                                "address",
                                list(addresses),
                                "count",
                                coordinators));
            }
        } catch (UnknownHostException _) {
            notes.add(
                    "Not checked: whether %s leads to several coordinators."
                            .formatted(name.host()));
        }
    }

    private static String poolId(HttpsProbe health) {
        return health.reply(Health.class).flatMap(Health::pool).orElse("");
    }

    private static String list(List<InetAddress> addresses) {
        return addresses.stream().map(NetUtil::toAddressString).collect(Collectors.joining(", "));
    }

    private void checkReachability(PublicAddress name, boolean responds) {
        ReachabilityVerdict verdict =
                ReachabilityVerdict.of(
                        name.url(),
                        findings.stream()
                                .anyMatch(finding ->
                                        finding.type() == FindingType.PUBLIC_NAME_PRIVATE),
                        responds,
                        tryGet(name, known, "/health/reachability")
                                .flatMap(probe -> probe.reply(Reachability.class))
                                .orElse(new Reachability(false, Optional.empty())));
        if (verdict.confirmed()) {
            findings.removeIf(finding -> finding.type() == FindingType.PUBLIC_PORT_UNREACHABLE);
        }
        notes.add(verdict.text());
    }

    /** Checks that the certificate of a pool without a public name has the names in use. */
    void checkCertificateNames(List<String> hosts) {
        for (String host : hosts) {
            tryGet(new PublicAddress(host, known.getPort()), known, "/health")
                    .ifPresent(probe -> checkName(host, probe.certificate(), Urgency.LATER));
        }
    }

    private List<InetAddress> resolve(PublicAddress name) {
        List<InetAddress> addresses;
        try {
            addresses = network.resolve(name.host()).stream().limit(MAX_ADDRESSES).toList();
        } catch (UnknownHostException _) {
            add(unreachable(), FindingType.PUBLIC_NAME_UNRESOLVED, Map.of("name", name.host()));
            return List.of();
        }
        if (addresses.stream().allMatch(PublicAddressCheck::isPrivate)) {
            add(
                    Urgency.LATER,
                    FindingType.PUBLIC_NAME_PRIVATE,
                    Map.of("name", name.host(), "address", list(addresses)));
        }
        return addresses;
    }

    private Urgency unreachable() {
        return onServer ? Urgency.SOON : Urgency.NOW;
    }

    private boolean isThisPool(PublicAddress name, InetSocketAddress target, String poolId) {
        String address = NetUtil.toAddressString(target.getAddress());
        // This machine may have no IPv6 route although the pool has one.
        Urgency urgency =
                target.getAddress() instanceof Inet6Address ? Urgency.SOON : unreachable();
        try {
            HttpsProbe health = HttpsProbe.get(name, target, "/health", timeoutMillis);
            if (!poolId.isEmpty() && poolId(health).equals(poolId)) {
                notes.add("Checked: %s reaches this pool at %s.".formatted(name.url(), address));
                return true;
            }
            add(
                    unreachable(),
                    FindingType.PUBLIC_NAME_ELSEWHERE,
                    Map.of("url", name.url(), "address", address));
        } catch (IOException e) {
            add(
                    urgency,
                    FindingType.PUBLIC_PORT_UNREACHABLE,
                    Map.of(
                            "url",
                            name.url(),
                            "address",
                            address,
                            "port",
                            name.port(),
                            "reason",
                            printable(String.valueOf(e.getMessage()))));
        }
        return false;
    }

    private void checkCertificate(PublicAddress name, HttpsProbe probe) {
        int before = findings.size();
        X509Certificate certificate = probe.certificate();
        checkName(name.host(), certificate, Urgency.NOW);
        Instant expiry = certificate.getNotAfter().toInstant();
        String day = LocalDate.ofInstant(expiry, ZoneId.systemDefault()).toString();
        Map<String, Object> dated = Map.of("name", name.host(), "day", day);
        if (expiry.isBefore(now)) {
            add(Urgency.NOW, FindingType.PUBLIC_CERTIFICATE_EXPIRED, dated);
        } else if (expiry.isBefore(now.plus(EXPIRY_WARNING))) {
            add(Urgency.SOON, FindingType.PUBLIC_CERTIFICATE_EXPIRING, dated);
        }
        Optional<PublicCertificate> reported = probe.reply(PublicCertificate.class);
        String problem = printable(reported.flatMap(PublicCertificate::problem).orElse(""));
        Map<String, Object> explained = Map.of("name", name.host(), "reason", problem);
        boolean trustedHere = probe.isTrustedHere();
        if (!trustedHere && reported.filter(PublicCertificate::trusted).isEmpty()) {
            Urgency urgency = problem.isEmpty() ? Urgency.LATER : Urgency.SOON;
            add(urgency, FindingType.PUBLIC_CERTIFICATE_UNTRUSTED, explained);
        } else if (!problem.isEmpty()) {
            add(Urgency.SOON, FindingType.PUBLIC_CERTIFICATE_NOT_RENEWED, explained);
        }
        if (findings.size() == before) {
            notes.add(
                    "Checked: the certificate names %s and is valid until %s."
                            .formatted(name.host(), day));
            if (!trustedHere) {
                notes.add(
                        "Not checked: whether browsers trust its issuer, which this machine's Java does not know.");
            }
        }
    }

    private void checkName(String host, X509Certificate certificate, Urgency urgency) {
        List<String> names = Hosts.of(certificate);
        if (names.stream().noneMatch(name -> covers(name, host))) {
            add(
                    urgency,
                    FindingType.CERTIFICATE_LACKS_NAME,
                    Map.of("name", host, "names", printable(String.join(", ", names))));
        }
    }

    /** Whether a certificate's name, which may be a wildcard or an IP address, matches a host. */
    static boolean covers(String name, String host) {
        InetAddress address = NetUtil.createInetAddressFromIpAddressString(host);
        if (address != null) {
            return address.equals(NetUtil.createInetAddressFromIpAddressString(name));
        }
        String wildcard = host.toLowerCase(Locale.ROOT).replaceFirst("^[^.]+\\.", "*.");
        return name.equalsIgnoreCase(host) || name.equalsIgnoreCase(wildcard);
    }

    private void checkGateways(PublicAddress name, List<String> gateways, boolean nameReached)
            throws InterruptedException {
        if (gateways.isEmpty()) {
            notes.add(
                    "Not checked: the addresses that workers are given, which needs a member's API key.");
            return;
        }
        int before = findings.size();
        for (String gateway : gateways) {
            String host = Endpoint.parse(gateway).host();
            if (!host.equalsIgnoreCase(name.host()) && !hasPublicAddress(host)) {
                add(Urgency.SOON, FindingType.ADVERTISED_PRIVATE, Map.of("address", gateway));
            }
        }
        // The first is the responding coordinator's; Diagnosis reports on the others.
        String own = gateways.getFirst();
        if (nameReached && findings.size() == before && !network.acceptsWorkers(own)) {
            add(unreachable(), FindingType.ADVERTISED_UNREACHABLE, Map.of("address", own));
        }
        if (findings.size() == before) {
            notes.add("Workers are told to connect to %s.".formatted(String.join(", ", gateways)));
        }
    }

    private boolean hasPublicAddress(String host) {
        try {
            return !network.resolve(host).stream().allMatch(PublicAddressCheck::isPrivate);
        } catch (UnknownHostException _) {
            return false;
        }
    }

    static boolean isPrivate(InetAddress address) {
        return AddressScope.of(address) != AddressScope.INTERNET;
    }

    private Optional<HttpsProbe> tryGet(PublicAddress name, InetSocketAddress target, String path) {
        try {
            return Optional.of(HttpsProbe.get(name, target, path, timeoutMillis));
        } catch (IOException e) {
            notes.add(
                    "Not checked: %s%s (%s)."
                            .formatted(
                                    name.url(), path, printable(String.valueOf(e.getMessage()))));
            return Optional.empty();
        }
    }

    /** Makes a server's text safe for one line of a terminal. */
    private static String printable(String text) {
        String line = text.replaceAll("\\p{Cc}+", " ").strip().replaceFirst("\\.$", "");
        return line.substring(0, Math.min(line.length(), MAX_REASON_CHARS));
    }

    private void add(Urgency urgency, FindingType type, Map<String, Object> values) {
        findings.add(Finding.of(urgency, type, values));
    }
}
