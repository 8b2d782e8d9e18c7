package coop.sahkar.governance;

import coop.sahkar.governance.ledger.LedgerPolicy;
import coop.sahkar.governance.vote.VotingRules;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * The policy as user-facing settings, such as {@code anonymous=off}, {@code
 * tiers.member.requests_per_minute=60}, {@code pool.max_wait_millis=10000} and {@code
 * ledger.answer_price_micros=10}. {@code tiers.NAME=none} removes a tier.
 *
 * @param policy the pool and ledger limits
 * @param access the access policy and rate limits
 * @param votes the rules for voting on these settings
 */
public record PolicySettings(Policy policy, AccessPolicy access, VotingRules votes) {
    private static final String POOL = "pool.";
    private static final String LEDGER = "ledger.";
    private static final String TIERS = "tiers.";
    private static final String VOTES = "votes.";
    private static final String MEMBERS_DECIDE = VOTES + "members_decide";
    private static final String CACHE_ON_DISK = POOL + "cache_on_disk";
    private static final String ANONYMOUS = "anonymous";
    private static final String MEMBERS_INVITE = "members_invite";
    private static final String SIGNUP_OPEN = "signup.open";
    private static final String GUEST_MACHINES = "signup.guest_machines";
    private static final String NEED_CONSENT = "guests.need_consent";
    private static final String GUEST_TOKENS = "guests.tokens_per_day";
    private static final String IDLE_DAYS = "guests.idle_days";
    private static final String ABOUT = "about.";
    private static final String ABOUT_NAME = ABOUT + "name";
    private static final String ABOUT_DESCRIPTION = ABOUT + "description";
    private static final String ABOUT_CONTACT = ABOUT + "contact";
    private static final String ABOUT_TERMS = ABOUT + "terms";
    private static final String ALIASES = "aliases.";
    private static final String MIN_KEEP_ALIVE = "models.min_keep_alive_seconds";
    private static final String FLEX_PERCENT = "flex.daily_percent";
    private static final int MAX_GUEST_MACHINES = 32;
    private static final String NONE = "none";
    private static final Set<String> BOOLEAN_SETTINGS =
            Set.of(
                    ANONYMOUS,
                    MEMBERS_INVITE,
                    SIGNUP_OPEN,
                    NEED_CONSENT,
                    MEMBERS_DECIDE,
                    CACHE_ON_DISK);

    /** All current settings, in display order. */
    public Map<String, String> all() {
        Map<String, String> all = new LinkedHashMap<>();
        all.put(ANONYMOUS, access.anonymous() ? "on" : "off");
        all.put(MEMBERS_INVITE, access.membersInvite() ? "on" : "off");
        all.put(SIGNUP_OPEN, access.openSignup() ? "on" : "off");
        all.put(GUEST_MACHINES, Integer.toString(access.guestMachines()));
        all.put(NEED_CONSENT, access.guests().needConsent() ? "on" : "off");
        all.put(GUEST_TOKENS, Long.toString(access.guests().tokensPerDay()));
        all.put(IDLE_DAYS, Integer.toString(access.guests().idleDays()));
        all.put(ABOUT_NAME, access.profile().name());
        all.put(ABOUT_DESCRIPTION, access.profile().description());
        all.put(ABOUT_CONTACT, access.profile().contact());
        all.put(ABOUT_TERMS, access.profile().terms());
        access.models()
                .aliases()
                .forEach((alias, models) -> all.put(ALIASES + alias, String.join(",", models)));
        all.put(MIN_KEEP_ALIVE, Integer.toString(access.models().minKeepAliveSeconds()));
        access.tiers()
                .values()
                .forEach(tier ->
                        toMap(tier)
                                .forEach((name, value) ->
                                        all.put(
                                                TIERS + tier.name() + "." + name,
                                                Long.toString(value))));
        all.put(FLEX_PERCENT, Integer.toString(access.flexPercent()));
        toMap(policy).forEach((name, value) -> all.put(POOL + name, Integer.toString(value)));
        all.put(CACHE_ON_DISK, policy.cacheOnDisk() ? "on" : "off");
        toMap(policy.ledger())
                .forEach((name, value) -> all.put(LEDGER + name, Long.toString(value)));
        all.put(MEMBERS_DECIDE, votes.membersDecide() ? "on" : "off");
        toMap(votes).forEach((name, value) -> all.put(VOTES + name, Integer.toString(value)));
        return all;
    }

