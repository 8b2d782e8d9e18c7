package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import java.util.Arrays;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.ToDoubleBiFunction;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** One chat's tokens per second by the cost model, on rings that are found without the planner. */
final class ChatSpeeds {
    private static final double NONE = Double.POSITIVE_INFINITY;

    private final PlanModel model;
    private final SpanCosts costs;
    private final int cells;
    private final List<WorkerAllocation> workers;

    ChatSpeeds(PlanModel model, int cells, List<PlanWorker> workers) {
        this.model = model;
        this.costs = new SpanCosts(model, List.of(KvMode.F16));
        this.cells = cells;
        this.workers =
                workers.stream()
                        .map(worker -> new WorkerAllocation(worker, 0, List.of(), 0))
                        .toList();
    }

    private double nanos(WorkerAllocation worker, Span span) {
        return costs.memoryBytes(span, cells, worker) > worker.memoryBytes()
                ? NONE
                : costs.time(span, cells, worker).decode();
    }

    private double hop(WorkerAllocation from, WorkerAllocation to) {
        return from == to ? 0 : costs.hopNanos(RealSizeModels.REGIONS.micros(from.id(), to.id()));
    }

    /** The best ring of distinct workers among the shards of a placement that hold the context. */
    double of(Placement placement) {
        Map<Chain.Stage, Double> stages = new LinkedHashMap<>();
        workers.forEach(worker ->
                placement.of(worker.id()).stream()
                        .filter(shard -> shard.kvCells() >= cells)
                        .forEach(shard ->
                                stages.put(
                                        new Chain.Stage(worker, shard.span()),
                                        nanos(worker, shard.span()))));
        double best = NONE;
        for (Chain.Stage head : stages.keySet()) {
            if (head.span().isHead()) {
                best =
                        close(
                                stages,
                                List.of(head),
                                nanos(head.worker(), head.span()),
                                best,
                                new LinkedHashMap<>());
            }
        }
        return 1e9 / best;
    }

    /**
     * Extends a path in every way, and returns the best time so far.
     *
     * @param reached the best time to each stage on a path whose workers hold nothing else
     */
    private double close(
            Map<Chain.Stage, Double> stages,
            List<Chain.Stage> path,
            double nanos,
            double bound,
            Map<Chain.Stage, Double> reached) {
        Chain.Stage last = path.getLast();
        if (nanos >= Math.min(bound, reached.getOrDefault(last, NONE))) {
            return bound;
        }
        if (last.span().isTail(model.cuts().blockCount())) {
            return Math.min(bound, nanos + hop(last.worker(), path.getFirst().worker()));
        }
        if (stages.keySet().stream().filter(stage -> isOn(path, stage)).count() == path.size()) {
            reached.put(last, nanos);
        }
        double best = bound;
        for (Map.Entry<Chain.Stage, Double> entry : stages.entrySet()) {
            Chain.Stage next = entry.getKey();
            if (next.span().first() == last.span().end() && !isOn(path, next)) {
                best =
                        close(
                                stages,
                                Stream.concat(path.stream(), Stream.of(next)).toList(),
                                nanos + entry.getValue() + hop(last.worker(), next.worker()),
                                best,
                                reached);
            }
        }
        return best;
    }

    private static boolean isOn(List<Chain.Stage> path, Chain.Stage stage) {
        return path.stream().anyMatch(earlier -> earlier.worker() == stage.worker());
    }

    /** Fills the fastest workers of each set of regions, a unit at a time where it costs least. */
    double greedy() {
        double best = NONE;
        for (String regions : List.of("0", "1", "2", "01", "02", "12", "012")) {
            List<WorkerAllocation> fastest =
                    workers.stream()
                            .filter(worker ->
                                    regions.indexOf(RealSizeModels.region(worker.id())) >= 0)
                            .sorted(Comparator.comparingLong(worker -> -worker.bytesPerSecond()))
                            .toList();
            for (int count = 1; count <= Math.min(12, fastest.size()); count++) {
                best =
                        Math.min(
                                best,
                                fill(
                                        fastest.stream()
                                                .limit(count)
                                                .sorted(
                                                        Comparator.comparingInt(worker ->
                                                                RealSizeModels.region(worker.id())))
                                                .toList()));
            }
        }
        return 1e9 / best;
    }

    private double fill(List<WorkerAllocation> ring) {
        int units = model.cuts().units();
        int[] held = new int[ring.size()];
        Arrays.fill(held, 1);
        ToDoubleBiFunction<Integer, Integer> nanos =
                (stage, count) -> {
                    int first = stage == 0 ? 0 : stage == held.length - 1 ? units - count : 1;
                    return nanos(ring.get(stage), model.cuts().span(first, first + count));
                };
        for (int left = units - held.length; left > 0; left--) {
            int pick =
                    IntStream.range(0, held.length)
                            .boxed()
                            .min(
                                    Comparator.comparingDouble(i ->
                                            nanos.applyAsDouble(i, held[i] + 1)
                                                    - nanos.applyAsDouble(i, held[i])))
                            .orElseThrow();
            held[pick]++;
        }
        return IntStream.range(0, held.length)
                .mapToDouble(i ->
                        nanos.applyAsDouble(i, held[i])
                                + hop(ring.get(i), ring.get((i + 1) % held.length)))
                .sum();
    }

    /** The best of all rings and splits, by dynamic programming over the sets of workers. */
    double optimum() {
        int units = model.cuts().units();
        double[][][] table = new double[workers.size()][units][units + 1];
        for (int w = 0; w < table.length; w++) {
            for (int from = 0; from < units; from++) {
                for (int to = from + 1; to <= units; to++) {
                    table[w][from][to] = nanos(workers.get(w), model.cuts().span(from, to));
                }
            }
        }
        return 1e9
                / IntStream.range(0, table.length)
                        .mapToDouble(head -> optimum(table, head))
                        .min()
                        .orElseThrow();
    }

    private double optimum(double[][][] table, int head) {
        int count = table.length;
        int units = model.cuts().units();
        double[][][] reach = new double[1 << count][count][units + 1];
        Arrays.stream(reach).flatMap(Arrays::stream).forEach(row -> Arrays.fill(row, NONE));
        System.arraycopy(table[head][0], 1, reach[1 << head][head], 1, units);
        double best = NONE;
        for (int set = 1; set < reach.length; set++) {
            for (int last = 0; last < count; last++) {
                double[] ends = reach[set][last];
                best = Math.min(best, ends[units] + hop(workers.get(last), workers.get(head)));
                for (int next = 0; next < count; next++) {
                    double hop = hop(workers.get(last), workers.get(next));
                    double[] longer = reach[set | 1 << next][next];
                    for (int from = 1; (set & 1 << next) == 0 && from < units; from++) {
                        for (int to = from + 1;
                                ends[from] < best && to <= units && table[next][from][to] < NONE;
                                to++) {
                            longer[to] =
                                    Math.min(longer[to], ends[from] + hop + table[next][from][to]);
                        }
                    }
                }
            }
        }
        return best;
    }
}
