package coop.sahkar.coordinator.accounts;

import com.google.common.net.InetAddresses;
import coop.sahkar.coordinator.common.HmacSecret;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.governance.Moderation;
import coop.sahkar.governance.Moderation.AddressBlock;
import java.math.BigInteger;
import java.net.Inet6Address;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;
import java.util.stream.Stream;
import javax.crypto.Mac;

/** Matches callers' addresses with the blocked networks, by their keyed hashes. Thread-safe. */
final class AddressBlocks {
    /**
     * Wider blocks would mostly hit bystanders, and each length of a prefix costs a hash per
     * request.
     */
    private static final int MIN_PREFIX_BITS = 8;

    /** The length of most homes' IPv6 prefixes. */
    static final int HOME_BITS = 56;

    /** The length of the largest homes' prefixes, which carriers also share among many phones. */
    static final int SITE_BITS = 48;

    private final LongSupplier unixMillis;
    private volatile Lengths lengths = new Lengths(Moderation.NONE, List.of());

    /** The distinct lengths of the blocks' prefixes. */
    private record Lengths(Moderation moderation, List<Integer> bits) {}

    AddressBlocks(LongSupplier unixMillis) {
        this.unixMillis = unixMillis;
    }

    /**
     * Returns the message for a visitor or guest at a blocked address.
     *
     * @param joinedAtMillis the Unix time of a guest's sign-up; a later block spares the guest
     */
    @SuppressWarnings("ReferenceEquality")
    Optional<String> refusal(PoolState state, InetAddress address, long joinedAtMillis) {
        Moderation moderation = state.accounts().moderation();
        Lengths known = lengths;
        if (known.moderation() != moderation) {
            known =
                    new Lengths(
                            moderation,
                            moderation.blocks().values().stream()
                                    .map(AddressBlock::prefixBits)
                                    .distinct()
                                    .toList());
            lengths = known;
        }
        return known.bits().stream()
                .flatMap(bits ->
                        bits == 0
                                ? signupHashes(state, address).stream()
                                : Stream.of(hash(state, cidr(address, bits))))
                .flatMap(hash -> Stream.ofNullable(moderation.blocks().get(hash)))
                .filter(block -> unixMillis.getAsLong() < block.untilMillis())
                .filter(block -> joinedAtMillis > block.atMillis())
                .max(Comparator.comparingLong(AddressBlock::untilMillis))
                .map(block -> Suspensions.ofBlock(state.accounts(), block));
    }

    /** Returns the address, or the IPv6 network of this length around it. */
    static String network(InetAddress address, int ipv6Bits) {
        return address instanceof Inet6Address ? cidr(address, ipv6Bits) : address.getHostAddress();
    }

    /**
     * Returns what an account stores of the network from which it signs up, and then what older
     * accounts and blocks have stored.
     */
    static List<String> signupHashes(PoolState state, InetAddress address) {
        return Stream.of(network(address, HOME_BITS), ApiKeyAuthenticator.network(address))
                .distinct()
                .map(network -> hash(state, "sign-up " + network))
                .toList();
    }

    /**
     * Creates the block of a network.
     *
     * @param typed an IP address, with or without the length of a prefix; an IPv6 address stands
     *     for its /64
     * @throws IllegalArgumentException if it is neither
     */
    static AddressBlock parse(
            PoolState state, String typed, String reason, long atMillis, long untilMillis) {
        String[] parts = typed.strip().replaceAll("[\\[\\]]", "").split("/", -1);
        if (parts.length > 2
                || !InetAddresses.isInetAddress(parts[0])
                || (parts.length == 2 && !parts[1].matches("\\d{1,3}"))) {
            throw new IllegalArgumentException(
                    "Give an IP address or a network, such as 203.0.113.7 or 203.0.113.0/24.");
        }
        InetAddress address = InetAddresses.forString(parts[0]);
        int maxBits = Byte.SIZE * address.getAddress().length;
        int bits = parts.length == 2 ? Integer.parseInt(parts[1]) : Math.min(maxBits, Long.SIZE);
        if (bits < MIN_PREFIX_BITS || bits > maxBits) {
            throw new IllegalArgumentException(
                    "This network's prefix has %d to %d bits.".formatted(MIN_PREFIX_BITS, maxBits));
        }
        String network = cidr(address, bits);
        return new AddressBlock(hash(state, network), bits, network, reason, atMillis, untilMillis);
    }

    private static String cidr(InetAddress address, int bits) {
        int hostBits = Math.max(0, Byte.SIZE * address.getAddress().length - bits);
        BigInteger first =
                InetAddresses.toBigInteger(address).shiftRight(hostBits).shiftLeft(hostBits);
        InetAddress network =
                address instanceof Inet6Address
                        ? InetAddresses.fromIPv6BigInteger(first)
                        : InetAddresses.fromIPv4BigInteger(first);
        return InetAddresses.toAddrString(network) + "/" + bits;
    }

    /**
     * Hashes a text with the pool's secret key. The prefix keeps it apart from visitors' labels.
     */
    static String hash(PoolState state, String text) {
        Mac mac = new HmacSecret(state.dashboard().pseudonymKey().bytes()).newMac();
        return HexFormat.of()
                .formatHex(mac.doFinal(("moderation " + text).getBytes(StandardCharsets.UTF_8)));
    }
}
