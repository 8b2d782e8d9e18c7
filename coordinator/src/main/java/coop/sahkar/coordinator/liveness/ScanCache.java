package coop.sahkar.coordinator.liveness;

import coop.sahkar.coordinator.state.PoolState;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;

/**
 * Shares the results of scans among the requests of one {@linkplain PoolScale#scanMillis scan
 * interval}. A change of the models, the members or the policy discards them, so that operators see
 * their own changes at once. Thread-safe.
 *
 * @param <K> must have few values, and none that a caller chooses freely
 */
public final class ScanCache<K, V> {
    private final Liveness liveness;
    private Map<K, V> results = new ConcurrentHashMap<>();
    private List<Object> basis = List.of();
    private long startMillis;

    public ScanCache(Liveness liveness) {
        this.liveness = liveness;
    }

    /** Returns the cached result, or scans. Concurrent callers with one key share one scan. */
    public V get(K key, Supplier<V> scan) {
        return liveness.scale().isLarge()
                ? current().computeIfAbsent(key, _ -> scan.get())
                : scan.get();
    }

    private synchronized Map<K, V> current() {
        PoolState state = liveness.state();
        List<Object> latest = List.of(state.models(), state.members(), state.policy());
        long now = liveness.clockMillis();
        if (!latest.equals(basis) || now - startMillis >= liveness.scale().scanMillis()) {
            results = new ConcurrentHashMap<>();
            startMillis = now;
        }
        basis = latest;
        return results;
    }
}
