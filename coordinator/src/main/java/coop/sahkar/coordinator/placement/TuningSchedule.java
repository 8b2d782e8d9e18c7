package coop.sahkar.coordinator.placement;

import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;

/**
 * Decides when a pool with constant churn searches for faster chains. New split points cost every
 * spare a download, so it does so only when the pool has grown, when a model's typical turn becomes
 * known, and weekly. Every plan still takes the best chain among the assigned shards.
 */
final class TuningSchedule {
    /** Lets a coordinator measure the latencies and speeds of new workers. */
    private static final long DELAY_MILLIS = 10 * 60_000;

    private static final long INTERVAL_MILLIS = 7 * 24 * 60 * 60_000L;
    private static final double MIN_GROWTH = 1.5;

    private final Map<String, Entry> entries = new TreeMap<>();

    /** A model's next search, and what its last one was based on. */
    private record Entry(long dueMillis, long lentBytes, boolean knewTurn) {}

    /** Returns the ids of the models whose search is due, and schedules their next ones. */
    Set<String> takeDue(PlanInput input, long nowMillis) {
        entries.keySet().retainAll(ids(input));
        Set<String> due = new TreeSet<>();
        long lentBytes = input.workers().stream().mapToLong(PlanWorker::lentBytes).sum();
        for (PlanModel model : input.hasConstantChurn() ? input.models() : List.<PlanModel>of()) {
            Entry entry = entries.getOrDefault(model.id(), new Entry(Long.MAX_VALUE, 0, false));
            boolean knowsTurn = model.workload().turn() != null;
            if (nowMillis >= entry.dueMillis
                    && model.absence() == PlanModel.Absence.NONE
                    && new ActiveShards(input).isServed(model)) {
                entries.put(
                        model.id(), new Entry(nowMillis + INTERVAL_MILLIS, lentBytes, knowsTurn));
                due.add(model.id());
            } else if (lentBytes >= MIN_GROWTH * entry.lentBytes || knowsTurn != entry.knewTurn) {
                entries.put(
                        model.id(),
                        new Entry(
                                Math.min(entry.dueMillis, nowMillis + DELAY_MILLIS),
                                lentBytes,
                                knowsTurn));
            }
        }
        return due;
    }

    /**
     * Rules out all other searches, except those that must find a chain again which is not assigned
     * yet.
     */
    static PlanInput restrict(PlanInput input, Set<String> due, Target previous) {
        Set<String> untuned = ids(input);
        untuned.removeIf(id ->
                !input.hasConstantChurn()
                        || due.contains(id)
                        || previous.primary(id).stream()
                                .anyMatch(stage ->
                                        previous.resident(id).forSpeed()
                                                && !input.current()
                                                        .of(stage.workerId())
                                                        .contains(stage.shard())));
        return input.withUntuned(untuned);
    }

    private static Set<String> ids(PlanInput input) {
        return input.models().stream()
                .map(PlanModel::id)
                .collect(Collectors.toCollection(TreeSet::new));
    }
}
