package coop.sahkar.verifier;

import static coop.sahkar.verifier.LogEntry.require;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.verifier.Findings.Count;
import java.time.Duration;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;

/** Replays which models are published, and follows the adopted changes that take time. */
final class ModelReplay {
    /**
     * The leader removes a withdrawn model within minutes. Only days with entries count, since a
     * pool that is switched off removes nothing.
     */
    private static final int MAX_OVERDUE_DAYS = 3;

    private static final long DAY_MILLIS = Duration.ofDays(1).toMillis();
    private static final Pattern MODEL_ID = Pattern.compile("[^/]+@[0-9a-f]{64}");

    private record Approval(String model, long atMillis) {}

    /** The days with entries after the withdrawal took effect are {@code overdueDays}. */
    private record Withdrawal(
            String proposal, int entry, long effectiveAtMillis, SortedSet<Long> overdueDays) {}

    private SortedSet<String> published = new TreeSet<>();

    /**
     * Names that two models had at once. Before feature level 18, publishing the replaced one again
     * cancelled its withdrawal without an entry.
     */
    private SortedSet<String> sharedNames = new TreeSet<>();

    /** Adopted models that are not published yet, by proposal id. */
    private SortedMap<String, Approval> approvals = new TreeMap<>();

    /** Adopted withdrawals of models that are not removed yet, by model id. */
    private SortedMap<String, Withdrawal> withdrawals = new TreeMap<>();

    void add(String model) {
        if (published.stream()
                .anyMatch(other -> !other.equals(model) && name(other).equals(name(model)))) {
            sharedNames.add(name(model));
        }
        published.add(model);
    }

    private static String name(String model) {
        return model.substring(0, Math.max(0, model.lastIndexOf('@')));
    }

    boolean isPublished(String model) {
        return published.contains(model);
    }

    void approve(String proposalId, String model, long atMillis) {
        revokeApproval(model);
        approvals.put(proposalId, new Approval(model, atMillis));
    }

    /** Returns whether the model had an approval. */
    boolean revokeApproval(String model) {
        return approvals.values().removeIf(approval -> approval.model().equals(model));
    }

    /** Uses up the approval that a publication names. */
    void checkPublication(LogEntry action, Findings findings) {
        String proposalId = action.text("proposal");
        Approval approval = approvals.remove(proposalId);
        String approved = approval == null ? "" : approval.model();
        boolean exact = action.target().equals(approved);
        require(
                approval != null && (exact || !MODEL_ID.matcher(approved).matches()),
                "proposal %s did not adopt this model".formatted(proposalId));
        findings.increment(exact ? Count.ADOPTED_ACTIONS : Count.MODEL_REFERENCES);
    }

    /** Applies any action; a later one on the same model supersedes an adopted withdrawal. */
    void apply(LogEntry action) {
        String model = action.target();
        switch (action.event()) {
            case "publish", "add_draft_model" -> {
                add(model);
                withdrawals.remove(model);
            }
            case "remove_model" -> {
                published.remove(model);
                withdrawals.remove(model);
            }
            case "withdraw", "cancel_withdrawal" -> {
                withdrawals.remove(model);
                if (action.has("proposal") && action.has("effective_at")) {
                    withdrawals.put(
                            model,
                            new Withdrawal(
                                    action.text("proposal"),
                                    action.index(),
                                    action.number("effective_at"),
                                    new TreeSet<>()));
                }
            }
            default -> {}
        }
    }

    /** Notes that the pool was running at this time. */
    void onEntry(long atMillis) {
        for (Withdrawal withdrawal : withdrawals.values()) {
            if (atMillis - withdrawal.effectiveAtMillis() > DAY_MILLIS
                    && withdrawal.overdueDays().size() < MAX_OVERDUE_DAYS) {
                withdrawal.overdueDays().add(atMillis / DAY_MILLIS);
            }
        }
    }

    /** Reports the unfinished changes as pending or as ignored, and returns their number. */
    int conclude(Findings findings) {
        approvals.forEach((id, approval) ->
                findings.addPending(
                        id,
                        "%s was adopted on %s; %s"
                                .formatted(
                                        approval.model(),
                                        HumanFormat.timestamp(approval.atMillis()),
                                        MODEL_ID.matcher(approval.model()).matches()
                                                ? "an operator has yet to publish its file"
                                                : "the leading coordinator has yet to read it, and operators see any error on /operate")));
        withdrawals.forEach((model, withdrawal) -> {
            String date = HumanFormat.timestamp(withdrawal.effectiveAtMillis());
            if (withdrawal.overdueDays().size() < MAX_OVERDUE_DAYS
                    || sharedNames.contains(name(model))) {
                findings.addPending(
                        withdrawal.proposal(),
                        "%s is removed after its notice period, which ends on %s"
                                .formatted(model, date));
            } else {
                findings.report(
                        withdrawal.entry(),
                        "proposal %s was adopted but not carried out: %s was due for removal on %s"
                                .formatted(withdrawal.proposal(), model, date));
            }
        });
        return approvals.size() + withdrawals.size();
    }
}
