package coop.sahkar.coordinator.dashboard;

import coop.sahkar.coordinator.common.HmacSecret;
import coop.sahkar.coordinator.state.DashboardState;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.governance.ledger.ActivityHistory;
import coop.sahkar.governance.ledger.ActivityHistory.Bucket;
import java.security.SecureRandom;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;

/** The gateway's interface to the pool's totals, events and labels. Never blocks; thread-safe. */
public final class Dashboard {
    private final PoolView pool;
    private final HmacSecret localKey;
    private final SortedMap<Long, Bucket> unreported = new TreeMap<>();

    private volatile boolean serving;

    public Dashboard(PoolView pool, SecureRandom random) {
        this.pool = pool;
        this.localKey = HmacSecret.generate(random);
    }

    /** Returns the history, without the activity that no usage batch has reported yet. */
    public DashboardState state() {
        return pool.state().dashboard();
    }

    /** Returns the key of the labels that visitors see instead of names. */
    public HmacSecret pseudonymKey() {
        byte[] key = pool.state().dashboard().pseudonymKey().bytes();
        return key.length == 0 ? localKey : new HmacSecret(key);
    }

    /** Counts activity at this coordinator. */
    public synchronized void count(Bucket activity, long unixMillis) {
        if (!activity.equals(Bucket.NONE)) {
            unreported.merge(TimeUnit.MILLISECONDS.toMinutes(unixMillis), activity, Bucket::plus);
        }
        if (unreported.size() > ActivityHistory.MAX_MINUTES) {
            unreported.pollFirstEntry();
        }
    }

    /** Removes and returns the activity for the next usage batch. */
    public synchronized ActivityHistory drainActivity() {
        ActivityHistory recent = new ActivityHistory(unreported);
        unreported.clear();
        return recent;
    }

    /**
     * Sets whether the gateway accepts connections. While it does not, a disconnected worker is not
     * reported as having left the pool.
     */
    public void setServing(boolean serving) {
        this.serving = serving;
    }

    boolean isServing() {
        return serving;
    }
}
