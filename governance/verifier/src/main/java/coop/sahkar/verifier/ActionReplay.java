package coop.sahkar.verifier;

import static coop.sahkar.verifier.LogEntry.require;

import coop.sahkar.governance.vote.KeyApproval;
import coop.sahkar.verifier.Findings.Count;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;

/**
 * Checks that actions have the approval that they claim or need, and that adopted proposals are
 * carried out.
 *
 * <p>One command writes a result and its effects, so the effects follow the result directly. When a
 * proposal is adopted, the replayed state determines which entries it requires. The first entry of
 * a later command settles it: any that are still missing are reported.
 */
final class ActionReplay {
    private static final Set<String> RESERVED_FOR_MEMBERS =
            Set.of(
                    "member_joined",
                    "member_left",
                    "policy",
                    "publish",
                    "withdraw",
                    "cancel_withdrawal");

    private static final Map<String, String> MEMBERS_INVITE = Map.of("members_invite", "on");

    /** Entry types that are never the effect of a proposal. */
    private static final Set<String> LATER_COMMANDS =
            Set.of("proposal", "ballot", "result", "posting");

    /**
     * An adopted proposal that is not settled.
     *
     * @param original the entry that it overturns, if any
     * @param missing what has not happened yet, by the event and target of the required entry
     */
    private record Adoption(
            LogEntry proposal,
            LogEntry result,
            @Nullable LogEntry original,
            SortedMap<String, String> missing) {
        String id() {
            return proposal.text("id");
        }

        void expect(String event, String target, String problem) {
            missing.put(event + " " + target, problem.formatted(target));
        }
    }

    private PolicyReplay policy = new PolicyReplay();
    private ModelReplay models = new ModelReplay();
    private SortedSet<String> operators = new TreeSet<>();

    /** The tier of each account whose tier was changed. */
    private SortedMap<String, String> tiers = new TreeMap<>();

    /**
     * Accounts whose operator key may come from another operator, whose recall then affects them.
     */
    private SortedSet<String> delegates = new TreeSet<>();

    private @Nullable Adoption adoption;

    /** The settled proposals that had all of their immediate effects. */
    private int carriedOut;

    PolicyReplay policy() {
        return policy;
    }

    void start(LogEntry start) {
        policy.start(start);
        start.texts("models").forEach(models::add);
        operators.addAll(start.texts("operators"));
        delegates.addAll(operators);
    }

    /** Call this for every entry, before any other method. */
    void onEntry(LogEntry entry, Findings findings) {
        long atMillis = entry.number("at");
        if (adoption != null
                && (LATER_COMMANDS.contains(entry.type())
                        || (atMillis != adoption.result().number("at")
                                && !adoption.id().equals(entry.text("proposal"))))) {
            carriedOut += settle(adoption, findings) ? 1 : 0;
            adoption = null;
        }
        models.onEntry(atMillis);
    }

    /** Reports on the proposals that are unsettled or unfinished at the end of the record. */
    void conclude(Findings findings) {
        int last = adoption != null && settle(adoption, findings) ? 1 : 0;
        findings.add(
                Count.CARRIED_OUT_PROPOSALS,
                Math.max(0, carriedOut + last - models.conclude(findings)));
    }

    private static boolean settle(Adoption adopted, Findings findings) {
        if (!adopted.missing().isEmpty()) {
            findings.report(
                    adopted.result().index(),
                    "proposal %s was adopted but not carried out: %s"
                            .formatted(
                                    adopted.id(), String.join("; ", adopted.missing().values())));
        }
        return adopted.missing().isEmpty();
    }

