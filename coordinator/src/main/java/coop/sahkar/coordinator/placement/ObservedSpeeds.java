package coop.sahkar.coordinator.placement;

import com.google.common.collect.Maps;
import com.google.common.collect.Table;
import com.google.common.collect.TreeBasedTable;
import coop.sahkar.coordinator.cost.Correction;
import coop.sahkar.coordinator.cost.StageEstimator;
import coop.sahkar.coordinator.cost.StageTime;
import coop.sahkar.coordinator.cost.Turn;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.ToDoubleFunction;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Corrects the speeds that workers claim by the times that their shards report. Each minute of a
 * model's use counts with its fastest report, since disturbances only slow a machine. The first
 * minute counts at once, but a later change only when it has lasted. Soft state.
 */
final class ObservedSpeeds {

    static final long WINDOW_MILLIS = 60_000;
    static final int WINDOWS_PER_CHANGE = 10;

    /** A worker reports about once a second. */
    private static final int MIN_SAMPLES = 10;

    /** A speed that is off by less than this factor has not changed. */
    private static final double MIN_CHANGE = 1.5;

    /** Shorter times per token of a turn are mostly overhead and scheduling noise. */
    private static final double MIN_NANOS = 20e6;

    /** Machines whose claims differ by less than this factor are of one kind. */
    private static final double SIMILAR = 1.25;

    /** A worker that has computed nothing for so long is believed again. */
    private static final long FORGET_AFTER_MILLIS = 7 * 24 * 60 * 60_000L;

    /** What one worker has reported for one model. */
    private static final class Samples {
        Correction latest = Correction.NONE;
        Correction fastest = Correction.NONE;
        @Nullable Correction steady;
        ToDoubleFunction<Correction> nanos = _ -> 0;
        boolean significant;
        long rowsComputed;
        long atMillis;
        int count;
        int changedWindows;

        void add(Correction sample) {
            latest = sample;
            if (count++ == 0
                    || sample.knowsMoreThan(fastest)
                    || (!fastest.knowsMoreThan(sample) && ratio(sample, fastest) < 1)) {
                fastest = sample;
            }
        }

        void endWindow() {
            if (count < MIN_SAMPLES) {
                return;
            }
            double change = steady == null ? 1 : ratio(fastest, steady);
            changedWindows = Math.max(change, 1 / change) < MIN_CHANGE ? 0 : changedWindows + 1;
            if (steady == null
                    || fastest.knowsMoreThan(steady)
                    || changedWindows >= WINDOWS_PER_CHANGE) {
                steady = fastest;
                changedWindows = 0;
            }
            significant |=
                    Math.max(nanos.applyAsDouble(steady), nanos.applyAsDouble(Correction.NONE))
                            >= MIN_NANOS;
            count = 0;
        }

        private double ratio(Correction one, Correction other) {
            return nanos.applyAsDouble(one) / nanos.applyAsDouble(other);
        }
    }

    /** By worker id and model id. */
    private final Table<String, String, Samples> samples = TreeBasedTable.create();

    /** By model id; a chain's stages share a window, so that they are corrected together. */
    private final Map<String, Long> windowEnds = new TreeMap<>();

    /** Takes new samples. */
    void observe(PlanInput input, PlacementSnapshot snapshot) {
        long now = snapshot.nowMillis();
        Map<String, PlanModel> models = Maps.uniqueIndex(input.models(), PlanModel::id);
        samples.rowKeySet().retainAll(snapshot.presence().keySet());
        samples.cellSet().removeIf(cell -> !models.containsKey(cell.getColumnKey()));
        samples.values().removeIf(own -> now - own.atMillis > FORGET_AFTER_MILLIS);
        for (PlanWorker worker : input.workers()) {
            WorkerPresence status = snapshot.presence().get(worker.id());
            List<ShardStatus> shards = status == null ? List.of() : status.shards();
            List<ShardStatus> busy = shards.stream().filter(one -> one.sessions() > 0).toList();
            // Several busy shards slow one another.
            PlanModel model = busy.size() == 1 ? models.get(busy.getFirst().modelId()) : null;
            if (model != null && model.cuts().allow(busy.getFirst().span())) {
                sample(worker, model, busy.getFirst(), now);
            }
        }
        Map<String, Long> ended = Maps.filterValues(windowEnds, end -> now >= end);
        ended.keySet().forEach(id -> samples.column(id).values().forEach(Samples::endWindow));
        ended.clear();
    }

