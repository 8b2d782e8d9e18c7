package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command.Setting;
import coop.sahkar.governance.Policy;
import coop.sahkar.governance.record.MerkleLog;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedSet;
import java.util.TreeSet;
import tools.jackson.databind.JsonNode;

/**
 * The unsafe defaults that an upgraded pool loses at {@link FeatureLevel#SAFE_DEFAULTS}. Pure.
 *
 * <p>A value that a vote or an operator chose stays. Rules cannot read sealed entries of the
 * record, so a choice that only those show counts as a default.
 */
public final class SafeDefaults {
    /** The reason in the record's entry. */
    static final String REASON = "safe defaults after an upgrade";

    private static final String NEED_CONSENT = "guests.need_consent";
    private static final String ANSWER_TOKENS = "pool.default_answer_tokens";
    private static final String SIGNUP_OPEN = "signup.open";

    private SafeDefaults() {}

    /** Returns the settings that change when a pool is raised to a level; none in a new pool. */
    public static List<Setting> changes(PoolState state, int level) {
        int current = state.cluster().level();
        if (current == FeatureLevel.NONE
                || current >= FeatureLevel.SAFE_DEFAULTS
                || level < FeatureLevel.SAFE_DEFAULTS) {
            return List.of();
        }
        SortedSet<String> chosen = chosenSettings(state);
        List<Setting> changes = new ArrayList<>();
        // A vote can reopen sign-up by an earlier proposal or entry, which lacks the guests' rules.
        boolean mayHaveGuests =
                state.admitsGuests(0)
                        || chosen.contains(SIGNUP_OPEN)
                        || state.assembly().openProposals().stream()
                                .flatMap(proposal -> proposal.changes().stream())
                                .anyMatch(change -> change.name().equals(SIGNUP_OPEN));
        if (mayHaveGuests && !state.accounts().access().guests().needConsent()) {
            changes.add(new Setting(NEED_CONSENT, "on"));
        }
        if (state.policy().defaultMaxTokens() == Policy.INITIAL.defaultMaxTokens()) {
            changes.add(new Setting(ANSWER_TOKENS, "0"));
        }
        changes.removeIf(change -> chosen.contains(change.name()));
        return changes;
    }

    private static SortedSet<String> chosenSettings(PoolState state) {
        SortedSet<String> names = new TreeSet<>(state.governance().adoptedSettings().keySet());
        MerkleLog record = state.governance().record();
        for (int i = record.sealedSize(); i < record.size(); i++) {
            if (record.entry(i).contains("\"action\":\"policy\"")) {
                JsonNode changes = RecordEntry.read(state, i).path("changes");
                names.addAll(changes.propertyNames());
                // Opening sign-up sets all rules for guests, except those that the operator names.
                if (changes.path(SIGNUP_OPEN).asString("").equals("on")
                        && (changes.has("guests.idle_days")
                                || changes.has("guests.tokens_per_day"))) {
                    names.add(NEED_CONSENT);
                }
            }
        }
        return names;
    }
}
