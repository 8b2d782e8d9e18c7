package coop.sahkar.coordinator.liveness;

import java.util.Collections;
import java.util.List;
import java.util.SortedMap;

/**
 * The shards that this coordinator's last plan wants workers to download ahead of a change. Soft
 * state: every coordinator plans, so a new leader already has its own. Thread-safe.
 */
public final class PlannedPrefetches {
    /**
     * One plan's prefetches.
     *
     * @param leading whether this coordinator is the leader, and so instructs the workers
     * @param provisional the models that are not published yet
     */
    public record Snapshot(
            SortedMap<String, List<HeldShard>> byWorker,
            boolean leading,
            List<ProvisionalModels.Entry> provisional) {
        public static final Snapshot NONE =
                new Snapshot(Collections.emptySortedMap(), false, List.of());

        public List<HeldShard> of(String workerId) {
            return byWorker.getOrDefault(workerId, List.of());
        }
    }

    private final ProvisionalModels provisional = new ProvisionalModels();
    private volatile Snapshot current = Snapshot.NONE;
    private volatile Runnable listener = () -> {};

    public ProvisionalModels provisional() {
        return provisional;
    }

    public Snapshot get() {
        return current;
    }

    /** Called only by the placement loop. */
    public void set(Snapshot next) {
        if (!next.equals(current)) {
            current = next;
            listener.run();
        }
    }

    /** Sets the one listener, which must not block. */
    public void onChange(Runnable newListener) {
        listener = newListener;
    }
}
