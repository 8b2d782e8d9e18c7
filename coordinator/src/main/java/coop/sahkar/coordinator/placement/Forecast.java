package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.cost.Turn;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.IntPredicate;
import java.util.function.ToDoubleFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * What the planner expects of a model in a pool, by its cost model.
 *
 * @param contextTokens the context that it gets; 0 if it does not fit
 * @param missingBytes about the memory that its wanted context needs in addition; 0 if none
 * @param shortfall why it does not fit, with a remedy; empty if it fits
 * @param addedDonors if it does not fit, the further donors like the present median one that give
 *     it its wanted context, and that the times assume; otherwise 0, and 0 if no number of them
 *     helps
 * @param tokensPerSecond the speed of one chat that fills half the context; 0 if unknown
 * @param firstTurnTokens the length of the prompt that {@code firstTurnSeconds} is for
 * @param downloadSeconds the time in which homes download their shards from a hub, side by side
 * @param redundant whether it would survive the loss of any one worker
 * @param turn the typical turn of a published model; null if none is known
 */
public record Forecast(
        int contextTokens,
        long missingBytes,
        String shortfall,
        int addedDonors,
        double tokensPerSecond,
        int firstTurnTokens,
        double firstTurnSeconds,
        double downloadSeconds,
        boolean redundant,
        @Nullable Turn turn,
        double turnSeconds) {
    /** An agent's first prompt. */
    private static final int FIRST_TURN_TOKENS = 40_000;

    private static final int MAX_ADDED_DONORS = 64;

    /** The latency to a donor who has not joined yet. */
    private static final long HOME_MICROS = 30_000;

    private static final String ADDED_DONOR = "~donor-";

    /**
     * Plans a model beside the pinned ones. A published model of the same name counts as replaced,
     * unless it has the same sizes and context: then the forecast is for its present chain.
     */
    public static Forecast of(PlanInput pool, PlanModel candidate) {
        PlanModel model =
                pool.models().stream()
                        .filter(published ->
                                published.name().equals(candidate.name())
                                        && published
                                                .footprint()
                                                .blockBytes()
                                                .equals(candidate.footprint().blockBytes())
                                        && published.sessionPositions()
                                                == candidate.sessionPositions())
                        .filter(new ActiveShards(pool)::isServed)
                        .findFirst()
                        .orElse(candidate);
        PlanInput input = besidePinned(pool, model);
        Layout now = Layout.foresee(input).complete();
        ModelAllocation present = now.model(model.id());
        boolean fits = !present.primary().isEmpty();
        int added = fits ? 0 : donorsNeeded(input, model);
        Layout layout = added == 0 ? now : Layout.foresee(withDonors(input, added));
        ModelAllocation placed = layout.model(model.id());
        int context = Math.min(placed.kvCells(), model.sessionPositions());
        ToDoubleFunction<Turn> seconds = turn -> layout.pipeline(placed, turn).nanos(turn) / 1e9;
        int firstTurnTokens = Math.min(FIRST_TURN_TOKENS, context / 2 * 3 / 2);
        long downloadBytes =
                placed.primary().stream()
                        .filter(shard -> shard.worker().missingBytes(placed, shard.span()) > 0)
                        .mapToLong(shard -> placed.costs().weightBytes(shard.span()))
                        .max()
                        .orElse(0);
        Turn typical = model.workload().turn();
        return new Forecast(
                fits ? context : 0,
                present.missingBytes,
                now.shortfalls().getOrDefault(model.id(), ""),
                added,
                placed.primary().isEmpty()
                        ? 0
                        : 1 / seconds.applyAsDouble(Turn.tokenAt(context / 2)),
                firstTurnTokens,
                seconds.applyAsDouble(new Turn(0, firstTurnTokens, 0)),
                downloadBytes / SpanCosts.DOWNLINK_BYTES_PER_SECOND,
                fits && present.criticalWorkers() == 0,
                typical,
                typical == null ? 0 : seconds.applyAsDouble(typical));
    }

    /**
     * Returns, by worker id, the shards of the chain that a model would get, as far as their
     * workers can prefetch them beside all that they store.
     */
    public static SortedMap<String, List<Span>> prefetches(
            PlanInput pool, ModelRecord record, PoolState state) {
        PlanModel model = PlanInputBuilder.toPlanModel(record, state, true, new WorkloadMeter());
        SortedMap<String, List<Span>> spans = new TreeMap<>();
        Map<String, Long> diskBytes = new TreeMap<>();
        for (PlannedShard shard : foresee(besidePinned(pool, model), model).primary()) {
            WorkerAllocation worker = shard.worker();
            long bytes =
                    diskBytes.computeIfAbsent(worker.id(), _ -> storedBytes(pool, worker))
                            + model.footprint().weightBytes(shard.span());
            if (worker.spec().diskHolds(bytes)) {
                diskBytes.put(worker.id(), bytes);
                spans.computeIfAbsent(worker.id(), _ -> new ArrayList<>()).add(shard.span());
            }
        }
        return spans;
    }

    private static long storedBytes(PlanInput pool, WorkerAllocation worker) {
        return pool.published().stream()
                .flatMapToLong(model ->
                        worker.storedSpans(model.id()).stream()
                                .filter(model.cuts()::allow)
                                .mapToLong(model.footprint()::weightBytes))
                .sum();
    }

    private static PlanInput besidePinned(PlanInput pool, PlanModel model) {
        Stream<PlanModel> pinned =
                pool.models().stream()
                        .filter(other -> !other.onDemand() && !other.name().equals(model.name()));
        return pool.withModels(Stream.concat(pinned, Stream.of(model)).toList());
    }

    private static ModelAllocation foresee(PlanInput input, PlanModel model) {
        return Layout.foresee(input).model(model.id());
    }

    private static int donorsNeeded(PlanInput input, PlanModel model) {
        IntPredicate suffices = count -> foresee(withDonors(input, count), model).missingBytes == 0;
        if (input.workers().isEmpty() || !suffices.test(MAX_ADDED_DONORS)) {
            return 0;
        }
        int tooFew = 0;
        int enough = MAX_ADDED_DONORS;
        while (tooFew + 1 < enough) {
            int middle = (tooFew + enough) / 2;
            if (suffices.test(middle)) {
                enough = middle;
            } else {
                tooFew = middle;
            }
        }
        return enough;
    }

    private static PlanInput withDonors(PlanInput input, int count) {
        List<PlanWorker> bySize =
                input.workers().stream()
                        .sorted(Comparator.comparingLong(PlanWorker::lentBytes))
                        .toList();
        List<PlanWorker> workers = new ArrayList<>(input.workers());
        for (int i = 0; i < count; i++) {
            PlanWorker like = bySize.get(bySize.size() / 2);
            workers.add(
                    new PlanWorker(
                                    ADDED_DONOR + i,
                                    like.memoryBytes(),
                                    like.bytesPerSecond(),
                                    like.release())
                            .withGpus(like.gpus())
                            .withTraits(like.traits())
                            .withCorrections(like.corrections()));
        }
        return input.withWorkers(workers)
                .withDistances((from, to) ->
                        from.startsWith(ADDED_DONOR) || to.startsWith(ADDED_DONOR)
                                ? HOME_MICROS
                                : input.distances().micros(from, to));
    }
}
