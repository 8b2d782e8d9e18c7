package coop.sahkar.coordinator.gateway.core;

import com.google.common.collect.HashMultiset;
import com.google.common.collect.LinkedHashMultimap;
import com.google.common.collect.Multiset;
import com.google.common.collect.SetMultimap;
import coop.sahkar.proto.time.Time;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.SequencedMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * A cache that all accounts share. When it is full, the account that holds most loses its oldest
 * entry. An entry also expires a fixed time after it was put. Thread-safe.
 */
public final class FairCache<K, V> {
    private record Entry<V>(String account, V value, int weight, long expiryMillis) {}

    private final int maxWeight;
    private final long ttlMillis;
    private final Time time;
    private boolean evictionScheduled;

    /** Oldest first, like each account's keys. */
    private final SequencedMap<K, Entry<V>> entries = new LinkedHashMap<>();

    private final SetMultimap<String, K> keysByAccount = LinkedHashMultimap.create();
    private final Multiset<String> weightByAccount = HashMultiset.create();

    public FairCache(int maxWeight, long ttlMillis, Time time) {
        this.maxWeight = maxWeight;
        this.ttlMillis = ttlMillis;
        this.time = time;
    }

    public synchronized @Nullable V find(K key) {
        evictExpired();
        Entry<V> entry = entries.get(key);
        return entry == null ? null : entry.value();
    }

    /** Removes an entry, and returns its value. */
    public synchronized @Nullable V take(K key) {
        V value = find(key);
        remove(key);
        return value;
    }

    /** Adds or replaces an entry, which becomes the newest. */
    public synchronized void put(String account, K key, V value, int weight) {
        evictExpired();
        remove(key);
        entries.put(key, new Entry<>(account, value, weight, time.monotonicMillis() + ttlMillis));
        keysByAccount.put(account, key);
        weightByAccount.add(account, weight);
        while (weightByAccount.size() > maxWeight) {
            // Among equals, this takes the account that has had entries for longest.
            String largest =
                    Collections.max(
                            keysByAccount.keySet(),
                            Comparator.comparingInt(weightByAccount::count));
            remove(keysByAccount.get(largest).iterator().next());
        }
    }

    /**
     * Frees the entries when they expire, also while the cache is idle. An empty one needs no
     * timer.
     */
    public synchronized void evictOnTime(ScheduledExecutorService timer) {
        evictExpired();
        if (!entries.isEmpty() && !evictionScheduled && !timer.isShutdown()) {
            evictionScheduled = true;
            long delay = entries.firstEntry().getValue().expiryMillis() - time.monotonicMillis();
            var _ = timer.schedule(() -> onEvictionDue(timer), delay, TimeUnit.MILLISECONDS);
        }
    }

    private synchronized void onEvictionDue(ScheduledExecutorService timer) {
        evictionScheduled = false;
        evictOnTime(timer);
    }

    private void evictExpired() {
        long nowMillis = time.monotonicMillis();
        while (!entries.isEmpty() && entries.firstEntry().getValue().expiryMillis() <= nowMillis) {
            remove(entries.firstEntry().getKey());
        }
    }

    private void remove(K key) {
        Entry<V> entry = entries.remove(key);
        if (entry != null) {
            keysByAccount.remove(entry.account(), key);
            weightByAccount.remove(entry.account(), entry.weight());
        }
    }
}
