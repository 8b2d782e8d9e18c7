package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Finds a chain (one complete copy) for an unplaced model: the fewest stages that fit, but at least
 * the requested number, then the fastest. With few workers it tries several plausible selections
 * and orders, among them the shortest ring, and computes the exact split for each. With many it
 * splits the model evenly, as coarsely as still lets most of the pool's speed be used, so that
 * spans are interchangeable and small workers can contribute.
 */
final class ChainFinder {
    /** With up to this many workers, the split is fitted to each worker. */
    static final int MAX_FITTED_WORKERS = 16;

    /** The share of the pool's speed that an even split must be able to use. */
    private static final double MIN_USABLE_SPEED_SHARE = 0.85;

    private static final long NANOS_PER_MICRO = 1_000;

    private final ModelAllocation model;
    private final List<WorkerAllocation> workers;
    private final Cuts cuts;
    private final int kvCells;
    private final Distances distances;

    /** Element n is the total speed of those among the first n workers that can load the model. */
    private final double[] speedPrefixSums;

    /**
     * Creates a finder for one model.
     *
     * @param workers the candidate workers, most free memory first
     */
    ChainFinder(
            ModelAllocation model,
            List<WorkerAllocation> workers,
            int kvCells,
            Distances distances) {
        this.distances = distances;
        this.model = model;
        this.workers = workers;
        this.cuts = model.spec().cuts();
        this.kvCells = kvCells;
        this.speedPrefixSums = new double[workers.size() + 1];
        for (int i = 0; i < workers.size(); i++) {
            WorkerAllocation worker = workers.get(i);
            speedPrefixSums[i + 1] =
                    speedPrefixSums[i]
                            + (worker.canLoad(model.spec()) ? worker.bytesPerSecond() : 0);
        }
    }

    /** Returns the minimum number of stages, given the number of eligible workers. */
    static int minStages(PlanModel model, int workerCount) {
        int requested = Math.max(1, model.minStages());
        return Math.max(1, Math.min(requested, Math.min(workerCount, model.cuts().units())));
    }

    /** Returns the best chain, or empty if the model does not fit. */
    Optional<Chain> find(int minStages) {
        return workers.size() <= MAX_FITTED_WORKERS ? findFitted(minStages) : findEven(minStages);
    }

    private Optional<Chain> findFitted(int minStages) {
        int maxStages = Math.min(workers.size(), cuts.units());
        for (int stages = minStages; stages <= maxStages; stages++) {
            Chain best = null;
            long bestNanos = Long.MAX_VALUE;
            for (List<WorkerAllocation> order : candidateOrders(stages)) {
                Chain chain = new LayerSplitter(model, order, kvCells).split();
                long nanos =
                        chain == null
                                ? Long.MAX_VALUE
                                : stages * chain.slowestNanos(model)
                                        + NANOS_PER_MICRO * ringMicros(order);
                if (chain != null && nanos < bestNanos) {
                    best = chain;
                    bestNanos = nanos;
                }
            }
            if (best != null) {
                return Optional.of(best);
            }
        }
        return Optional.empty();
    }

    private Set<List<WorkerAllocation>> candidateOrders(int stages) {
        Comparator<WorkerAllocation> byId = Comparator.comparing(WorkerAllocation::id);
        Comparator<WorkerAllocation> fastestFirst =
                Comparator.comparingLong(l -> -l.bytesPerSecond());
        Comparator<WorkerAllocation> mostFreeFirst = Comparator.comparingLong(l -> -l.freeBytes());
        Set<List<WorkerAllocation>> candidateOrders = new LinkedHashSet<>();
        for (Comparator<WorkerAllocation> choice :
                List.of(
                        fastestFirst.thenComparing(mostFreeFirst),
                        mostFreeFirst.thenComparing(fastestFirst))) {
            List<WorkerAllocation> chosen =
                    workers.stream().sorted(choice.thenComparing(byId)).limit(stages).toList();
            candidateOrders.add(chosen.stream().sorted(byId).toList());
            candidateOrders.add(chosen);
            candidateOrders.add(chosen.reversed());
            if (model.requiresImageSupport()) {
                workers.stream()
                        .filter(WorkerAllocation::encodesImages)
                        .min(choice.thenComparing(byId))
                        .map(head ->
                                Stream.concat(Stream.of(head), chosen.stream())
                                        .distinct()
                                        .limit(stages)
                                        .toList())
                        .ifPresent(candidateOrders::add);
            }
            List<WorkerAllocation> largestAtEnds = new ArrayList<>(chosen.subList(1, stages));
            largestAtEnds.add(chosen.getFirst());
            candidateOrders.add(List.copyOf(largestAtEnds));
            List<WorkerAllocation> ring = shortRing(chosen);
            for (int i = 0;
                    i < stages
                            && ringMicros(ring) < ringMicros(chosen.stream().sorted(byId).toList());
                    i++) {
                Collections.rotate(ring, 1);
                candidateOrders.add(List.copyOf(ring));
            }
        }
        return candidateOrders;
    }

