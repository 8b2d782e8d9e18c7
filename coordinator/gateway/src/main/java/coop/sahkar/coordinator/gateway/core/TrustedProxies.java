package coop.sahkar.coordinator.gateway.core;

import com.linecorp.armeria.common.util.InetAddressPredicates;
import java.net.InetAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;

/** The reverse proxies whose {@code X-Forwarded-For} header the gateway accepts. */
public final class TrustedProxies {
    public static final TrustedProxies NONE = new TrustedProxies(List.of());

    private static final List<String> LOCALHOST = List.of("127.0.0.1", "::1");

    private final List<String> entries;
    private final List<Predicate<InetAddress>> ranges;

    private TrustedProxies(List<String> entries) {
        this.entries = List.copyOf(entries);
        this.ranges = entries.stream().map(TrustedProxies::parseRange).toList();
    }

    /**
     * Parses IP addresses, CIDR ranges and {@code localhost}. Other host names are rejected, since
     * their addresses can change.
     *
     * @throws IllegalArgumentException with a message for the operator
     */
    public static TrustedProxies parse(List<String> values) {
        List<String> entries = new ArrayList<>();
        for (String value : values) {
            String entry = value.strip();
            if (entry.equalsIgnoreCase("localhost")) {
                entries.addAll(LOCALHOST);
            } else if (!entry.isEmpty()) {
                entries.add(entry);
            }
        }
        return new TrustedProxies(entries);
    }

    private static Predicate<InetAddress> parseRange(String entry) {
        String[] parts = entry.split("/", 2);
        InetAddress address = parseAddress(parts[0], entry);
        int maxBits = address.getAddress().length * Byte.SIZE;
        int bits = maxBits;
        if (parts.length == 2) {
            bits = parts[1].matches("\\d{1,3}") ? Integer.parseInt(parts[1]) : -1;
        }
        if (bits < 0 || bits > maxBits) {
            throw new IllegalArgumentException(
                    "the prefix length in '%s' must be between 1 and %d".formatted(entry, maxBits));
        }
        if (bits == 0 || (parts.length == 1 && address.isAnyLocalAddress())) {
            throw new IllegalArgumentException(
                    "'%s' means any address, so every caller could choose its own; give the address that the proxy connects from, such as 127.0.0.1"
                            .formatted(entry));
        }
        Predicate<InetAddress> range = InetAddressPredicates.ofCidr(address, bits);
        // Armeria's IPv4 ranges also match some IPv6 addresses, and the other way round.
        return other -> other.getClass() == address.getClass() && range.test(other);
    }

    private static InetAddress parseAddress(String text, String entry) {
        String error =
                "'%s' is not an IP address or a CIDR range; give the address that the proxy connects from, without a port, such as 127.0.0.1 or 10.0.0.0/24"
                        .formatted(entry);
        // The JDK would read a port number, or "10.1", as an IPv4 address.
        if (!text.contains(":") && !text.matches("\\d+(\\.\\d+){3}")) {
            throw new IllegalArgumentException(error);
        }
        try {
            return InetAddress.ofLiteral(text);
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException(error, e);
        }
    }

    public boolean isEmpty() {
        return entries.isEmpty();
    }

    public boolean contains(InetAddress address) {
        return ranges.stream().anyMatch(range -> range.test(address));
    }

    /** Returns the entries, separated by commas. */
    @Override
    public String toString() {
        return String.join(",", entries);
    }
}
