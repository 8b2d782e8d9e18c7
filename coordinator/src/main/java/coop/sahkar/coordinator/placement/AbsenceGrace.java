package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * Gives a worker that has just gone the time of a reboot to return, before others download or
 * delete shards for it. Waiting for as long as the download would take at most doubles the outage,
 * and usually saves the download. Soft state.
 */
final class AbsenceGrace {
    /** The longest wait: a reboot, with an update of the system. */
    static final long MAX_MILLIS = 5 * 60_000;

    /** A download that takes less than this starts at once. */
    private static final long MIN_MILLIS = 10_000;

    private record Departure(PlanWorker worker, long atMillis) {}

    private List<PlanWorker> seenWorkers = List.of();
    private List<PlanWorker> seenLeaving = List.of();

    /** By id, each present worker as it last reported. */
    private Map<String, PlanWorker> reported = Map.of();

    private final Map<String, Departure> departures = new TreeMap<>();

    /** By model id, the start of its present wait, which later departures do not extend. */
    private final Map<String, Long> waitingSince = new TreeMap<>();

    /**
     * Returns the input with each model's absence.
     *
     * @param registered the ids of the workers that may return
     */
    PlanInput apply(PlanInput input, Set<String> registered, long nowMillis) {
        if (!input.workers().equals(seenWorkers) || !input.leaving().equals(seenLeaving)) {
            observe(input, nowMillis);
        }
        departures
                .values()
                .removeIf(gone ->
                        nowMillis - gone.atMillis() >= MAX_MILLIS
                                || !registered.contains(gone.worker().id()));
        if (departures.isEmpty()) {
            waitingSince.clear();
            return input;
        }
        Map<String, List<Span>> absent = new TreeMap<>();
        for (Departure gone : departures.values()) {
            Stream.concat(
                            gone.worker().onDisk().stream(),
                            gone.worker().serving().stream()
                                    .map(shard -> new HeldShard(shard.modelId(), shard.span())))
                    .distinct()
                    .forEach(shard ->
                            absent.computeIfAbsent(shard.modelId(), _ -> new ArrayList<>())
                                    .add(shard.span()));
        }
        waitingSince.keySet().retainAll(absent.keySet());
        return input.withModels(
                input.models().stream()
                        .map(model ->
                                absent.containsKey(model.id())
                                        ? model.withAbsence(
                                                absence(
                                                        model,
                                                        absent.getOrDefault(model.id(), List.of()),
                                                        nowMillis))
                                        : model)
                        .toList());
    }

    private PlanModel.Absence absence(PlanModel model, List<Span> spans, long nowMillis) {
        long waitedMillis = nowMillis - waitingSince.computeIfAbsent(model.id(), _ -> nowMillis);
        long bytes =
                spans.stream()
                        .filter(model.cuts()::allow)
                        .mapToLong(model.footprint()::weightBytes)
                        .max()
                        .orElse(0);
        double downloadMillis = 1e3 * bytes / SpanCosts.DOWNLINK_BYTES_PER_SECOND;
        if (waitedMillis >= MAX_MILLIS) {
            return PlanModel.Absence.NONE;
        }
        return downloadMillis >= MIN_MILLIS && waitedMillis < downloadMillis
                ? PlanModel.Absence.BRIEF
                : PlanModel.Absence.RECENT;
    }

    private void observe(PlanInput input, long nowMillis) {
        seenWorkers = input.workers();
        seenLeaving = input.leaving();
        Map<String, PlanWorker> present = LinkedHashMap.newLinkedHashMap(seenWorkers.size());
        Stream.concat(seenWorkers.stream(), seenLeaving.stream())
                .forEach(worker ->
                        present.put(
                                worker.id(),
                                worker.reporting()
                                        ? worker
                                        : reported.getOrDefault(worker.id(), worker)));
        reported.forEach((id, worker) -> {
            if (!present.containsKey(id)) {
                departures.put(id, new Departure(worker, nowMillis));
            }
        });
        departures.keySet().removeIf(present::containsKey);
        reported = present;
    }
}