    private void sample(PlanWorker worker, PlanModel model, ShardStatus shard, long now) {
        StageTime measured = shard.measuredTime();
        if (measured == null) {
            return;
        }
        Samples own = samples.row(worker.id()).computeIfAbsent(model.id(), _ -> new Samples());
        if (own.rowsComputed != shard.rowsComputed()) {
            int depth = (int) Math.min(shard.kvCells(), shard.occupiedPositions());
            Turn turn = Objects.requireNonNullElse(model.workload().turn(), Turn.tokenAt(depth));
            StageTime estimate =
                    new StageEstimator(model.footprint(), model.experts())
                            .time(shard.span(), shard.kvCells(), worker.hardware(), 0, turn);
            own.rowsComputed = shard.rowsComputed();
            own.atMillis = now;
            own.nanos = correction -> correction.apply(estimate).perToken(turn);
            own.add(Correction.of(measured, estimate, turn));
            windowEnds.putIfAbsent(model.id(), now + WINDOW_MILLIS);
        }
    }

    /** Returns the input with the lasting corrections, by which shards are placed. */
    PlanInput steady(PlanInput input) {
        return apply(input, own -> own.significant ? own.steady : null);
    }

    /** Returns the input with the latest corrections, for forecasts. */
    PlanInput latest(PlanInput input) {
        return apply(input, own -> own.latest);
    }

    /**
     * A worker without corrections gets those of one that claims about the same speed, or else the
     * mildest of its kind. What several machines share is an error of the estimate, which must not
     * make the unused one seem the fastest.
     */
    private PlanInput apply(PlanInput input, Function<Samples, @Nullable Correction> choice) {
        if (samples.isEmpty()) {
            return input;
        }
        NavigableMap<Double, PlanWorker> measured = new TreeMap<>();
        List<PlanWorker> workers = new ArrayList<>();
        for (PlanWorker worker : input.workers()) {
            SortedMap<String, Correction> own = new TreeMap<>();
            samples.row(worker.id())
                    .forEach((id, some) -> own.compute(id, (_, _) -> choice.apply(some)));
            workers.add(worker.withCorrections(own));
            if (!own.isEmpty()) {
                measured.put(claim(worker), workers.getLast());
            }
        }
        Map<Boolean, List<PlanWorker>> kinds =
                workers.stream()
                        .filter(worker -> !worker.corrections().isEmpty())
                        .sorted(Comparator.comparingDouble(ObservedSpeeds::slowdown))
                        .collect(Collectors.partitioningBy(ObservedSpeeds::hasGpu));
        workers.replaceAll(worker -> {
            if (!worker.corrections().isEmpty()) {
                return worker;
            }
            var like =
                    measured.subMap(claim(worker) / SIMILAR, true, claim(worker) * SIMILAR, true)
                            .firstEntry();
            if (like != null) {
                return worker.withCorrections(like.getValue().corrections());
            }
            List<PlanWorker> kind = kinds.getOrDefault(hasGpu(worker), List.of());
            return kind.size() > 1 ? worker.withCorrections(kind.getFirst().corrections()) : worker;
        });
        return input.withWorkers(workers);
    }

    private static boolean hasGpu(PlanWorker worker) {
        return worker.hardware().gpuBytes() > 0;
    }

    private static double slowdown(PlanWorker worker) {
        return worker.corrections().values().stream()
                .mapToDouble(Correction::token)
                .average()
                .orElse(1);
    }

    private static double claim(PlanWorker worker) {
        return (double) worker.hardware().bytesPerSecond();
    }
}
