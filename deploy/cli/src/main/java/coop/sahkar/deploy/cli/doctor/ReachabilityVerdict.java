package coop.sahkar.deploy.cli.doctor;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.governance.reply.PoolReplies.Reachability;
import java.time.Duration;

/**
 * Whether friends can reach the pool that this machine runs. Many routers have no hairpin NAT, so a
 * failure from inside proves nothing, unless the address is a tunnel's.
 *
 * @param confirmed whether a connection from the internet shows that they can
 */
record ReachabilityVerdict(boolean confirmed, String text) {
    /**
     * How long a connection from outside outweighs a failure from inside: enough to try a phone.
     */
    private static final Duration RECENT = Duration.ofMinutes(5);

    /** How long it counts while the address also responds from inside. */
    private static final Duration MAX_AGE = Duration.ofDays(1);

    /**
     * Judges a pool's public URL.
     *
     * @param isPrivate whether this machine resolves it only to private addresses
     * @param responds whether this machine reaches the pool there
     * @param contact the response of {@code GET /health/reachability}
     */
    static ReachabilityVerdict of(
            String url, boolean isPrivate, boolean responds, Reachability contact) {
        boolean tunnel = contact.tunnel();
        if (tunnel && !responds) {
            return new ReachabilityVerdict(
                    false,
                    "Friends cannot reach this pool: the tunnel at %s does not lead to it. Start the tunnel, and check its address and whether it sends the PROXY protocol (docs/guides/home.md)."
                            .formatted(url));
        }
        long seconds = contact.secondsSinceContact().orElse(-1L);
        String evidence =
                seconds < 0
                        ? "no connection has come from the internet"
                        : "the last connection from the internet came %s ago"
                                .formatted(HumanFormat.duration(seconds * 1_000));
        // A router's local DNS may give a public name a private address.
        Duration maxAge = responds && !isPrivate ? MAX_AGE : RECENT;
        if (seconds >= 0 && seconds <= maxAge.toSeconds() && !(tunnel && isPrivate)) {
            String hairpin =
                    " This machine cannot reach %s, as is usual behind the same router."
                            .formatted(url);
            return new ReachabilityVerdict(
                    true,
                    "Friends can reach this pool: %s.%s"
                            .formatted(evidence, responds ? "" : hairpin));
        }
        return new ReachabilityVerdict(
                false,
                isPrivate && (seconds < 0 || tunnel)
                        ? "Friends can reach this pool only from the same network or VPN. For others, forward a port or start a tunnel, and give the pool that public address; docs/guides/home.md has the steps."
                        : "Not checked: whether friends can reach this pool, since %s. From another network, open %s/health; if that fails, check the forwarded port or the tunnel (docs/guides/home.md)."
                                .formatted(evidence, url));
    }
}
