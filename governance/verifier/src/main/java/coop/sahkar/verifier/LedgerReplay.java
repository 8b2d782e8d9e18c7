package coop.sahkar.verifier;

import static coop.sahkar.verifier.LogEntry.require;

import coop.sahkar.governance.Account;
import coop.sahkar.proto.v1.LedgerAccount;
import coop.sahkar.verifier.Findings.Count;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** Adds up the record's postings, and compares the totals with the live ledger. */
public final class LedgerReplay {
    private Map<String, Long> earned = new HashMap<>();
    private Map<String, Long> spent = new HashMap<>();
    private long postedMicros;

    LedgerReplay() {}

    /** A posting holds differences, which may be negative; an account's totals may not. */
    void post(LogEntry posting, Findings findings) {
        Map<String, Long> credits = posting.amounts("earned");
        Map<String, Long> debits = posting.amounts("spent");
        long lowestTotal = Math.min(add(credits, earned), add(debits, spent));
        long earnedMicros = sum(credits);
        long spentMicros = sum(debits);
        postedMicros = Math.addExact(postedMicros, earnedMicros);
        require(
                earnedMicros == spentMicros,
                "the posting does not balance: %s micro-credits earned, %s spent"
                        .formatted(earnedMicros, spentMicros));
        require(lowestTotal >= 0, "the posting makes an account's total negative");
        findings.increment(Count.POSTINGS);
    }

    /** Returns the lowest new total, or 0 if that is lower. */
    private static long add(Map<String, Long> amounts, Map<String, Long> totals) {
        long lowest = 0;
        for (Map.Entry<String, Long> amount : amounts.entrySet()) {
            lowest =
                    Math.min(
                            lowest,
                            totals.merge(amount.getKey(), amount.getValue(), Math::addExact));
        }
        return lowest;
    }

    static long sum(Map<String, Long> amounts) {
        return amounts.values().stream().mapToLong(Long::longValue).reduce(0, Math::addExact);
    }

    /** The total earnings of all postings. */
    public long postedMicros() {
        return postedMicros;
    }

    /**
     * Compares the totals with a ledger that was read after the checkpoint. That ledger includes
     * usage since the last posting, so it may be ahead but never behind: lifetime totals only grow,
     * even when credits are withheld or claimed.
     *
     * @return the earnings that are not posted yet, in micro-credits
     */
    public long compare(List<LedgerAccount> live, Findings findings) {
        Map<String, Long> liveEarned = new TreeMap<>();
        Map<String, Long> liveSpent = new TreeMap<>();
        for (LedgerAccount account : live) {
            liveEarned.put(account.getName(), account.getEarnedMicros());
            liveSpent.put(account.getName(), account.getSpentMicros());
            if (account.getBalanceMicros()
                    != account.getEarnedMicros() - account.getSpentMicros()) {
                findings.report(
                        null, "the live ledger has a wrong balance for " + account.getName());
            }
        }
        compareTotals("earned", earned, liveEarned, findings);
        compareTotals("spent", spent, liveSpent, findings);
        if (live.stream().mapToLong(LedgerAccount::getBalanceMicros).sum() != 0) {
            findings.report(null, "the balances of the live ledger do not sum to zero");
        }
        long unposted =
                live.stream().mapToLong(LedgerAccount::getEarnedMicros).sum() - postedMicros;
        if (unposted < 0) {
            findings.report(null, "the live ledger has fewer credits than the record");
        }
        return unposted;
    }

    private static void compareTotals(
            String verb, Map<String, Long> posted, Map<String, Long> live, Findings findings) {
        new TreeMap<>(posted)
                .forEach((name, micros) -> {
                    long current = live.getOrDefault(name, 0L);
                    // A guest may have been deleted or admitted since the checkpoint; the sums
                    // still count.
                    boolean closed = !live.containsKey(name) && name.startsWith(Account.ID_PREFIX);
                    if (current < micros && !closed) {
                        findings.report(
                                null,
                                "%s has %s %s micro-credits in the record, but only %s in the live ledger"
                                        .formatted(name, verb, micros, current));
                    }
                });
    }
}
