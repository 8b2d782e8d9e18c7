package coop.sahkar.governance.ledger;

import java.util.Collections;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * One journal record: a usage batch, or a worker's withheld, refunded or claimed credits. Amounts
 * are never negative, and both sides have the same sum.
 *
 * @param coordinator the batch's coordinator, or the worker as {@code worker/ID}
 * @param sequence the batch's sequence number; 0 if this is not a batch
 * @param atMillis the ledger time
 * @param spentMicros debits by account
 * @param earnedMicros credits by account
 */
public record Posting(
        String coordinator,
        long sequence,
        long atMillis,
        SortedMap<String, Long> spentMicros,
        SortedMap<String, Long> earnedMicros) {
    public Posting {
        spentMicros = Collections.unmodifiableSortedMap(new TreeMap<>(spentMicros));
        earnedMicros = Collections.unmodifiableSortedMap(new TreeMap<>(earnedMicros));
    }

    /** A transfer caused by excluding or readmitting a worker, or by claiming its credits. */
    static Posting ofTransfer(String workerId, long atMillis, long micros, String from, String to) {
        return new Posting(
                AccountName.WORKER_PREFIX + workerId,
                0,
                atMillis,
                new TreeMap<>(Map.of(from, micros)),
                new TreeMap<>(Map.of(to, micros)));
    }

    /** Whether this is a claim. Withheld credits, in contrast, go to or come from the commons. */
    public boolean isClaim() {
        return sequence == 0 && !touches(AccountName.COMMONS);
    }

    /** The number of debits and credits. */
    public int entryCount() {
        return spentMicros.size() + earnedMicros.size();
    }

    /** Whether the account was debited or credited. */
    public boolean touches(String account) {
        return spentMicros.containsKey(account) || earnedMicros.containsKey(account);
    }
}
