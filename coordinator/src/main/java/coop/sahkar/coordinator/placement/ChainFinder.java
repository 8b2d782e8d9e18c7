package coop.sahkar.coordinator.placement;

import com.google.common.collect.Collections2;
import com.google.common.collect.Sets;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.ToDoubleFunction;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Searches for the cheapest chain over a range of layers. A candidate is an order of workers, which
 * {@link LayerSplitter} splits exactly. The search starts from the most efficient workers of each
 * region, from the largest ones and from the shards on disks, and then climbs: it drops, replaces,
 * inserts and reorders workers while that lowers the cost. Among a few workers, it also tries every
 * order. Deterministic and bounded.
 */
final class ChainFinder {
    /** A climb among so few workers often has no step that fits, and they have only 64 orders. */
    static final int MAX_EXHAUSTIVE_WORKERS = 4;

    /** Of a large pool, this many of the fastest workers are considered, and the largest. */
    private static final int MAX_FASTEST = 128;

    private static final int MAX_REGIONS = 8;

    /** Workers are in different regions if a hop between them takes longer. */
    private static final double REGION_NANOS = 25e6;

    /** In a larger pool the best starting orders are nearly optimal, so only a few are improved. */
    private static final int SMALL_POOL_WORKERS = 24;

    private static final int LARGE_POOL_CLIMBS = 3;

    private static final int MAX_ORDERS_PER_CLIMB = 600;

    /** The workers that a climb may bring in. */
    private static final int MAX_OUTSIDERS = 8;

    private final StageCosts costs;
    private final LayerSplitter splitter;
    private final LayerSplitter promptSplitter;
    private final int minStages;
    private final int maxStages;
    private final List<WorkerAllocation> workers;
    private final Map<List<WorkerAllocation>, LayerSplitter.Split> tried = new LinkedHashMap<>();

    /** By worker, the time of each span that fits it, by its length less one. */
    private final Map<WorkerAllocation, double[]> times = new LinkedHashMap<>();

    private final List<Start> starts = new ArrayList<>();

    /** A starting order, and the workers to bring in, best first. */
    private record Start(LayerSplitter.Split split, List<WorkerAllocation> ranking) {}

    /**
     * Creates a finder for one search.
     *
     * @param workers those that can load the model, sorted by id
     */
    ChainFinder(StageCosts costs, Span range, List<WorkerAllocation> workers, int minStages) {
        this.costs = costs;
        this.splitter = new LayerSplitter(costs, range, false);
        this.promptSplitter = new LayerSplitter(costs, range, true);
        this.workers = workers;
        this.minStages = minStages;
        this.maxStages = Math.min(splitter.units(), Limits.MAX_STAGES);
    }

    /** Returns the best chain found, or empty if the layers do not fit. */
    Optional<Chain> find() {
        List<WorkerAllocation> largest =
                sorted(workers, worker -> -costs.of(worker).roomBytes()).stream()
                        .limit(maxStages + MAX_OUTSIDERS)
                        .toList();
        if (workers.size() < minStages || !mayFit(largest)) {
            return Optional.empty();
        }
        Set<WorkerAllocation> shortlist = new LinkedHashSet<>(largest);
        long unitBytes =
                costs.model().costs().memoryBytes(splitter.span(0, 1), costs.kvCells()) / 2;
        sorted(workers, worker -> -worker.bytesPerSecond()).stream()
                .filter(worker -> costs.of(worker).roomBytes() >= unitBytes)
                .limit(MAX_FASTEST)
                .forEach(shortlist::add);
        List<WorkerAllocation> efficient = sorted(shortlist, worker -> nanosPerUnit(worker, 0));
        startFromDisks(efficient);
        start(efficient);
        List<WorkerAllocation> centers = new ArrayList<>();
        for (WorkerAllocation center : efficient) {
            if (centers.size() < MAX_REGIONS
                    && centers.stream()
                            .allMatch(other ->
                                    costs.hopNanos(other, center)
                                            > costs.latencyNanos(REGION_NANOS))) {
                centers.add(center);
                List<WorkerAllocation> ranking =
                        sorted(
                                shortlist,
                                worker -> nanosPerUnit(worker, costs.hopNanos(center, worker)));
                Predicate<WorkerAllocation> near =
                        worker ->
                                costs.hopNanos(center, worker) <= costs.latencyNanos(REGION_NANOS);
                start(ranking);
                start(ranking.stream().sorted(Comparator.comparing(near.negate()::test)).toList());
                start(ranking.stream().filter(near).toList());
            }
        }
        start(largest);
        start(sorted(shortlist, worker -> -worker.bytesPerSecond()));
        starts.sort(
                Comparator.comparingInt((Start start) -> start.split().missingUnits())
                        .thenComparingLong(start ->
                                start.split().chain() == null
                                        ? 0
                                        : Math.round(start.split().chain().cost())));
        int climbs = workers.size() <= SMALL_POOL_WORKERS ? starts.size() : LARGE_POOL_CLIMBS;
        return Stream.concat(
                        starts.stream().limit(climbs).map(start -> climb(start, largest)),
                        exhaustiveOrders().stream().map(this::split))
                .reduce((best, next) -> next.isBetterThan(best) ? next : best)
                .map(LayerSplitter.Split::chain);
    }