    /**
     * Converts user input such as {@code OFF}, {@code 30 s}, {@code 16MB} or {@code 2,000,000} to
     * the form that {@link #with} takes. Unparsable input is returned unchanged, for {@code with}
     * to report. Only the normalized form is replicated, so that coordinators of all releases parse
     * it identically.
     */
    public static String normalize(String name, String text) {
        String value = text.strip();
        if (name.startsWith(ABOUT)) {
            return name.equals(ABOUT_TERMS) ? value.replaceAll("\\s+", " ") : value;
        }
        if (BOOLEAN_SETTINGS.contains(name)) {
            return SettingParser.parseBoolean(value).map(on -> on ? "on" : "off").orElse(value);
        }
        if (value.equalsIgnoreCase(NONE)) {
            return NONE;
        }
        if (name.startsWith(ALIASES)) {
            return value.isEmpty()
                    ? NONE
                    : value.replaceAll("[,;\\s]+", ",").replaceAll("^,|,$", "");
        }
        OptionalLong number = SettingParser.parseLong(value);
        if (number.isEmpty()) {
            number = parseWithUnit(name, value);
        }
        return number.isPresent() ? Long.toString(number.getAsLong()) : value;
    }

    private static OptionalLong parseWithUnit(String name, String value) {
        if (name.endsWith("_bytes_per_second")) {
            return SettingParser.parseBytes(value);
        }
        OptionalLong millis = SettingParser.parseMillis(value);
        long unit =
                name.endsWith("_days")
                        ? 86_400_000
                        : name.endsWith("_minutes")
                                ? 60_000
                                : name.endsWith("_seconds") ? 1_000 : 1;
        boolean convertible =
                name.matches(".*_(millis|seconds|minutes|days)") && millis.orElse(1) % unit == 0;
        return convertible && millis.isPresent()
                ? OptionalLong.of(millis.getAsLong() / unit)
                : OptionalLong.empty();
    }

    /**
     * Returns a copy with one setting changed.
     *
     * @throws IllegalArgumentException if the setting is unknown or the value is invalid
     */
    public PolicySettings with(String name, String value) {

        if (name.startsWith(POOL)) {
            return new PolicySettings(withPoolValue(name, value), access, votes);
        }
        if (name.startsWith(LEDGER)) {
            LedgerPolicy ledger = withLedgerValue(name, value);
            return new PolicySettings(
                    policy(toMap(policy), policy.cacheOnDisk(), ledger), access, votes);
        }
        if (name.startsWith(TIERS)) {
            return new PolicySettings(policy, withTier(name, value), votes);
        }
        if (name.startsWith(ALIASES)) {
            ModelPolicy models =
                    access.models()
                            .withAlias(
                                    name.substring(ALIASES.length()),
                                    value.equals(NONE) ? "" : value);
            return new PolicySettings(policy, access.withModels(models), votes);
        }
        if (name.startsWith(VOTES)) {
            return new PolicySettings(policy, access, withVotes(name, value));
        }
        return new PolicySettings(policy, withAccessValue(name, value), votes);
    }

    /**
     * Returns the settings that {@link AccessPolicy#readyForGuests} changes, with their new values.
     */
    public Map<String, String> guestDefaults() {
        Map<String, String> present = all();
        Map<String, String> defaults =
                new PolicySettings(policy, access.readyForGuests(), votes).all();
        defaults.entrySet()
                .removeIf(setting -> setting.getValue().equals(present.get(setting.getKey())));
        return defaults;
    }

