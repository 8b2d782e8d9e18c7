package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.placement.PlanModel.Absence;
import coop.sahkar.coordinator.placement.WaitStarts.Kind;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.TreeMap;

/**
 * Gives a worker that has just gone the time of a reboot to return, before others download or
 * delete shards for it. Waiting for as long as the download would take at most doubles the outage,
 * and usually saves the download. Times are Unix milliseconds.
 */
final class AbsenceGrace {
    /** The longest wait: a reboot, with an update of the system. */
    static final long MAX_MILLIS = Liveness.MAX_OUTAGE_MILLIS;

    /** Half of the time that requests wait for a silent worker; the rest is for a new placement. */
    static final long OUTAGE_MILLIS = MAX_MILLIS / 2;

    /** A pause whose end is announced is awaited for up to this long. */
    static final long MAX_PAUSE_MILLIS = 60 * 60_000;

    /** A pause is awaited if it is shorter than this many downloads: its end moves layers again. */
    private static final int DOWNLOADS_PER_PAUSE = 3;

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
            return worker.files()
                    .filter(shard ->
                            shard.modelId().equals(model.id()) && model.cuts().allow(shard.span()))
                    .mapToLong(shard -> model.footprint().weightBytes(shard.span()))
                    .max()
                    .orElse(-1);
        }
    }

    /** When each kind of {@link Absence} ends for a model, and the wait of its long chats. */
    record Deadlines(long briefMillis, long recentMillis, long outageMillis) {
        static final Deadlines NONE = new Deadlines(0, 0, 0);

        long of(Absence absence) {
            return absence == Absence.BRIEF ? briefMillis : recentMillis;
        }

        Absence at(long now) {
            return now < briefMillis
                    ? Absence.BRIEF
                    : now < recentMillis ? Absence.RECENT : Absence.NONE;
        }
    }

    private final WaitStarts starts;
    private final Map<String, Deadlines> deadlines = new TreeMap<>();
    private List<PlanWorker> seenWorkers = List.of();
    private List<PlanWorker> seenLeaving = List.of();

    /** By id, each present worker as it last reported. */
    private Map<String, PlanWorker> reported = Map.of();

    private final SequencedMap<String, Departure> departures = new LinkedHashMap<>();

    AbsenceGrace(WaitStarts starts) {
        this.starts = starts;
    }

    /** Returns the deadlines as of the last snapshot, by model id. */
    Map<String, Deadlines> deadlines() {
        return deadlines;
    }

    /** Returns the input with each model's absence. */
    PlanInput apply(PlanInput input, PlacementSnapshot snapshot) {
        long now = snapshot.unixMillis();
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
        starts.endIf(Kind.OUTAGE, id -> !snapshot.modelsInOutage().contains(id));
        starts.endIf(
                Kind.WORKER,
                id ->
                        reported.containsKey(id)
                                ? reported.get(id).reporting()
                                : !departures.containsKey(id) && input.current().of(id).isEmpty());
        deadlines.clear();
        List<PlanModel> models = new ArrayList<>();
        for (PlanModel model : input.models()) {
            List<Departure> holders =
                    departures.values().stream().filter(gone -> gone.bytesOf(model) >= 0).toList();
            boolean outage = snapshot.modelsInOutage().contains(model.id());
            if (outage || !holders.isEmpty()) {
                long outageEnd =
                        outage ? starts.start(Kind.OUTAGE, model.id(), now) + OUTAGE_MILLIS : 0;
                deadlines.put(model.id(), deadlinesOf(model, holders, input, now, outageEnd));
            }
            Absence absence = deadlines.getOrDefault(model.id(), Deadlines.NONE).at(now);
            models.add(model.withAbsence(absence));
        }
        starts.endIf(Kind.ABSENCE, id -> !deadlines.containsKey(id) && !snapshot.awaitsWorkers());
        return input.withModels(models);
    }

    /**
     * A model's wait begins with its first departure; later ones renew it only if that worker
     * returns.
     */
    private Deadlines deadlinesOf(
            PlanModel model, List<Departure> holders, PlanInput input, long now, long outageEnd) {
        long first = holders.stream().mapToLong(Departure::atMillis).reduce(now, Math::min);
        long since = starts.start(Kind.ABSENCE, model.id(), first);
        long brief = 0;
        long recent = 0;
        for (Departure gone : holders) {
            long download =
                    (long) (1e3 * gone.bytesOf(model) / SpanCosts.DOWNLINK_BYTES_PER_SECOND);
            if (download < DRAIN_MILLIS
                    && input.leaving().stream()
                            .anyMatch(one -> one.id().equals(gone.worker().id()))) {
                continue;
            }
            long pause = gone.pauseMillis();
            recent = Math.max(recent, Math.max(pause, MAX_MILLIS));
            if (download >= MIN_MILLIS
                    && (pause < DOWNLOADS_PER_PAUSE * download
                            || new ActiveShards(input).isServed(model))) {
                brief = Math.max(brief, Math.max(pause, Math.min(download, MAX_MILLIS)));
            }
        }
        return new Deadlines(since + brief, since + recent, outageEnd);
    }

    /**
     * Under constant churn, a departure counts only if it leaves a span without a spare, or takes
     * layers of a model that is not served. Otherwise a model's wait would never end.
     */
    private static boolean isMissed(PlanWorker worker, PlanInput input, ActiveShards active) {
        if (!input.hasConstantChurn()) {
            return true;
        }

        for (PlanModel model : input.models()) {
            List<Span> served =
                    active.staying(active.serving(model)).stream().map(Replica::span).toList();
            if (active.isServed(model)
                    ? worker.serving().stream()
                            .anyMatch(shard ->
                                    shard.modelId().equals(model.id())
                                            && Collections.frequency(served, shard.span()) < 2)
                    : worker.files().anyMatch(file -> file.modelId().equals(model.id()))) {
                return true;
            }
        }
        return false;
    }

    private void observe(PlanInput input, PlacementSnapshot snapshot) {
        seenWorkers = input.workers();
        seenLeaving = input.leaving();
        Map<String, PlanWorker> present = LinkedHashMap.newLinkedHashMap(seenWorkers.size());
        seenWorkers.forEach(worker ->
                present.put(
                        worker.id(),
                        worker.reporting() ? worker : reported.getOrDefault(worker.id(), worker)));
        ActiveShards active = new ActiveShards(input);
        reported.forEach((id, worker) -> {
            if (!present.containsKey(id)
                    && !worker.traits().stopsSoon()
                    && isMissed(worker, input, active)) {
                long pauseMillis =
                        snapshot.resumesAtMillis().applyAsLong(id) - snapshot.unixMillis();
                boolean announced = pauseMillis > 0 && pauseMillis <= MAX_PAUSE_MILLIS;
                departures.put(
                        id,
                        new Departure(
                                worker,
                                starts.start(Kind.WORKER, id, snapshot.unixMillis()),
                                announced ? pauseMillis + RESUME_MILLIS : 0));
            }
        });
        Map<String, Long> waits = starts.of(Kind.ABSENCE);
        for (String id : List.copyOf(departures.keySet())) {
            Departure over = present.containsKey(id) ? departures.remove(id) : null;
            if (over != null) {
                starts.endIf(
                        Kind.ABSENCE, model -> waits.getOrDefault(model, 0L) == over.atMillis());
            }
        }
        while (departures.size() > MAX_DEPARTURES) {
            departures.pollFirstEntry();
        }
        reported = present;
    }
}
