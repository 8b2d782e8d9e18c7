package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.placement.PlanModel.Absence;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * Gives a worker that has just gone the time of a reboot to return, before others download or
 * delete shards for it. Waiting for as long as the download would take at most doubles the outage,
 * and usually saves the download. Soft state.
 */
final class AbsenceGrace {
    /** The longest wait: a reboot, with an update of the system. */
    static final long MAX_MILLIS = Liveness.MAX_OUTAGE_MILLIS;

    /** A pause whose end is announced is awaited for up to this long. */
    static final long MAX_PAUSE_MILLIS = 60 * 60_000;

    /** The time from the end of a pause to the worker's first report. */
    private static final long RESUME_MILLIS = 60_000;

    /** A download that takes less than this starts at once. */
    private static final long MIN_MILLIS = 10_000;

    /**
     * A worker that shuts down waits this long by default, so a shorter download replaces it in
     * time.
     */
    private static final long DRAIN_MILLIS = 60_000;

    /** Only the latest departures are remembered; a pool with more has spares. */
    private static final int MAX_DEPARTURES = 16;

    /**
     * A worker that is leaving or has gone.
     *
     * @param pauseMillis how long after {@code atMillis} it is due back; 0 if that is unknown or
     *     too late
     */
    private record Departure(PlanWorker worker, long atMillis, long pauseMillis) {
        /** Returns the size of its largest shard of a model; -1 if it has none. */
        long bytesOf(PlanModel model) {
            return Stream.concat(
                            worker.onDisk().stream(),
                            worker.serving().stream()
                                    .map(shard -> new HeldShard(shard.modelId(), shard.span())))
                    .filter(shard ->
                            shard.modelId().equals(model.id()) && model.cuts().allow(shard.span()))
                    .mapToLong(shard -> model.footprint().weightBytes(shard.span()))
                    .max()
                    .orElse(-1);
        }
    }

    private List<PlanWorker> seenWorkers = List.of();
    private List<PlanWorker> seenLeaving = List.of();

    /** By id, each present worker as it last reported. */
    private Map<String, PlanWorker> reported = Map.of();

    private final SequencedMap<String, Departure> departures = new LinkedHashMap<>();

    /** By model id, the start of its present wait, which later departures do not extend. */
    private final Map<String, Long> waitingSince = new TreeMap<>();

    /** Returns the input with each model's absence. */
    PlanInput apply(PlanInput input, PlacementSnapshot snapshot) {
        long now = snapshot.nowMillis();
        if (!input.workers().equals(seenWorkers) || !input.leaving().equals(seenLeaving)) {
            observe(input, snapshot);
        }
        departures
                .values()
                .removeIf(gone ->
                        now - gone.atMillis() >= Math.max(MAX_MILLIS, gone.pauseMillis())
                                || snapshot.state()
                                        .members()
                                        .excluded()
                                        .containsKey(gone.worker().id())
                                || !snapshot.state().workers().containsKey(gone.worker().id()));
        if (departures.isEmpty()) {
            waitingSince.clear();
            return input;
        }
        return input.withModels(
                input.models().stream()
                        .map(model -> model.withAbsence(absence(input, model, now)))
                        .toList());
    }

    private Absence absence(PlanInput input, PlanModel model, long now) {
        List<Departure> holders =
                departures.values().stream().filter(gone -> gone.bytesOf(model) >= 0).toList();
        if (holders.isEmpty()) {
            waitingSince.remove(model.id());
            return Absence.NONE;
        }
        long waitedMillis = now - waitingSince.computeIfAbsent(model.id(), _ -> now);
        Absence absence = Absence.NONE;
        for (Departure gone : holders) {
            double downloadMillis = 1e3 * gone.bytesOf(model) / SpanCosts.DOWNLINK_BYTES_PER_SECOND;
            boolean paused = waitedMillis < gone.pauseMillis();
            if (paused || waitedMillis < MAX_MILLIS) {
                boolean returnsSooner =
                        paused
                                ? gone.pauseMillis() < 2 * downloadMillis || input.isServed(model)
                                : waitedMillis < downloadMillis;
                boolean draining =
                        input.leaving().stream()
                                .anyMatch(worker -> worker.id().equals(gone.worker().id()));
                if (draining && downloadMillis < DRAIN_MILLIS) {
                    continue;
                }
                if (returnsSooner && downloadMillis >= MIN_MILLIS) {
                    return Absence.BRIEF;
                }
                absence = Absence.RECENT;
            }
        }
        return absence;
    }

    private void observe(PlanInput input, PlacementSnapshot snapshot) {
        seenWorkers = input.workers();
        seenLeaving = input.leaving();
        Map<String, PlanWorker> present = LinkedHashMap.newLinkedHashMap(seenWorkers.size());
        seenWorkers.forEach(worker ->
                present.put(
                        worker.id(),
                        worker.reporting() ? worker : reported.getOrDefault(worker.id(), worker)));
        reported.forEach((id, worker) -> {
            if (!present.containsKey(id) && !worker.traits().stopsSoon()) {
                long pauseMillis =
                        snapshot.resumesAtMillis().applyAsLong(id) - snapshot.unixMillis();
                boolean announced = pauseMillis > 0 && pauseMillis <= MAX_PAUSE_MILLIS;
                departures.put(
                        id,
                        new Departure(
                                worker,
                                snapshot.nowMillis(),
                                announced ? pauseMillis + RESUME_MILLIS : 0));
            }
        });
        departures.keySet().removeIf(present::containsKey);
        while (departures.size() > MAX_DEPARTURES) {
            departures.pollFirstEntry();
        }
        reported = present;
    }
}
