package coop.sahkar.coordinator.state;

import coop.sahkar.coordinator.state.Command.ChangePolicy;
import coop.sahkar.coordinator.state.Command.Setting;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.governance.PolicySettings;
import java.util.List;
import java.util.Map;

/** What becomes of the policy when single settings of it change. Pure. */
final class PolicyRules {
    /** Settings of one command. */
    static final int MAX_SETTINGS = 256;

    private static final int MAX_SHOWN = 64;

    /** Two could block each other for ever. */
    private static final int LEAST_MEMBERS = 3;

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
        Map<String, String> now = state.settings().all();
        for (Setting expected : change.expected()) {
            String is = now.getOrDefault(expected.name(), "");
            if (!is.equals(expected.value())) {
                return RuleResult.refuse(
                        state,
                        Reason.STALE,
                        "%s is '%s' and not '%s'"
                                .formatted(shown(expected.name()), is, shown(expected.value())));
            }
        }
        return unlessMembersDecide(state, with(state, change.settings()));
    }

    /** The state with other settings, all or none. */
    static RuleResult with(PoolState state, List<Setting> settings) {
        PolicySettings after = state.settings();
        try {
            for (Setting setting : settings) {
                after = after.with(setting.name(), setting.value());
            }
        } catch (IllegalArgumentException wrong) {
            return RuleResult.refuse(state, Reason.INVALID, String.valueOf(wrong.getMessage()));
        }
        boolean handsOver =
                after.votes().membersDecide() && !state.assembly().rules().membersDecide();
        if (handsOver && VoteRules.members(state, Long.MAX_VALUE).size() < LEAST_MEMBERS) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "members can decide once there are %s with a key of their own; 'sahkar keys create --account NAME' makes one"
                            .formatted(LEAST_MEMBERS));
        }
        RuleResult access = AccountRules.setAccess(state, after.access());
        return access.refusal() != null
                ? access
                : RuleResult.to(
                        StateChange.assembly(
                                StateChange.policy(access.state(), after.policy()),
                                state.assembly().with(after.votes())));
    }

    /** Where members decide, operators do not. */
    static RuleResult unlessMembersDecide(PoolState state, RuleResult step) {
        return state.assembly().rules().membersDecide()
                ? RuleResult.refuse(state, Reason.INVALID, MEMBERS_DECIDE)
                : step;
    }

    private static String shown(String text) {
        return text.substring(0, Math.min(text.length(), MAX_SHOWN));
    }
}