    /**
     * Derives the entries that an adopted proposal requires.
     *
     * @param earlier returns an earlier entry by its index
     */
    void onAdopted(
            LogEntry proposal,
            LogEntry result,
            MemberReplay members,
            IntFunction<LogEntry> earlier) {
        if (proposal.flag("secret") && result.index() == proposal.index() + 1) {
            return; // It was decided before the record started.
        }
        String kind = proposal.text("kind");
        String subject = proposal.text("subject");
        LogEntry original = kind.equals("overturn") ? earlier.apply(overturned(proposal)) : null;
        Adoption adopted = new Adoption(proposal, result, original, new TreeMap<>());
        adoption = adopted;
        switch (kind) {
            case "policy" -> expectSettings(adopted, proposal.values("changes"));
            case "publish" -> expectPublication(adopted, subject);
            case "replace" -> models.approve(adopted.id(), subject, result.number("at"));
            case "withdraw" -> expectWithdrawal(adopted, subject);
            case "admit" ->
                    admitted(subject).stream()
                            .filter(name -> !members.get(name).voting())
                            .forEach(name ->
                                    adopted.expect("member_joined", name, "%s got no vote"));
            case "expel" -> {
                adopted.expect("member_left", subject, "%s kept their vote");
                expectRecall(adopted, subject, members);
            }
            case "appoint" -> adopted.expect("appoint", subject, "%s was not made an operator");
            case "recall" -> expectRecall(adopted, subject, members);
            case "approve_key" ->
                    adopted.expect(
                            "replacement_approved",
                            KeyApproval.member(subject),
                            "the new key of %s was not approved");
            case "overturn" -> expectUndo(adopted, Objects.requireNonNull(original), members);
            default -> {}
        }
    }

    private static List<String> admitted(String subject) {
        return List.of(subject.split(",", -1));
    }

    private static int overturned(LogEntry proposal) {
        int index = Integer.parseInt(proposal.text("subject"));
        require(index >= 0 && index < proposal.index(), "its proposal overturns no earlier entry");
        return index;
    }

    private void expectSettings(Adoption adopted, Map<String, String> values) {
        policy.mustChange(values)
                .forEach(name -> adopted.expect("policy", name, "%s was not changed"));
    }

    private void expectPublication(Adoption adopted, String model) {
        if (models.isPublished(model)) {
            adopted.expect("cancel_withdrawal", model, "the withdrawal of %s was not cancelled");
        } else {
            models.approve(adopted.id(), model, adopted.result().number("at"));
        }
    }

    private void expectWithdrawal(Adoption adopted, String model) {
        if (!models.revokeApproval(model)) {
            adopted.expect("withdraw", model, "%s was not withdrawn");
        }
    }

    private void expectRecall(Adoption adopted, String name, MemberReplay members) {
        if (operators.contains(name)) {
            adopted.expect("recall", name, "%s kept the operator role");
        }
        if (operators.contains(name) || adopted.original() == null) {
            members.replacementsIssuedBy(name)
                    .forEach(member -> expectCancellation(adopted, member));
        }
    }

    /** Members may invite once a vote has removed the last operator. Call it after the action. */
    void expectMembersToInvite(LogEntry action) {
        if (adoption != null
                && action.event().equals("recall")
                && action.has("proposal")
                && operators.isEmpty()) {
            expectSettings(adoption, MEMBERS_INVITE);
        }
    }

    /** Returns the index of the adopted proposal that an entry names. */
    int adoptedProposalEntry(LogEntry effect) {
        require(effect.has("proposal"), "only a vote may do this");
        return Objects.requireNonNull(adoption).proposal().index();
    }

    /** A key's holder may have revoked it without an entry, so no revocation is required. */
    private void expectUndo(Adoption adopted, LogEntry original, MemberReplay members) {
        String subject = original.target();
        String event = original.event();
        adopted.expect(
                "overturn", Integer.toString(original.index()), "entry %s was not overturned");
        switch (event) {
            case "policy" -> expectSettings(adopted, original.values("before"));
            case "publish", "cancel_withdrawal" -> expectWithdrawal(adopted, subject);
            case "withdraw" -> expectPublication(adopted, subject);
            case "draft_model", "context_length", "pinned" ->
                    adopted.expect(event, subject, "the setting of %s was not restored");
            case "change_tier" -> {
                if (!original.text("before").equals(tiers.get(subject))) {
                    adopted.expect(event, subject, "the tier of %s was not restored");
                }
            }
            case "exclude_worker" ->
                    adopted.expect("readmit_worker", subject, "%s was not readmitted");
            case "readmit_worker" ->
                    adopted.expect("exclude_worker", subject, "%s was not excluded");
            case "appoint" -> expectRecall(adopted, subject, members);
            case "replacement_requested", "approval_required" ->
                    expectCancellation(adopted, subject);
            default -> {}
        }
    }

    private static void expectCancellation(Adoption adopted, String member) {
        adopted.expect(
                "replacement_cancelled", member, "the key replacement of %s was not cancelled");
    }