    /**
     * Returns the defaults that go with a change, if it opens sign-up or creates the guests' tier.
     *
     * @param changes normalized values by name; they take precedence
     */
    public Map<String, String> defaultsFor(Map<String, String> changes) {
        String tier = TIERS + AccessPolicy.GUEST + ".";
        boolean opens = !access.openSignup() && "on".equals(changes.get(SIGNUP_OPEN));
        if (!opens && changes.keySet().stream().noneMatch(name -> name.startsWith(tier))) {
            return Map.of();
        }
        Map<String, String> defaults = guestDefaults();
        defaults.keySet()
                .removeIf(name -> changes.containsKey(name) || !(opens || name.startsWith(tier)));
        return defaults;
    }

    private AccessPolicy withAccessValue(String name, String value) {
        return switch (name) {
            case ANONYMOUS -> access.withAnonymous(parseBoolean(name, value));
            case MEMBERS_INVITE -> access.withMembersInvite(parseBoolean(name, value));
            case SIGNUP_OPEN -> access.withOpenSignup(parseBoolean(name, value));
            case GUEST_MACHINES ->
                    access.withGuestMachines(
                            Math.toIntExact(parseNumber(name, value, MAX_GUEST_MACHINES)));
            case MIN_KEEP_ALIVE ->
                    access.withModels(
                            new ModelPolicy(
                                    access.models().aliases(),
                                    Math.toIntExact(
                                            parseNumber(
                                                    name,
                                                    value,
                                                    ModelPolicy.MAX_KEEP_ALIVE_SECONDS))));
            case FLEX_PERCENT ->
                    access.withFlexPercent(Math.toIntExact(parseNumber(name, value, 100)));
            case NEED_CONSENT ->
                    access.withGuests(access.guests().withNeedConsent(parseBoolean(name, value)));
            case GUEST_TOKENS ->
                    access.withGuests(
                            access.guests()
                                    .withTokensPerDay(
                                            value.equals(NONE)
                                                    ? 0
                                                    : parseNumber(name, value, Tier.MAX_PER_DAY)));
            case IDLE_DAYS ->
                    access.withGuests(
                            access.guests()
                                    .withIdleDays(
                                            Math.toIntExact(
                                                    parseNumber(
                                                            name,
                                                            value,
                                                            GuestPolicy.MAX_IDLE_DAYS))));
            case ABOUT_TERMS -> access.withProfile(access.profile().withTerms(value));
            case ABOUT_NAME -> access.withProfile(access.profile().withName(value));
            case ABOUT_DESCRIPTION -> access.withProfile(access.profile().withDescription(value));
            case ABOUT_CONTACT -> access.withProfile(access.profile().withContact(value));
            default -> throw unknownSetting(name);
        };
    }

    private Policy withPoolValue(String name, String value) {
        Map<String, Integer> numbers = toMap(policy);
        if (name.equals(CACHE_ON_DISK)) {
            return policy(numbers, parseBoolean(name, value), policy.ledger());
        }
        String key = name.substring(POOL.length());
        if (!numbers.containsKey(key)) {
            throw unknownSetting(name);
        }
        numbers.put(key, Math.toIntExact(parseNumber(name, value, Integer.MAX_VALUE)));
        return policy(numbers, policy.cacheOnDisk(), policy.ledger());
    }

    private LedgerPolicy withLedgerValue(String name, String value) {
        Map<String, Long> numbers = toMap(policy.ledger());
        String key = name.substring(LEDGER.length());
        if (!numbers.containsKey(key)) {
            throw unknownSetting(name);
        }
        numbers.put(key, parseNumber(name, value, Long.MAX_VALUE));
        return ledger(numbers);
    }

