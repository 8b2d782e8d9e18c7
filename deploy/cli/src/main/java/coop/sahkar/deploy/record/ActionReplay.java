package coop.sahkar.deploy.record;

import static coop.sahkar.deploy.record.LogEntry.require;

import coop.sahkar.deploy.record.Findings.Count;
import coop.sahkar.governance.PolicySettings;
import coop.sahkar.governance.record.MerkleLog;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Replays the policy, and checks that actions have the approval that they claim or need. */
final class ActionReplay {
    private static final Set<String> RESERVED_FOR_MEMBERS =
            Set.of(
                    "member_joined",
                    "member_left",
                    "policy",
                    "publish",
                    "withdraw",
                    "cancel_withdrawal");
    private static final Pattern MODEL_ID = Pattern.compile("[^/]+@[0-9a-f]{64}");

    private final MerkleLog record;
    private final Findings findings;
    private final Map<String, String> settings = new TreeMap<>();

    /** Adopted models that are not published yet, by proposal id. */
    private final Map<String, String> approvedModels = new TreeMap<>();

    /**
     * Accounts whose operator key may come from another operator, whose recall then affects them.
     */
    private final Set<String> delegates = new TreeSet<>();

    /** The latest adopted proposal. Its effects follow its result without a gap. */
    private @Nullable LogEntry adopted;

    private int nextEffect;

    ActionReplay(MerkleLog record, Findings findings) {
        this.record = record;
        this.findings = findings;
    }

    Map<String, String> settings() {
        return settings;
    }

    void start(LogEntry start) {
        settings.putAll(start.values("settings"));
        delegates.addAll(start.texts("operators"));
    }

    void onAdopted(LogEntry proposal, int resultIndex) {
        adopted = proposal;
        nextEffect = resultIndex + 1;
        String kind = proposal.text("kind");
        if (kind.equals("publish") || kind.equals("replace")) {
            approvedModels.put(proposal.text("id"), proposal.text("subject"));
        } else if (kind.equals("withdraw")) {
            approvedModels.values().removeIf(proposal.text("subject")::equals);
        } else if (kind.equals("overturn") && overturned(proposal).event().equals("withdraw")) {
            approvedModels.put(proposal.text("id"), overturned(proposal).target());
        }
    }

    void apply(LogEntry action) {
        String id = action.text("proposal");
        if (id.isEmpty()) {
            require(
                    !RESERVED_FOR_MEMBERS.contains(action.event())
                            || !"on".equals(settings.get("votes.members_decide")),
                    "only a vote may do this while the members decide");
        } else if (action.event().equals("publish")) {
            checkPublication(action, id);
        } else {
            require(
                    adopted != null
                            && adopted.text("id").equals(id)
                            && action.index() == nextEffect++
                            && isEffect(action, adopted),
                    "it does not match an adopted proposal " + id);
            approvedModels.remove(id, action.target());
            findings.increment(Count.ADOPTED_ACTIONS);
        }
        if (action.event().equals("policy")) {
            settings.putAll(action.values("changes"));
        } else if (action.event().equals("issue_key")) {
            delegates.add(action.target());
        }
    }

    private void checkPublication(LogEntry action, String proposalId) {
        String approved = approvedModels.remove(proposalId);
        boolean exact = action.target().equals(approved);
        require(
                exact || (approved != null && !MODEL_ID.matcher(approved).matches()),
                "proposal %s did not adopt this model".formatted(proposalId));
        findings.increment(exact ? Count.ADOPTED_ACTIONS : Count.MODEL_REFERENCES);
    }

    private boolean isEffect(LogEntry action, LogEntry proposal) {
        String subject = proposal.text("subject");
        return switch (proposal.text("kind")) {
            case "policy" -> appliesSettings(action, proposal.values("changes"));
            case "publish" -> matches(action, "cancel_withdrawal", subject);
            case "withdraw" -> matches(action, "withdraw", subject);
            case "admit" ->
                    Stream.of(subject.split(",", -1))
                            .anyMatch(name -> matches(action, "member_joined", name));
            case "expel" -> matches(action, "member_left", subject) || recalls(action, subject);
            case "appoint" -> matches(action, "appoint", subject);
            case "recall" -> recalls(action, subject);
            case "overturn" -> undoes(action, overturned(proposal));
            default -> false;
        };
    }

    private boolean undoes(LogEntry action, LogEntry original) {
        String subject = original.target();
        if (matches(action, "overturn", Integer.toString(original.index()))) {
            return true;
        }
        return switch (original.event()) {
            case "policy" -> appliesSettings(action, original.values("before"));
            case "publish", "cancel_withdrawal" -> matches(action, "withdraw", subject);
            case "withdraw" -> matches(action, "cancel_withdrawal", subject);
            case "draft_model", "context_length", "pinned", "change_tier" ->
                    matches(action, original.event(), subject)
                            && action.text("value").equals(original.text("before"));
            case "exclude_worker" -> matches(action, "readmit_worker", subject);
            case "readmit_worker" -> matches(action, "exclude_worker", subject);
            case "issue_key" ->
                    matches(action, "recall", subject)
                            || (matches(action, "revoke_key", subject)
                                    && action.text("key").equals(original.text("key")));
            case "revoke_key" -> matches(action, "appoint", subject);
            case "appoint" -> recalls(action, subject);
            case "replacement_requested" -> matches(action, "replacement_cancelled", subject);
            default -> false;
        };
    }

    private LogEntry overturned(LogEntry proposal) {
        int index = Integer.parseInt(proposal.text("subject"));
        require(index >= 0 && index < proposal.index(), "its proposal overturns no earlier entry");
        return LogEntry.parse(index, record.entry(index));
    }

    private boolean recalls(LogEntry action, String subject) {
        return matches(action, "recall", subject)
                || (action.event().equals("recall") && delegates.contains(action.target()));
    }

    private static boolean matches(LogEntry action, String event, String target) {
        return action.event().equals(event) && action.target().equals(target);
    }

    private boolean appliesSettings(LogEntry action, Map<String, String> proposed) {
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
        if (!name.startsWith("tiers.")) {
            return false;
        }
        // Removing a tier clears all of its limits, and a new tier's other limits are 0.
        String tier = name.substring(0, name.lastIndexOf('.'));
        boolean created =
                wanted == null
                        && settings.getOrDefault(name, "").isEmpty()
                        && proposed.keySet().stream().anyMatch(key -> key.startsWith(tier + "."));
        return (created || proposed.containsKey(tier)) && (value.isEmpty() || value.equals("0"));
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