    /** Returns every order of an allowed length; none if there are too many workers. */
    private List<List<WorkerAllocation>> exhaustiveOrders() {
        if (workers.size() > MAX_EXHAUSTIVE_WORKERS) {
            return List.of();
        }
        return Sets.powerSet(new LinkedHashSet<>(workers)).stream()
                .filter(chosen -> chosen.size() >= minStages && chosen.size() <= maxStages)
                .flatMap(chosen -> Collections2.permutations(chosen).stream())
                .toList();
    }

    private static List<WorkerAllocation> sorted(
            Collection<WorkerAllocation> some, ToDoubleFunction<WorkerAllocation> key) {
        record Keyed(WorkerAllocation worker, double key) {}
        return some.stream()
                .map(worker -> new Keyed(worker, key.applyAsDouble(worker)))
                .sorted(
                        Comparator.comparingDouble(Keyed::key)
                                .thenComparingInt(keyed -> keyed.worker().index()))
                .map(Keyed::worker)
                .toList();
    }

    /** A quick test that spares most searches which must fail. */
    private boolean mayFit(List<WorkerAllocation> largest) {
        long room =
                largest.stream()
                        .mapToLong(worker -> Math.max(0, costs.of(worker).roomBytes()))
                        .sum();
        Span range = splitter.span(0, splitter.units());
        ModelFootprint footprint = costs.model().spec().footprint();
        return room
                        >= footprint.blockBytes().sum(range)
                                + footprint.cacheBytes(range, costs.kvCells(), KvMode.Q8)
                || !workers.stream().allMatch(WorkerAllocation::isReporting);
    }

    /** Measures spans that begin after the head, which needs more memory than other stages. */
    private double[] times(WorkerAllocation worker) {
        return times.computeIfAbsent(
                worker,
                _ -> {
                    int from = Math.min(1, splitter.units() - 1);
                    return IntStream.rangeClosed(from + 1, splitter.units())
                            .mapToObj(to -> splitter.span(from, to))
                            .takeWhile(costs.of(worker)::fits)
                            .map(span -> costs.of(worker).time(span, costs.turn()))
                            .mapToDouble(time -> time.perToken(costs.turn()))
                            .toArray();
                });
    }

    /** Returns the number of units with which a worker's time per unit, with its hop, is least. */
    private int bestUnits(WorkerAllocation worker, double hopNanos) {
        double[] nanos = times(worker);
        int best = Math.min(1, nanos.length);
        for (int units = 2; units <= nanos.length; units++) {
            best =
                    (nanos[units - 1] + hopNanos) / units <= (nanos[best - 1] + hopNanos) / best
                            ? units
                            : best;
        }
        return best;
    }

    private double nanosPerUnit(WorkerAllocation worker, double hopNanos) {
        double hop = Math.max(hopNanos, costs.model().costs().hopNanos(0));
        int units = bestUnits(worker, hop);
        double shared = worker.shards().size() > worker.shardCount(costs.model()) ? 1 : 0;
        return units == 0
                ? Double.MAX_VALUE
                : Math.rint((times(worker)[units - 1] + hop) / units) + shared;
    }