    private VotingRules withVotes(String name, String value) {
        Map<String, Integer> numbers = toMap(votes);
        boolean membersDecide = votes.membersDecide();
        if (name.equals(MEMBERS_DECIDE)) {
            membersDecide = parseBoolean(name, value);
        } else if (numbers.containsKey(name.substring(VOTES.length()))) {
            numbers.put(
                    name.substring(VOTES.length()),
                    Math.toIntExact(parseNumber(name, value, Integer.MAX_VALUE)));
        } else {
            throw unknownSetting(name);
        }
        return new VotingRules(
                membersDecide,
                get(numbers, "open_minutes"),
                get(numbers, "quorum_percent"),
                get(numbers, "approval_percent"),
                get(numbers, "quorum_scale"));
    }

    private static Map<String, Integer> toMap(VotingRules v) {
        Map<String, Integer> numbers = new LinkedHashMap<>();
        numbers.put("open_minutes", v.openMinutes());
        numbers.put("quorum_percent", v.quorumPercent());
        numbers.put("quorum_scale", v.quorumScale());
        numbers.put("approval_percent", v.approvalPercent());
        return numbers;
    }

    private AccessPolicy withTier(String name, String value) {
        SortedMap<String, Tier> tiers = new TreeMap<>(access.tiers());
        String[] parts = name.substring(TIERS.length()).split("\\.", -1);
        if (parts.length == 1 && value.equals(NONE)) {
            if (tiers.remove(parts[0]) == null) {
                throw new IllegalArgumentException("there is no tier %s".formatted(parts[0]));
            }
            return access.withTiers(tiers);
        }
        if (parts.length != 2) {
            throw unknownSetting(name);
        }
        Tier before = tiers.getOrDefault(parts[0], Tier.unlimited(parts[0]));
        Map<String, Long> numbers = toMap(before);
        if (!numbers.containsKey(parts[1])) {
            throw unknownSetting(name);
        }
        numbers.put(parts[1], value.equals(NONE) ? 0 : parseNumber(name, value, Long.MAX_VALUE));
        tiers.put(parts[0], tier(parts[0], numbers));
        return access.withTiers(tiers);
    }

    private static boolean parseBoolean(String name, String value) {
        return switch (value) {
            case "on", "true", "yes" -> true;
            case "off", "false", "no" -> false;
            default ->
                    throw new IllegalArgumentException(
                            "%s is on or off, not '%s'".formatted(name, truncate(value)));
        };
    }

    private static long parseNumber(String name, String value, long max) {
        try {
            long number = Long.parseLong(value);
            if (number >= 0 && number <= max) {
                return number;
            }
        } catch (NumberFormatException e) {
            throw new IllegalArgumentException(
                    "%s is a whole number, not '%s'".formatted(name, truncate(value)), e);
        }
        throw new IllegalArgumentException(
                "%s lies between 0 and %s, %s does not".formatted(name, max, value));
    }

    private static String truncate(String text) {
        return text.substring(0, Math.min(text.length(), 40));
    }

    /** The error for a setting that does not exist. */
    public static IllegalArgumentException unknownSetting(String name) {
        return new IllegalArgumentException(
                "there is no setting '%s'; 'sahkar policy' lists them".formatted(truncate(name)));
    }

    private static Map<String, Long> toMap(Tier tier) {
        Map<String, Long> numbers = new LinkedHashMap<>();
        numbers.put("requests_per_minute", (long) tier.requestsPerMinute());
        numbers.put("tokens_per_minute", (long) tier.tokensPerMinute());
        numbers.put("tokens_per_day", tier.tokensPerDay());
        numbers.put("concurrent_sessions", (long) tier.concurrentSessions());
        numbers.put("context_tokens", (long) tier.contextTokens());
        return numbers;
    }

    private static Tier tier(String name, Map<String, Long> numbers) {
        return new Tier(
                name,
                clampedInt(numbers, "requests_per_minute"),
                clampedInt(numbers, "tokens_per_minute"),
                get(numbers, "tokens_per_day"),
                clampedInt(numbers, "concurrent_sessions"),
                clampedInt(numbers, "context_tokens"));
    }

