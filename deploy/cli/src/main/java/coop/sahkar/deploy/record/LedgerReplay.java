package coop.sahkar.deploy.record;

import static coop.sahkar.deploy.record.LogEntry.require;

import coop.sahkar.deploy.record.Findings.Count;
import coop.sahkar.proto.v1.LedgerAccount;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;

/** Adds up the record's postings, and compares the totals with the live ledger. */
public final class LedgerReplay {
    private final SortedMap<String, Long> earned = new TreeMap<>();
    private final SortedMap<String, Long> spent = new TreeMap<>();
    private final Findings findings;
    private long postedMicros;

    LedgerReplay(Findings findings) {
        this.findings = findings;
    }

    /** A posting holds differences, which may be negative; an account's totals may not. */
    void post(LogEntry posting) {
        Map<String, Long> credits = posting.amounts("earned");
        Map<String, Long> debits = posting.amounts("spent");
        credits.forEach((name, micros) -> earned.merge(name, micros, Math::addExact));
        debits.forEach((name, micros) -> spent.merge(name, micros, Math::addExact));
        postedMicros = Math.addExact(postedMicros, sum(credits));
        require(
                sum(credits) == sum(debits),
                "the posting does not balance: %s micro-credits earned, %s spent"
                        .formatted(sum(credits), sum(debits)));
        require(
                credits.keySet().stream().allMatch(name -> earned.getOrDefault(name, 0L) >= 0)
                        && debits.keySet().stream()
                                .allMatch(name -> spent.getOrDefault(name, 0L) >= 0),
                "the posting makes an account's total negative");
        findings.increment(Count.POSTINGS);
    }

    static long sum(Map<String, Long> amounts) {
        return amounts.values().stream().reduce(0L, Math::addExact);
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
    public long compare(List<LedgerAccount> live) {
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
        compareTotals("earned", earned, liveEarned);
        compareTotals("spent", spent, liveSpent);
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

    private void compareTotals(String verb, Map<String, Long> posted, Map<String, Long> live) {
        posted.forEach((name, micros) -> {
            long current = live.getOrDefault(name, 0L);
            if (current < micros) {
                findings.report(
                        null,
                        "%s has %s %s micro-credits in the record, but only %s in the live ledger"
                                .formatted(name, verb, micros, current));
            }
        });
    }
}