    /** Starts from the best of ever longer prefixes of a ranking. */
    private void start(List<WorkerAllocation> ranking) {
        LayerSplitter.Split best = null;
        int room = 1;
        int efficientUnits = 0;
        int longest = Math.min(maxStages, ranking.size());
        for (int count = 1; count <= longest; count++) {
            WorkerAllocation worker = ranking.get(count - 1);
            room += times(worker).length;
            efficientUnits += bestUnits(worker, costs.model().costs().hopNanos(0));
            if (count >= minStages && (room >= splitter.units() || count == longest)) {
                LayerSplitter.Split split = split(shortRing(ranking.subList(0, count)));
                best = best == null || split.isBetterThan(best) ? split : best;
                if (best.chain() != null && efficientUnits >= splitter.units()) {
                    break;
                }
            }
        }
        addStart(best, ranking);
    }

    private void addStart(LayerSplitter.@Nullable Split split, List<WorkerAllocation> ranking) {
        if (split != null
                && starts.stream()
                        .noneMatch(start ->
                                start.split().order().equals(split.order())
                                        && start.ranking().size() == ranking.size())) {
            starts.add(new Start(split, ranking));
        }
    }

    /**
     * Starts from the workers that have the layers, with others inserted where layers are missing.
     */
    private void startFromDisks(List<WorkerAllocation> efficient) {
        ModelAllocation model = costs.model();
        Span range = splitter.span(0, splitter.units());
        List<Chain.Stage> stored = new ArrayList<>();
        for (WorkerAllocation worker : workers) {
            Set<Span> spans = new TreeSet<>(worker.spansOfAllVersions(model));
            worker.shards().stream()
                    .filter(shard -> shard.model() == model)
                    .forEach(shard -> spans.add(shard.span()));
            spans.stream()
                    .filter(model.spec().cuts()::allow)
                    .forEach(span -> stored.add(new Chain.Stage(worker, span)));
        }
        if (stored.isEmpty() || range.length() < model.blockCount()) {
            return;
        }
        List<WorkerAllocation> outsiders =
                sorted(efficient, worker -> worker.shardOf(model) == null ? 0 : 1);
        List<Chain.Stage> fitting =
                stored.stream()
                        .filter(stage -> costs.of(stage.worker()).fits(stage.span()))
                        .toList();
        for (List<Chain.Stage> shards :
                fitting.size() < stored.size() ? List.of(fitting, stored) : List.of(stored)) {
            List<WorkerAllocation> order = fillGaps(new StoredChains(costs, shards).withGaps());
            for (int i = 0; order.size() < minStages && i < outsiders.size(); i++) {
                if (!order.contains(outsiders.get(i))) {
                    order.add(outsiders.get(i));
                }
            }
            if (!order.isEmpty() && order.size() >= minStages && order.size() <= maxStages) {
                addStart(split(order), efficient);
            }
        }
    }

    /** Returns the workers of some stages, and for each gap those that take it most cheaply. */
    private List<WorkerAllocation> fillGaps(List<Chain.Stage> stages) {
        Cuts cuts = costs.model().spec().cuts();
        List<WorkerAllocation> order = new ArrayList<>();
        List<WorkerAllocation> unused = new ArrayList<>(workers);
        stages.forEach(stage -> unused.remove(stage.worker()));
        int unit = 0;
        for (int i = 0; i <= stages.size(); i++) {
            int end = i < stages.size() ? cuts.unitOf(stages.get(i).span().first()) : cuts.units();
            for (int to = end; unit < to && order.size() < maxStages; to = unit + (to - unit) / 2) {
                Span span = cuts.span(unit, to);
                Optional<WorkerAllocation> filler =
                        unused.stream()
                                .filter(worker -> costs.of(worker).fits(span))
                                .min(
                                        Comparator.comparingDouble(worker ->
                                                costs.of(worker).price(span)
                                                        + (order.isEmpty()
                                                                ? 0
                                                                : costs.hopNanos(
                                                                        order.getLast(), worker))));
                if (filler.isPresent()) {
                    unused.remove(filler.get());
                    order.add(filler.get());
                    unit = to;
                    to = 2 * end - unit; // The next attempt is the rest of the gap.
                }
            }
            if (i < stages.size()) {
                order.add(stages.get(i).worker());
                unit = cuts.unitOf(stages.get(i).span().end());
            }
        }
        return order;
    }

