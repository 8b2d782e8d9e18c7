package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.Moderation;
import coop.sahkar.governance.Moderation.Report;
import coop.sahkar.governance.ledger.Ledger;
import java.util.List;
import java.util.Optional;

/** Suspends a guest whose responses fail their replays; a pure part of {@link Transition}. */
public final class ReplayRules {
    /** The different callers for whom a guest alone must have served a response that failed. */
    private static final int CALLERS_TO_CONVICT = 3;

    static final String REASON =
            "replays on members' machines showed that its machines sent several callers responses that the model did not generate";

    private ReplayRules() {}

    /** Returns the account that a finding convicts, in a state that already has the finding. */
    static Optional<Account> convicted(PoolState state, Report finding) {
        if (finding.category() != Report.Category.FAILED_ALONE) {
            return Optional.empty();
        }
        String donor = finding.donors().getFirst();
        long callers =
                state.accounts().moderation().reports().stream()
                        .filter(report ->
                                countsAgainst(report, donor)
                                        && !report.isExpired(finding.atMillis()))
                        .map(Report::reporter)
                        .distinct()
                        .count();
        return Optional.ofNullable(state.accounts().accounts().get(donor))
                .filter(_ -> callers >= CALLERS_TO_CONVICT)
                .filter(account -> account.suspension().isEmpty())
                .filter(account -> !state.accounts().vouchedFor().contains(account.id()));
    }

    private static boolean countsAgainst(Report report, String donor) {
        return report.category() == Report.Category.FAILED_ALONE
                && report.donors().equals(List.of(donor));
    }

    /** Suspends an account, and withholds the recent earnings of all its machines. */
    static PoolState suspend(PoolState state, Account account) {
        Ledger ledger = state.ledger();
        for (String worker : earners(state, account)) {
            ledger = ledger.withhold(worker, state.policy().ledger());
        }
        return StateChange.withLedger(
                PeopleRules.withSuspension(state, List.of(account), REASON), ledger);
    }

    /** Returns what was withheld, and drops the failures, so that the next one does not convict. */
    static PoolState reinstate(PoolState state, Account account) {
        if (!state.cluster().replaysResponses() || account.suspension().isEmpty()) {
            return state;
        }
        Ledger ledger = state.ledger();
        for (String worker : earners(state, account)) {
            if (!state.members().excluded().containsKey(worker)) {
                ledger = ledger.refund(worker, state.policy().ledger());
            }
        }
        Moderation moderation = state.accounts().moderation();
        return ModerationRules.with(
                StateChange.withLedger(state, ledger),
                moderation.withReports(
                        moderation.reports().stream()
                                .filter(report -> !countsAgainst(report, account.id()))
                                .toList()));
    }

    /** Includes machines that the account has removed. */
    private static List<String> earners(PoolState state, Account account) {
        return state.ledger().earnings().entrySet().stream()
                .filter(entry -> entry.getValue().account().equals(account.recordName()))
                .map(entry -> entry.getKey())
                .toList();
    }
}
