package coop.sahkar.coordinator.control;

import coop.sahkar.base.net.AddressScope;
import io.netty.util.NetUtil;
import java.net.Inet6Address;
import java.net.InetAddress;
import java.util.Comparator;
import java.util.List;
import java.util.function.Predicate;

/**
 * An address that others may be told to dial, derived from the one that a node advertises.
 *
 * <p>A private or loopback address names a different host in every home, so it is neither probed
 * nor handed out beyond its scope. The address is a canonical IP literal: a host name, or a form
 * such as {@code 0177.0.0.1}, could mean a public host here and a private one to the dialer.
 *
 * @param endpoint {@code host:port}
 * @param scope where it can be used
 * @param needsProbe whether the node must first be seen to respond there
 */
public record DirectEndpoint(String endpoint, AddressScope scope, boolean needsProbe) {
    /** Limits the probes for one host name. */
    static final int MAX_CANDIDATES = 4;

    /**
     * Returns the addresses of a node that are usable in a scope, IPv4 first. Every coordinator
     * chooses the same order. Pure.
     *
     * @param advertised the node's {@code host:port}
     * @param resolved the addresses of that host
     * @param needed the scope of those who will dial, including the node's own location
     * @param assumeReachable whether the node has turned the reachability probe off. It is still
     *     probed at a private address other than the one from which it connects.
     * @param isOnThisMachine whether an address belongs to the coordinator's machine
     */
    static List<DirectEndpoint> candidates(
            String advertised,
            List<InetAddress> resolved,
            PeerOrigin origin,
            AddressScope needed,
            boolean assumeReachable,
            Predicate<InetAddress> isOnThisMachine) {
        return resolved.stream()
                .sorted(
                        Comparator.<InetAddress, Boolean>comparing(Inet6Address.class::isInstance)
                                .thenComparing(InetAddress::getHostAddress))
                .map(address ->
                        of(
                                advertised,
                                address,
                                origin,
                                assumeReachable,
                                isOnThisMachine.test(address)))
                .filter(candidate -> candidate.scope.covers(needed))
                .distinct()
                .limit(MAX_CANDIDATES)
                .toList();
    }

    private static DirectEndpoint of(
            String advertised,
            InetAddress address,
            PeerOrigin origin,
            boolean assumeReachable,
            boolean onThisMachine) {
        boolean local = origin.scope() == AddressScope.MACHINE;
        AddressScope scope = AddressScope.of(address);
        if (local && address.isLoopbackAddress()) {
            // Debian maps the machine's host name to 127.0.1.1; its network may resolve it too.
            AddressScope named = AddressScope.ofEndpoint(advertised).limitTo(AddressScope.NETWORK);
            return new DirectEndpoint(advertised, named, !assumeReachable);
        }
        if (onThisMachine && !(local && assumeReachable)) {
            scope = scope.limitTo(AddressScope.NETWORK); // such a probe passes no firewall
        }
        boolean own =
                (local && onThisMachine) || (!origin.proxied() && address.equals(origin.address()));
        String host = NetUtil.toAddressString(address);
        return new DirectEndpoint(
                (address instanceof Inet6Address ? "[" + host + "]" : host)
                        + advertised.substring(advertised.lastIndexOf(':')),
                scope,
                !assumeReachable || !(own || scope == AddressScope.INTERNET));
    }

    /** Like the pure variant, with a DNS lookup, which may block. */
    public static List<DirectEndpoint> resolve(
            String advertised, PeerOrigin origin, AddressScope needed, boolean assumeReachable) {
        return candidates(
                advertised,
                AddressScope.resolve(advertised),
                origin,
                needed,
                assumeReachable,
                AddressScope::isOnThisMachine);
    }
}
