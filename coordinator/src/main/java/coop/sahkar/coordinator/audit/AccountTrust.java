package coop.sahkar.coordinator.audit;

import coop.sahkar.coordinator.state.rules.Transition;
import java.util.LinkedHashMap;
import java.util.SequencedMap;

/**
 * How far the leader trusts each account, from the checks of all its machines. Soft state: a new
 * leader trusts none yet, and so checks more often. Pure.
 */
final class AccountTrust {
    /**
     * An account with this many consecutive passes is checked only as its shards are used, as in
     * BOINC.
     */
    private static final int TRUSTED_PASSES = 10;

    /** Each pass lengthens the time between checks by one interval, up to this many. */
    static final int MAX_INTERVALS = 60;

    /** Each further quarantine, or wrong testimony, lasts this many times as long. */
    private static final int PENALTY_GROWTH = 4;

    private static final int MAX_GROWTH_STEPS = 5;

    private static final class Entry {
        int passes;
        int quarantines;
        long waitsUntilMillis = Long.MIN_VALUE;
    }

    /** The least recently used entries go first. */
    private final SequencedMap<String, Entry> accounts = new LinkedHashMap<>(16, 0.75f, true);

    /** Returns the length of the nth penalty of a kind. */
    static long penalty(long firstMillis, int count) {
        return firstMillis * (long) Math.pow(PENALTY_GROWTH, Math.min(MAX_GROWTH_STEPS, count - 1));
    }

    private Entry of(String account) {
        Entry entry = accounts.computeIfAbsent(account, _ -> new Entry());
        if (accounts.size() > Transition.MAX_WORKERS) {
            accounts.pollFirstEntry();
        }
        return entry;
    }

    boolean isTrusted(String account) {
        return of(account).passes >= TRUSTED_PASSES;
    }

    /** Returns the audit intervals between two checks of one of the account's shards. */
    int intervals(String account) {
        return Math.min(MAX_INTERVALS, 1 + of(account).passes);
    }

    /** Returns the time before which none of its machines leaves a quarantine or a probation. */
    long waitsUntilMillis(String account) {
        return of(account).waitsUntilMillis;
    }

    void onPassed(String account) {
        Entry entry = of(account);
        entry.passes = Math.min(MAX_INTERVALS, entry.passes + 1);
        entry.quarantines = entry.passes == MAX_INTERVALS ? 0 : entry.quarantines;
    }

    void onDoubt(String account) {
        of(account).passes = 0;
    }

    void onQuarantined(String account, long nowMillis, long intervalMillis) {
        Entry entry = of(account);
        entry.passes = 0;
        entry.waitsUntilMillis = nowMillis + penalty(intervalMillis, ++entry.quarantines);
    }
}
