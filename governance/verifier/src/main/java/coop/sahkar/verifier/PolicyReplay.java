package coop.sahkar.verifier;

import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Policy;
import coop.sahkar.governance.PolicySettings;
import coop.sahkar.governance.vote.VotingRules;
import java.util.Map;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.IntFunction;

/** Replays the policy, and compares it with proposals and with the live policy. */
final class PolicyReplay {
    private static final String TIERS = "tiers.";
    private static final String ALIASES = "aliases.";

    /**
     * The start entry omits the settings that later releases added, and so does the state that an
     * earlier verifier saved. They have their initial values.
     */
    private static final Map<String, String> INITIAL = initialSettings();

    private static final int SAFE_DEFAULTS_LEVEL = 25;

    /** The values that a pool may get without a vote when it reaches that feature level. */
    private static final Map<String, String> SAFE_DEFAULTS =
            Map.of("guests.need_consent", "on", "pool.default_answer_tokens", "0");

    /** A removed setting is empty. */
    private SortedMap<String, String> settings = new TreeMap<>();

    private int lastChangeEntry;

    private static Map<String, String> initialSettings() {
        Map<String, String> initial =
                new PolicySettings(Policy.INITIAL, AccessPolicy.DEFAULT, VotingRules.DEFAULT).all();
        initial.keySet().removeIf(name -> name.startsWith(TIERS));
        return initial;
    }

    /** Whether an action sets nothing but safe defaults, directly after the upgrade's entry. */
    static boolean setsSafeDefaults(LogEntry action, IntFunction<LogEntry> earlier) {
        if (!action.event().equals("policy")
                || action.has("by")
                || action.has("proposal")
                || !SAFE_DEFAULTS.entrySet().containsAll(action.values("changes").entrySet())) {
            return false;
        }
        LogEntry previous = earlier.apply(action.index() - 1);
        return previous.event().equals("raise_level")
                && Integer.parseInt(previous.target()) >= SAFE_DEFAULTS_LEVEL;
    }

    void start(LogEntry start) {
        settings.putAll(start.values("settings"));
    }

    void change(LogEntry action) {
        settings.putAll(action.values("changes"));
        lastChangeEntry = action.index();
    }

    String get(String name) {
        return settings.getOrDefault(name, INITIAL.getOrDefault(name, ""));
    }

    boolean membersDecide() {
        return get("votes.members_decide").equals("on");
    }

    int lastChangeEntry() {
        return lastChangeEntry;
    }

    /** Reports each differing setting, except those that only a newer release knows. */
    void compare(Map<String, String> live, Findings findings) {
        SortedSet<String> names = new TreeSet<>(settings.keySet());
        names.addAll(INITIAL.keySet());
        for (String name : live.keySet()) {
            boolean newTier = name.startsWith(TIERS) && limitsOf(tierOf(name)).isEmpty();
            if (newTier || name.startsWith(ALIASES)) {
                names.add(name);
            }
        }
        // An older coordinator lacks the settings of later releases.
        names.removeIf(name ->
                !live.containsKey(name) && !name.startsWith(TIERS) && !name.startsWith(ALIASES));
        for (String name : names) {
            String value = live.getOrDefault(name, "");
            if (value.equals(get(name))) {
                findings.increment(Findings.Count.POLICY_SETTINGS);
            } else {
                findings.report(
                        null,
                        "%s is '%s' in the record, but '%s' in the live policy"
                                .formatted(name, get(name), value));
            }
        }
    }

    /** Returns the settings that must change if these values are adopted. */
    SortedSet<String> mustChange(Map<String, String> proposed) {
        SortedSet<String> names = new TreeSet<>();
        proposed.forEach((name, value) -> {
            if (!name.startsWith(TIERS)) {
                if (!isSameValue(name, value, get(name))) {
                    names.add(name);
                }
            } else if (name.equals(tierOf(name))) {
                // The record does not order a tier's removal and changes of its limits.
                if (proposed.keySet().stream().noneMatch(key -> key.startsWith(name + "."))) {
                    names.addAll(limitsOf(name));
                }
            } else if (!proposed.containsKey(tierOf(name))
                    && !isSameValue(name, value, get(name))) {
                names.add(name);
            }
        });
        return names;
    }

    /** Whether an action changes nothing but the proposed settings. */
    boolean appliesOnly(LogEntry action, Map<String, String> proposed) {
        return action.event().equals("policy")
                && action.values("changes").entrySet().stream()
                        .allMatch(
                                change -> isProposed(change.getKey(), change.getValue(), proposed));
    }

    private boolean isProposed(String name, String value, Map<String, String> proposed) {
        String wanted = proposed.get(name);
        if (wanted != null && isSameValue(name, wanted, value)) {
            return true;
        }
        if (!name.startsWith(TIERS)) {
            return false;
        }
        // Removing a tier clears all of its limits, and a new tier's other limits are 0.
        String tier = tierOf(name);
        boolean created =
                wanted == null
                        && get(name).isEmpty()
                        && proposed.keySet().stream().anyMatch(key -> key.startsWith(tier + "."));
        return (created || proposed.containsKey(tier)) && (value.isEmpty() || value.equals("0"));
    }

    /** Returns {@code tiers.NAME} for itself and for each of its limits. */
    private static String tierOf(String name) {
        int end = name.indexOf('.', TIERS.length());
        return end < 0 ? name : name.substring(0, end);
    }

    private SortedSet<String> limitsOf(String tier) {
        SortedSet<String> limits = new TreeSet<>(settings.keySet());
        limits.removeIf(name -> !name.startsWith(tier + ".") || get(name).isEmpty());
        return limits;
    }

    /** A proposal holds a value as it was typed, and an action holds it as it is stored. */
    private static boolean isSameValue(String name, String typed, String stored) {
        String normalized = PolicySettings.normalize(name, typed);
        boolean removed = stored.isEmpty() && normalized.equals("none");
        if (removed || typed.equals(stored) || normalized.equals(stored)) {
            return true;
        }
        try {
            long number = typed.equals("none") ? 0 : Long.parseLong(typed);
            long actual = Long.parseLong(stored);
            return actual == number || actual == Math.min(number, Integer.MAX_VALUE);
        } catch (NumberFormatException _) {
            return false;
        }
    }
}
