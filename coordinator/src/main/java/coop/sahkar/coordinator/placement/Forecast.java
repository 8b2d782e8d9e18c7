package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.IntPredicate;
import java.util.stream.Stream;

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
        boolean redundant) {
    /** An agent's first prompt. */
    private static final int FIRST_TURN_TOKENS = 40_000;

    private static final int MAX_ADDED_DONORS = 64;

    /** The latency to a donor who has not joined yet. */
    private static final long HOME_MICROS = 30_000;

    private static final String ADDED_DONOR = "~donor-";

    /** Plans a model beside the pinned ones. A model of the same name counts as replaced. */
    public static Forecast of(PlanInput pool, PlanModel model) {
        PlanInput input = besidePinned(pool, model);
        ModelAllocation present = foresee(input, model);
        Plan plan = Planner.plan(input);
        boolean fits = !present.primary().isEmpty();
        int added = fits ? 0 : donorsNeeded(input, model);
        PlanInput grown = withDonors(input, added);
        ModelAllocation placed = added == 0 ? present : foresee(grown, model);
        int firstTurnTokens =
                Math.min(FIRST_TURN_TOKENS, placed.costs().typicalDepth(placed.kvCells()) * 3 / 2);
        return new Forecast(
                fits ? Math.min(present.kvCells(), model.sessionPositions()) : 0,
                present.missingBytes(),
                fits ? "" : plan.shortfalls().getOrDefault(model.id(), ""),
                added,
                tokensPerSecond(placed, grown.distances()),
                firstTurnTokens,
                prefillSeconds(placed, grown.distances(), firstTurnTokens),
                placed.primary().stream()
                                .mapToLong(shard ->
                                        shard.worker().missingBytes(placed, shard.span()) == 0
                                                ? 0
                                                : placed.costs().weightBytes(shard.span()))
                                .max()
                                .orElse(0)
                        / SpanCosts.DOWNLINK_BYTES_PER_SECOND,
                fits && isRedundant(Planner.plan(input.afterApplying(plan)), model));
    }

    /**
     * Returns, by worker id, the shards of the chain that a model would get, as far as their
     * workers can prefetch them beside all that they store.
     */
    public static SortedMap<String, List<Span>> prefetches(
            PlanInput pool, ModelRecord record, PoolState state) {
        PlanModel model = PlanInputBuilder.toPlanModel(record, state, true, 1);
        SortedMap<String, List<Span>> spans = new TreeMap<>();
        Map<String, Long> diskBytes = new TreeMap<>();
        for (PlannedShard shard : foresee(besidePinned(pool, model), model).primary()) {
            WorkerAllocation worker = shard.worker();
            long bytes =
                    diskBytes.computeIfAbsent(worker.id(), _ -> storedBytes(pool, worker))
                            + model.footprint().weightBytes(shard.span());
            if (worker.supportsPrefetch() && worker.diskHolds(bytes)) {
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
        return KvCacheSizer.cap(pool.withModels(Stream.concat(pinned, Stream.of(model)).toList()));
    }

    private static ModelAllocation foresee(PlanInput input, PlanModel model) {
        return Objects.requireNonNull(Planner.foresee(input).get(model.id()));
    }

    private static int donorsNeeded(PlanInput input, PlanModel model) {
        IntPredicate suffices =
                count -> foresee(withDonors(input, count), model).missingBytes() == 0;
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
                        .sorted(Comparator.comparingLong(w -> w.memoryBytes() + w.gpus().bytes()))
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
                            .withTraits(like.traits()));
        }
        return input.withWorkers(workers)
                .withDistances((from, to) ->
                        from.startsWith(ADDED_DONOR) || to.startsWith(ADDED_DONOR)
                                ? HOME_MICROS
                                : input.distances().micros(from, to));
    }

    private static double tokensPerSecond(ModelAllocation model, Distances distances) {
        List<PlannedShard> chain = model.primary();
        double nanos = 0;
        for (int i = 0; i < chain.size(); i++) {
            PlannedShard shard = chain.get(i);
            nanos += model.costs().time(shard.span(), shard.kvCells(), shard.worker()).decode();
            nanos +=
                    chain.size() == 1
                            ? 0
                            : model.costs()
                                    .hopNanos(
                                            distances.micros(
                                                    shard.worker().id(),
                                                    chain.get((i + 1) % chain.size())
                                                            .worker()
                                                            .id()));
        }
        return nanos == 0 ? 0 : 1e9 / nanos;
    }

    /** Stages and links work as a pipeline, so the slowest of them decides. */
    private static double prefillSeconds(ModelAllocation model, Distances distances, int tokens) {
        List<PlannedShard> chain = model.primary();
        double rowNanos = 0;
        for (int i = 0; i < chain.size(); i++) {
            PlannedShard shard = chain.get(i);
            rowNanos =
                    Math.max(
                            rowNanos,
                            model.costs()
                                    .time(
                                            shard.span(),
                                            shard.kvCells(),
                                            shard.worker(),
                                            0,
                                            tokens / 2)
                                    .prefill());
            if (i > 0) {
                rowNanos =
                        Math.max(
                                rowNanos,
                                model.costs()
                                        .uploadNanos(
                                                distances.micros(
                                                        chain.get(i - 1).worker().id(),
                                                        shard.worker().id())));
            }
        }
        return rowNanos * tokens / 1e9;
    }

    private static boolean isRedundant(Plan plan, PlanModel model) {
        Map<String, List<Span>> spans = new TreeMap<>();
        plan.assignments()
                .forEach((worker, shards) ->
                        shards.stream()
                                .filter(shard -> shard.modelId().equals(model.id()))
                                .forEach(shard ->
                                        spans.computeIfAbsent(worker, _ -> new ArrayList<>())
                                                .add(shard.span())));
        return !spans.isEmpty()
                && spans.keySet().stream()
                        .allMatch(lost ->
                                Chains.minStages(
                                                model.cuts().blockCount(),
                                                spans.entrySet().stream()
                                                        .filter(held -> !held.getKey().equals(lost))
                                                        .flatMap(held -> held.getValue().stream())
                                                        .toList())
                                        > 0);
    }
}