    /**
     * Checks an action, or another entry that a vote can cause, and then applies it in any case.
     */
    void apply(LogEntry action, Findings findings) {
        try {
            check(action, findings);
        } finally {
            models.apply(action);
            switch (action.event()) {
                case "policy" -> policy.change(action);
                case "issue_key" -> delegates.add(action.target());
                case "appoint" -> operators.add(action.target());
                case "recall" -> operators.remove(action.target());
                case "change_tier" -> tiers.put(action.target(), action.text("value"));
                default -> {}
            }
        }
    }

    private void check(LogEntry action, Findings findings) {
        String id = action.text("proposal");
        if (id.isEmpty()) {
            require(
                    !RESERVED_FOR_MEMBERS.contains(action.event()) || !policy.membersDecide(),
                    "only a vote may do this while the members decide");
            if (adoption != null && action.event().equals("replacement_cancelled")) {
                fulfil(adoption, action);
            }
        } else if (action.event().equals("publish")) {
            models.checkPublication(action, findings);
        } else if (adoption != null && adoption.id().equals(id) && isEffect(action, adoption)) {
            fulfil(adoption, action);
            findings.increment(Count.ADOPTED_ACTIONS);
        } else {
            throw new IllegalArgumentException("it does not match an adopted proposal " + id);
        }
    }

    private static void fulfil(Adoption adopted, LogEntry action) {
        Set<String> targets =
                action.event().equals("policy")
                        ? action.values("changes").keySet()
                        : Set.of(action.target());
        targets.forEach(target -> adopted.missing().remove(action.event() + " " + target));
    }

    private boolean isEffect(LogEntry action, Adoption adopted) {
        LogEntry proposal = adopted.proposal();
        String subject = proposal.text("subject");
        return switch (proposal.text("kind")) {
            case "policy" -> policy.appliesOnly(action, proposal.values("changes"));
            case "publish" -> matches(action, "cancel_withdrawal", subject);
            case "withdraw" -> withdraws(action, subject);
            case "admit" ->
                    admitted(subject).stream()
                            .anyMatch(name -> matches(action, "member_joined", name));
            case "expel" -> matches(action, "member_left", subject) || recalls(action, subject);
            case "appoint" -> matches(action, "appoint", subject);
            case "recall" -> recalls(action, subject);
            case "approve_key" ->
                    action.event().equals("replacement_approved")
                            && subject.equals(
                                    KeyApproval.subject(action.target(), action.text("device")));
            case "overturn" -> undoes(action, Objects.requireNonNull(adopted.original()));
            default -> false;
        };
    }

    private boolean undoes(LogEntry action, LogEntry original) {
        String subject = original.target();
        if (matches(action, "overturn", Integer.toString(original.index()))) {
            return true;
        }
        return switch (original.event()) {
            case "policy" -> policy.appliesOnly(action, original.values("before"));
            case "publish", "cancel_withdrawal" -> withdraws(action, subject);
            case "withdraw" -> matches(action, "cancel_withdrawal", subject);
            case "draft_model", "context_length", "pinned", "change_tier" ->
                    matches(action, original.event(), subject)
                            && action.text("value").equals(original.text("before"));
            case "exclude_worker" -> matches(action, "readmit_worker", subject);
            case "readmit_worker" -> matches(action, "exclude_worker", subject);
            case "issue_key" ->
                    recalls(action, subject)
                            || (matches(action, "revoke_key", subject)
                                    && action.text("key").equals(original.text("key")));
            case "revoke_key" -> matches(action, "appoint", subject);
            case "appoint" -> recalls(action, subject);
            case "replacement_requested", "approval_required" ->
                    matches(action, "replacement_cancelled", subject);
            default -> false;
        };
    }

    /** A longer notice than the policy's could put the withdrawal off indefinitely. */
    private boolean withdraws(LogEntry action, String model) {
        return matches(action, "withdraw", model)
                && action.number("effective_at") - action.number("at")
                        == 1_000 * Long.parseLong(policy.get("pool.withdrawal_notice_seconds"));
    }

    private boolean recalls(LogEntry action, String subject) {
        return matches(action, "recall", subject)
                || (action.event().equals("recall") && delegates.contains(action.target()))
                || (operators.isEmpty() && policy.appliesOnly(action, MEMBERS_INVITE));
    }

    private static boolean matches(LogEntry action, String event, String target) {
        return action.event().equals(event) && action.target().equals(target);
    }
}
