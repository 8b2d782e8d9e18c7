package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Command.ChangePolicy;
import coop.sahkar.coordinator.state.command.Command.Setting;
import coop.sahkar.governance.PolicySettings;
import java.util.List;
import java.util.Map;

/** State transitions that change individual policy settings. Pure. */
final class PolicyRules {
    /** The maximum number of settings per command. */
    static final int MAX_SETTINGS = 256;

    private static final int MAX_QUOTED_CHARS = 64;

    /** Two members could deadlock forever. */
    static final int MIN_MEMBERS = 3;

    private static final String MEMBERS_DECIDE =
            "the members of this pool decide about its policy; propose it to them with 'sahkar vote propose'";

    private PolicyRules() {}

    static RuleResult change(PoolState state, ChangePolicy change) {
        if (change.settings().size() > MAX_SETTINGS || change.expected().size() > MAX_SETTINGS) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "at most %s settings are changed at once".formatted(MAX_SETTINGS));
        }
        Map<String, String> current = state.settings().all();
        for (Setting expected : change.expected()) {
            String actual =
                    exists(state, expected) ? current.getOrDefault(expected.name(), "") : "";
            if (!actual.equals(expected.value())) {
                return RuleResult.refuse(
                        state,
                        Reason.STALE,
                        "%s is '%s' and not '%s'"
                                .formatted(
                                        truncate(expected.name()),
                                        actual,
                                        truncate(expected.value())));
            }
        }
        return unlessMembersDecide(state, apply(state, change.settings()));
    }

    /** Applies the settings atomically. */
    static RuleResult apply(PoolState state, List<Setting> settings) {
        PolicySettings after = state.settings();
        int level = Math.max(state.cluster().level(), FeatureLevel.requiredFor(state.policy()));
        try {
            for (Setting setting : settings) {
                if (!exists(state, setting)) {
                    throw PolicySettings.unknownSetting(setting.name());
                }
                after = after.with(setting.name(), setting.value());
                // Older releases refuse this value even if a later setting replaces it.
                if (after.policy().defaultMaxTokens() == 0 && level < FeatureLevel.SAFE_DEFAULTS) {
                    throw new IllegalArgumentException(
                            "pool.default_answer_tokens may be 0 only once every coordinator has been upgraded");
                }
            }
        } catch (IllegalArgumentException e) {
            return RuleResult.refuse(state, Reason.INVALID, String.valueOf(e.getMessage()));
        }
        if (FeatureLevel.requiredFor(after.policy()) > level) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "pool.resting_session_millis may exceed ten minutes only once every coordinator has been upgraded");
        }
        boolean enablesVoting =
                after.votes().membersDecide() && !state.assembly().rules().membersDecide();
        if (enablesVoting && VoteRules.members(state).size() < MIN_MEMBERS) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "members can decide once there are %s with a key of their own; 'sahkar keys create --account NAME' makes one"
                            .formatted(MIN_MEMBERS));
        }
        RuleResult access = AccountRules.setAccess(state, after.access());
        return access.refusal() != null
                ? access
                : RuleResult.accept(
                        StateChange.withAssembly(
                                StateChange.withPolicy(access.state(), after.policy()),
                                state.assembly().with(after.votes())));
    }

    /** An entry that an older release refused for an unknown setting is refused on replay too. */
    private static boolean exists(PoolState state, Setting setting) {
        int required = FeatureLevel.requiredForSetting(setting.name());
        return required < FeatureLevel.SIGNUP || state.cluster().level() >= required;
    }

    /** Refuses an operator's change if the policy is decided by member votes. */
    static RuleResult unlessMembersDecide(PoolState state, RuleResult result) {
        return state.assembly().rules().membersDecide()
                ? RuleResult.refuse(state, Reason.INVALID, MEMBERS_DECIDE)
                : result;
    }

    private static String truncate(String text) {
        return text.substring(0, Math.min(text.length(), MAX_QUOTED_CHARS));
    }
}