    /** Orders workers by going to the nearest one each time, and by id among equals. */
    private List<WorkerAllocation> shortRing(List<WorkerAllocation> chosen) {
        List<WorkerAllocation> left = new ArrayList<>(sorted(chosen, _ -> 0));
        List<WorkerAllocation> ring = new ArrayList<>(List.of(left.removeFirst()));
        while (!left.isEmpty()) {
            WorkerAllocation nearest =
                    Collections.min(
                            left,
                            Comparator.comparingDouble(
                                    next -> costs.hopNanos(ring.getLast(), next)));
            left.remove(nearest);
            ring.add(nearest);
        }
        return ring;
    }

    private LayerSplitter.Split split(List<WorkerAllocation> order) {
        return tried.computeIfAbsent(order, this::bestSplit);
    }

    /** A split for pipelined prompts gains nothing if a link sets their pace, so both are tried. */
    private LayerSplitter.Split bestSplit(List<WorkerAllocation> order) {
        LayerSplitter.Split serial = splitter.split(order);
        if (serial.chain() == null || costs.turn().promptTokens() == 0) {
            return serial;
        }
        LayerSplitter.Split pipelined = promptSplitter.split(order);
        return pipelined.isBetterThan(serial) ? pipelined : serial;
    }

    private LayerSplitter.Split climb(Start start, List<WorkerAllocation> largest) {
        LayerSplitter.Split best = start.split();
        int limit = tried.size() + MAX_ORDERS_PER_CLIMB;
        for (boolean improved = true; improved; ) {
            List<WorkerAllocation> order = best.order();
            List<WorkerAllocation> outsiders =
                    Stream.concat(
                                    start.ranking().stream()
                                            .filter(worker -> !order.contains(worker))
                                            .limit(MAX_OUTSIDERS - 2),
                                    largest.stream()
                                            .filter(worker ->
                                                    !order.contains(worker)
                                                            && start.ranking().contains(worker)))
                            .distinct()
                            .limit(MAX_OUTSIDERS)
                            .toList();
            improved = false;
            for (List<WorkerAllocation> neighbor : neighbors(order, outsiders)) {
                if (tried.size() < limit && split(neighbor).isBetterThan(best)) {
                    best = split(neighbor);
                    improved = true;
                }
            }
        }
        return best;
    }

    private List<List<WorkerAllocation>> neighbors(
            List<WorkerAllocation> order, List<WorkerAllocation> outsiders) {
        List<List<WorkerAllocation>> all = new ArrayList<>();
        Consumer<Consumer<List<WorkerAllocation>>> add =
                change -> {
                    List<WorkerAllocation> changed = new ArrayList<>(order);
                    change.accept(changed);
                    if (changed.size() >= minStages && changed.size() <= maxStages) {
                        all.add(changed);
                    }
                };
        int size = order.size();
        IntStream.range(0, size).forEach(i -> add.accept(list -> list.remove(i)));
        for (WorkerAllocation outsider : outsiders) {
            IntStream.range(0, size).forEach(i -> add.accept(list -> list.set(i, outsider)));
            IntStream.rangeClosed(0, size)
                    .forEach(i -> add.accept(list -> list.add(size - i, outsider)));
        }
        IntStream.range(1, size).forEach(i -> add.accept(list -> Collections.rotate(list, i)));
        IntStream.range(0, size)
                .forEach(i ->
                        IntStream.rangeClosed(i + 2, size)
                                .forEach(end -> {
                                    add.accept(list -> Collections.reverse(list.subList(i, end)));
                                    add.accept(list -> Collections.rotate(list.subList(i, end), 1));
                                    add.accept(
                                            list -> Collections.rotate(list.subList(i, end), -1));
                                }));
        return all;
    }
}