    private static <T> T get(Map<String, T> numbers, String name) {
        return Objects.requireNonNull(numbers.get(name), name);
    }

    /** Clamps to the int range; the consumer's own range check then rejects the value. */
    private static int clampedInt(Map<String, Long> numbers, String name) {
        return (int) Math.min(Integer.MAX_VALUE, get(numbers, name));
    }

    private static Map<String, Integer> toMap(Policy p) {
        Map<String, Integer> numbers = new LinkedHashMap<>();
        numbers.put("max_session_positions", p.maxSessionPositions());
        numbers.put("max_concurrent_generations", p.maxConcurrentGenerations());
        numbers.put("default_answer_tokens", p.defaultMaxTokens());
        numbers.put("ticket_lifetime_millis", p.ticketLifetimeMillis());
        numbers.put("lease_millis", p.leaseMillis());
        numbers.put("report_interval_millis", p.reportIntervalMillis());
        numbers.put("detach_grace_millis", p.detachGraceMillis());
        numbers.put("kv_positions", p.kvPositions());
        numbers.put("min_kv_positions", p.minKvPositions());
        numbers.put("relay_bytes_per_second", p.relayBytesPerSecond());
        numbers.put("max_waiting_generations", p.maxWaitingGenerations());
        numbers.put("max_wait_millis", p.maxWaitMillis());
        numbers.put("resting_session_millis", p.prefixCacheMillis());
        numbers.put("withdrawal_notice_seconds", p.withdrawalNoticeSeconds());
        numbers.put("audit_interval_millis", p.auditIntervalMillis());
        return numbers;
    }

    private static Policy policy(
            Map<String, Integer> numbers, boolean cacheOnDisk, LedgerPolicy ledger) {
        return new Policy(
                get(numbers, "max_session_positions"),
                get(numbers, "max_concurrent_generations"),
                get(numbers, "default_answer_tokens"),
                get(numbers, "ticket_lifetime_millis"),
                get(numbers, "lease_millis"),
                get(numbers, "report_interval_millis"),
                get(numbers, "detach_grace_millis"),
                get(numbers, "kv_positions"),
                get(numbers, "min_kv_positions"),
                get(numbers, "relay_bytes_per_second"),
                get(numbers, "max_waiting_generations"),
                get(numbers, "max_wait_millis"),
                get(numbers, "resting_session_millis"),
                get(numbers, "withdrawal_notice_seconds"),
                get(numbers, "audit_interval_millis"),
                cacheOnDisk,
                ledger);
    }

    private static Map<String, Long> toMap(LedgerPolicy p) {
        Map<String, Long> numbers = new LinkedHashMap<>();
        numbers.put("prompt_price_micros", (long) p.promptPriceMicros());
        numbers.put("cached_prompt_percent", (long) p.cachedPromptPercent());
        numbers.put("answer_price_micros", (long) p.completionPriceMicros());
        numbers.put("usage_interval_millis", (long) p.usageIntervalMillis());
        numbers.put("half_life_millis", p.halfLifeMillis());
        numbers.put("floor_weight", (long) p.minWeight());
        numbers.put("most_weight", (long) p.maxWeight());
        numbers.put("steady_micros", p.halfWeightMicros());
        return numbers;
    }

    private static LedgerPolicy ledger(Map<String, Long> numbers) {
        return new LedgerPolicy(
                clampedInt(numbers, "prompt_price_micros"),
                clampedInt(numbers, "cached_prompt_percent"),
                clampedInt(numbers, "answer_price_micros"),
                clampedInt(numbers, "usage_interval_millis"),
                get(numbers, "half_life_millis"),
                clampedInt(numbers, "floor_weight"),
                clampedInt(numbers, "most_weight"),
                get(numbers, "steady_micros"));
    }
}