    /** Reverses parts of an order for as long as that shortens the ring (2-opt). */
    private List<WorkerAllocation> shortRing(List<WorkerAllocation> chosen) {
        List<WorkerAllocation> ring = new ArrayList<>(chosen);
        long shortest = ringMicros(ring);
        for (long before = Long.MAX_VALUE; shortest < before; ) {
            before = shortest;
            for (int first = 0; first < ring.size(); first++) {
                for (int end = first + 2; end <= ring.size(); end++) {
                    Collections.reverse(ring.subList(first, end));
                    if (ringMicros(ring) < shortest) {
                        shortest = ringMicros(ring);
                    } else {
                        Collections.reverse(ring.subList(first, end));
                    }
                }
            }
        }
        return ring;
    }

    /** The latency of all hops, including the one from the tail back to the head. */
    private long ringMicros(List<WorkerAllocation> order) {
        long micros = 0;
        for (int i = 0; i < order.size() && order.size() > 1; i++) {
            micros += distances.micros(order.get(i).id(), order.get((i + 1) % order.size()).id());
        }
        return micros;
    }

    private Optional<Chain> findEven(int minStages) {
        int maxStages = Math.min(Math.min(workers.size(), cuts.units()), Limits.MAX_STAGES);
        double totalSpeed = usableSpeed(0);
        Chain found = null;
        for (int stages = minStages; stages <= maxStages; stages++) {
            List<Span> spans = evenSplit(stages);
            long largest = 0;
            for (Span span : spans) {
                largest = Math.max(largest, model.costs().memoryBytes(span, kvCells));
            }
            boolean enoughSpeed = usableSpeed(largest) >= MIN_USABLE_SPEED_SHARE * totalSpeed;
            boolean fits = largest <= workers.getFirst().freeBytes();
            if (fits && (enoughSpeed || found == null)) {
                Chain chain = assignWorkers(spans);
                found = chain == null ? found : chain;
            }
            if (enoughSpeed && found != null) {
                break;
            }
        }
        return Optional.ofNullable(found);
    }

    private double usableSpeed(long bytes) {
        return speedPrefixSums[countWithFreeBytes(bytes)];
    }

    /**
     * Counts the workers with at least this much free memory; they are a prefix of the sorted list.
     */
    private int countWithFreeBytes(long bytes) {
        int fitting = 0;
        int high = workers.size() + 1;
        while (fitting + 1 < high) {
            int middle = (fitting + high) / 2;
            if (workers.get(middle - 1).freeBytes() >= bytes) {
                fitting = middle;
            } else {
                high = middle;
            }
        }
        return fitting;
    }

    /** Splits the model into spans of about equal compute time. */
    private List<Span> evenSplit(int stages) {
        List<Span> spans = new ArrayList<>();
        WorkerAllocation typical = workers.getFirst();
        long remainingNanos = model.costs().tokenNanos(new Span(0, cuts.blockCount()), typical);
        int unit = 0;
        for (int stage = 0; stage < stages; stage++) {
            int stagesAfter = stages - 1 - stage;
            long share = remainingNanos / (stagesAfter + 1);
            int end = stagesAfter == 0 ? cuts.units() : unit + 1;
            while (end < cuts.units() - stagesAfter
                    && isLongerSpanCloser(unit, end, share, typical)) {
                end++;
            }
            Span span = cuts.span(unit, end);
            remainingNanos -= model.costs().tokenNanos(span, typical);
            spans.add(span);
            unit = end;
        }
        return spans;
    }

    private boolean isLongerSpanCloser(int unit, int end, long share, WorkerAllocation typical) {
        long currentNanos = model.costs().tokenNanos(cuts.span(unit, end), typical);
        long longerNanos = model.costs().tokenNanos(cuts.span(unit, end + 1), typical);
        return Math.abs(longerNanos - share) < Math.abs(currentNanos - share);
    }

    /**
     * Picks the smallest worker that fits each span, which keeps large workers free; null if a span
     * has none.
     */
    private @Nullable Chain assignWorkers(List<Span> spans) {
        WorkerAllocation[] chosen = new WorkerAllocation[spans.size()];
        List<Integer> largestFirst = new ArrayList<>();
        for (int i = 0; i < spans.size(); i++) {
            largestFirst.add(i);
        }
        largestFirst.sort(
                Comparator.comparingLong(i -> -model.costs().memoryBytes(spans.get(i), kvCells)));
        Set<WorkerAllocation> used = new LinkedHashSet<>();
        for (int i : largestFirst) {
            int fitting = countWithFreeBytes(model.costs().memoryBytes(spans.get(i), kvCells));
            for (int l = fitting - 1; l >= 0 && chosen[i] == null; l--) {
                WorkerAllocation worker = workers.get(l);
                if (!used.contains(worker) && model.canAssign(worker, spans.get(i), kvCells)) {
                    chosen[i] = worker;
                    used.add(worker);
                }
            }
            if (chosen[i] == null) {
                return null;
            }
        }
        return new Chain(List.of(chosen), spans, kvCells);
    }
}
