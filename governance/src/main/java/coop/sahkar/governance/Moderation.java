package coop.sahkar.governance;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * The operators' measures against abuse, and the users' reports. Immutable.
 *
 * @param notice the operators' notice to users and donors; empty if there is none
 * @param blocks by {@link AddressBlock#hash}, including some that have expired
 * @param reports oldest first
 */
public record Moderation(
        String notice,
        Lockdown lockdown,
        SortedMap<String, AddressBlock> blocks,
        List<Report> reports) {
    public static final Moderation NONE =
            new Moderation("", Lockdown.NONE, new TreeMap<>(), List.of());

    public static final String NETWORK_PREFIX = "net-";

    private static final int ID_DIGITS = 12;

    /**
     * Pauses guests' sign-up, and suspends visitors and the newest guests and guests' machines.
     *
     * @param sinceMillis it covers what joined at or after this Unix time
     * @param reason what those affected read; empty if there is no lockdown
     */
    public record Lockdown(long sinceMillis, String reason) {
        public static final Lockdown NONE = new Lockdown(0, "");

        public boolean isActive() {
            return !reason.isEmpty();
        }

        public boolean covers(long joinedAtMillis) {
            return isActive() && joinedAtMillis >= sinceMillis;
        }
    }

    /**
     * A network from which no visitor is served, and no guest who joined after the block began.
     *
     * @param hash a keyed hash of the network, as 64 hex digits
     * @param prefixBits the length of its prefix; 0 for the network from which an account signed up
     * @param network in CIDR notation; empty for a sign-up network, whose address is not stored
     * @param atMillis the Unix time at which it began
     * @param untilMillis the Unix time at which it ends
     */
    public record AddressBlock(
            String hash,
            int prefixBits,
            String network,
            String reason,
            long atMillis,
            long untilMillis) {
        public String id() {
            return "blk-" + hash.substring(0, ID_DIGITS);
        }
    }

    /**
     * A user's report of a response, or the finding of its replay. It holds none of the text.
     *
     * @param id a keyed hash of the reporter and the response's id
     * @param reporter a keyed hash of the response's caller
     * @param donors the owners of the workers that took part: account ids, {@code worker/ID}, or a
     *     {@link DeletedDonor#text}
     * @param atMillis Unix time
     */
    public record Report(
            String id, String reporter, Category category, List<String> donors, long atMillis) {
        /** How long a report is kept. */
        public static final long LIFETIME_MILLIS = Duration.ofDays(30).toMillis();

        /** What was wrong with the response. */
        public enum Category {
            WRONG,
            HARMFUL,
            SPAM,
            /** Its replay differed by more than rounding explains, but not grossly. */
            DISPUTED,
            /** Its replay differed grossly, for which the donors are not the only explanation. */
            FAILED,
            /** Its replay differed grossly, and only its one donor can have caused that. */
            FAILED_ALONE;

            /** True if a replay has found this, and no user. */
            public boolean isFinding() {
                return this == DISPUTED || this == FAILED || this == FAILED_ALONE;
            }
        }

        public Report {
            donors = List.copyOf(donors);
        }

        public boolean isExpired(long nowMillis) {
            return nowMillis - atMillis >= LIFETIME_MILLIS;
        }
    }

    /** What the reports keep of a donor whose account is deleted. */
    public record DeletedDonor(String name, String networkHash) {
        private static final String PREFIX = "deleted/";

        public static Optional<DeletedDonor> parse(String donor) {
            int last = donor.lastIndexOf('/');
            return donor.startsWith(PREFIX)
                    ? Optional.of(
                            new DeletedDonor(
                                    donor.substring(PREFIX.length(), last),
                                    donor.substring(last + 1)))
                    : Optional.empty();
        }

        /** Its form in {@link Report#donors}. */
        public String text() {
            return PREFIX + name + "/" + networkHash;
        }
    }

    public Moderation {
        blocks = Collections.unmodifiableSortedMap(blocks);
        reports = List.copyOf(reports);
    }

    /** Returns the id of a sign-up network; empty if its hash is. */
    public static Optional<String> networkId(String hash) {
        return hash.length() < ID_DIGITS
                ? Optional.empty()
                : Optional.of(NETWORK_PREFIX + hash.substring(0, ID_DIGITS));
    }

    public Stream<DeletedDonor> deletedDonors() {
        return reports.stream()
                .flatMap(report -> report.donors().stream())
                .flatMap(donor -> DeletedDonor.parse(donor).stream());
    }

    public Moderation withNotice(String text) {
        return new Moderation(text, lockdown, blocks, reports);
    }

    public Moderation withLockdown(Lockdown next) {
        return new Moderation(notice, next, blocks, reports);
    }

    public Moderation withBlocks(SortedMap<String, AddressBlock> next) {
        return new Moderation(notice, lockdown, next, reports);
    }

    public Moderation withReports(List<Report> next) {
        return new Moderation(notice, lockdown, blocks, next);
    }
}
