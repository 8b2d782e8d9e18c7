package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Span;
import java.util.Arrays;
import java.util.List;

/**
 * A candidate placement of a few models on a few workers, stored as arrays that a search can modify
 * quickly.
 *
 * <p>Each model is split at a grid of points. A worker holds the layers between two points of a
 * model, or nothing of it.
 */
final class Layout {
    /** The number of rounds in which workers shift compute time to the worst-served models. */
    private static final int SHARING_ROUNDS = 6;

    /**
     * The part of a shard's time that it keeps per round even if no flow uses it, since a later
     * round may.
     */
    private static final double MIN_RETAINED_TIME = 0.25;

    /** The score penalty for each additional stage of a model. */
    private static final double STAGE_PENALTY = 0.02;

    /** The score of a model without a complete chain. */
    private static final double UNCOVERED_SCORE = -100;

    /**
     * The bonus when all models survive the loss of any worker and meet their demand. It outweighs
     * all other terms.
     */
    private static final double REDUNDANCY_BONUS = 10;

    /**
     * The share of demand that counts as fully met: demand is quantized to powers of four, and real
     * workers share their time better than this estimate.
     */
    private static final double SUFFICIENT_DEMAND_SHARE = 0.5;

    /** The penalty for each worker that is a single point of failure for a model. */
    private static final double CRITICAL_WORKER_PENALTY = 0.02;

    /**
     * The penalty for a single head in a model with a forced split. Other spans can get replicas on
     * workers that already hold a span, but the head cannot.
     */
    private static final double SINGLE_HEAD_PENALTY = 2;

    private final List<ModelAllocation> models;
    private final List<WorkerAllocation> workers;
    private final long[] memory;
    private final int[] kvCells;
    private final double fetchPenalty;
    private final long totalWeightBytes;

    /** By model, the layer boundaries of its grid, including the first and last. */
    private final int[][] grids;

    /** By worker and model, the first and end grid point of the span held; first is -1 for none. */
    private final int[][] firsts;

    private final int[][] ends;

    /**
     * Creates an empty layout for workers with the memory that other models leave free.
     *
     * @param fetchPenalty the penalty for downloading all weights of the models once
     */
    Layout(
            List<ModelAllocation> models,
            List<WorkerAllocation> workers,
            long[] memory,
            int[] kvCells,
            double fetchPenalty) {
        this.fetchPenalty = fetchPenalty;
        this.models = models;
        this.workers = workers;
        this.memory = memory;
        this.kvCells = kvCells;
        this.grids = new int[models.size()][];
        this.firsts = new int[workers.size()][models.size()];
        this.ends = new int[workers.size()][models.size()];
        long bytes = 0;
        for (ModelAllocation model : models) {
            bytes += model.costs().weightBytes(new Span(0, model.blockCount()));
        }
        this.totalWeightBytes = bytes;
        for (int worker = 0; worker < workers.size(); worker++) {
            clear(worker);
        }
    }

    Layout copy() {
        return withFetchPenalty(fetchPenalty);
    }

    /** Returns a copy with a different download penalty. */
    Layout withFetchPenalty(double newFetchPenalty) {
        Layout copy = new Layout(models, workers, memory, kvCells, newFetchPenalty);
        copy.copyFrom(this);
        return copy;
    }

    /** Copies the grids and assignments of another layout of the same pool. */
    void copyFrom(Layout other) {
        for (int model = 0; model < grids.length; model++) {
            grids[model] = other.grids[model];
        }
        for (int worker = 0; worker < firsts.length; worker++) {
            System.arraycopy(other.firsts[worker], 0, firsts[worker], 0, grids.length);
            System.arraycopy(other.ends[worker], 0, ends[worker], 0, grids.length);
        }
    }

    /** Returns a copy of one worker's assignments for {@link #setRow}. */
    int[][] row(int worker) {
        return new int[][] {firsts[worker].clone(), ends[worker].clone()};
    }

    /** Restores one worker's assignments. */
    void setRow(int worker, int[][] row) {
        firsts[worker] = row[0];
        ends[worker] = row[1];
    }

    int segmentCount(int model) {
        return grids[model].length - 1;
    }

    /** Sets a model's grid and clears all its assignments. */
    void setGrid(int model, int[] grid) {
        grids[model] = grid;
        for (int worker = 0; worker < firsts.length; worker++) {
            firsts[worker][model] = -1;
        }
    }

    /** Removes all assignments of a worker. */
    void clear(int worker) {
        Arrays.fill(firsts[worker], -1);
    }

    /** Replaces a worker's span of a model; {@code first} is -1 for none. */
    void assign(int worker, int model, int first, int end) {
        firsts[worker][model] = first;
        ends[worker][model] = end;
    }

    boolean holds(int worker, int model) {
        return firsts[worker][model] >= 0;
    }

    boolean holdsExactly(int worker, int model, int first, int end) {
        return firsts[worker][model] == first && (first < 0 || ends[worker][model] == end);
    }

    /** Returns the span of a model that a worker holds. */
    Span span(int worker, int model) {
        return span(model, firsts[worker][model], ends[worker][model]);
    }

    Span span(int model, int first, int end) {
        return new Span(grids[model][first], grids[model][end]);
    }

    int kvCells(int model) {
        return kvCells[model];
    }

    /** Swaps all assignments of two workers. */
    void swap(int one, int other) {
        int[] first = firsts[one];
        firsts[one] = firsts[other];
        firsts[other] = first;
        int[] end = ends[one];
        ends[one] = ends[other];
        ends[other] = end;
    }

    /** True if the worker can hold all its assignments. */
    boolean isFeasible(int worker) {
        long free = memory[worker];
        for (int m = 0; m < grids.length; m++) {
            if (firsts[worker][m] >= 0) {
                Span span = span(worker, m);
                ModelAllocation model = models.get(m);
                boolean alreadyAssigned = isAlreadyAssigned(worker, m, span);
                free -= model.costs().memoryBytes(span, kvCells[m], workers.get(worker));
                boolean accepts =
                        free >= 0
                                && workers.get(worker).accepts(model, span)
                                && model.isObtainable(span)
                                && model.permitsCache(workers.get(worker), span, kvCells[m]);
                if (free < 0 || !(alreadyAssigned || accepts)) {
                    return false;
                }
            }
        }
        return true;
    }

    private boolean isAlreadyAssigned(int worker, int m, Span span) {
        PlannedShard existing = workers.get(worker).shardOf(models.get(m));
        return existing != null && existing.span().equals(span) && existing.kvCells() == kvCells[m];
    }

    /**
     * Scores the layout; a difference of 0.1 is about 10% in throughput. Models that meet their
     * demand and survive the loss of any worker count most, then the throughput of the worst-served
     * model, then slightly that of all models. Extra stages and downloads are penalized.
     */
    double score() {
        double[][] timeShares = initialTimeShares();
        double best = -Double.MAX_VALUE;
        double[] bestSupply = new double[grids.length];
        for (int round = 0; round < SHARING_ROUNDS; round++) {
            double[] supply = new double[grids.length];
            double sum = 0;
            double worst = Double.MAX_VALUE;
            for (int model = 0; model < supply.length; model++) {
                supply[model] = serveAndReleaseIdleTime(model, timeShares);
                double value = supply[model] > 0 ? Math.log(supply[model]) : uncoveredScore(model);
                sum += value;
                worst = Math.min(worst, value);
            }
            double value = 0.9 * worst + 0.1 * sum / supply.length;
            if (value > best) {
                best = value;
                bestSupply = supply;
            }
            if (!rebalanceTime(timeShares, supply)) {
                break;
            }
        }
        return best + redundancyScore(bestSupply) - penalty();
    }

    private double redundancyScore(double[] supply) {
        double redundancyScore = 0;
        for (int m = 0; m < supply.length; m++) {
            if (supply[m] > 0) {
                int count = criticalWorkers(m);
                boolean served = supply[m] >= SUFFICIENT_DEMAND_SHARE || hasMinimalDemand(m);
                redundancyScore += count == 0 && served ? REDUNDANCY_BONUS / supply.length : 0;
                double penalty = CRITICAL_WORKER_PENALTY * count;
                penalty += hasForcedSplit(m) && headCount(m) == 1 ? SINGLE_HEAD_PENALTY : 0;
                redundancyScore -= penalty / supply.length;
            }
        }
        return redundancyScore;
    }

    /** True if the model's demand is at the lowest measurable level. */
    private boolean hasMinimalDemand(int model) {
        return models.get(model).spec().demand() <= 1;
    }

    /** True if every model keeps a chain after the loss of any one worker. */
    boolean isRedundant() {
        for (int m = 0; m < grids.length; m++) {
            int[] column = column(firsts, m);
            boolean held = Arrays.stream(column).anyMatch(first -> first >= 0);
            if (!held || criticalWorkers(m) > 0) {
                return false;
            }
        }
        return true;
    }

    /** True if the model requires several stages, so that each worker holds exactly one segment. */
    private boolean hasForcedSplit(int model) {
        return models.get(model).spec().minStages() > 1;
    }

    private int headCount(int model) {
        return (int) Arrays.stream(column(firsts, model)).filter(first -> first == 0).count();
    }

    private int criticalWorkers(int model) {
        return Redundancy.criticalWorkers(
                column(firsts, model), column(ends, model), segmentCount(model));
    }

    private static int[] column(int[][] rows, int model) {
        int[] column = new int[rows.length];
        for (int worker = 0; worker < rows.length; worker++) {
            column[worker] = rows[worker][model];
        }
        return column;
    }

    /**
     * Returns an upper bound on the score, assuming that all workers spend all their time on
     * demand.
     */
    double upperBound() {
        double perSecond = 0;
        for (WorkerAllocation worker : workers) {
            double nanos = 0;
            for (ModelAllocation model : models) {
                Span whole = new Span(0, model.blockCount());
                nanos += (double) model.spec().demand() * model.costs().tokenNanos(whole, worker);
            }
            perSecond += 1e9 / nanos;
        }
        // The mean over all models has weight 0.1, and one model may get the whole capacity.
        return Math.log(perSecond) + 0.1 * Math.log(models.size()) + maxRedundancyScore();
    }

    private double maxRedundancyScore() {
        double max = 0;
        for (ModelAllocation model : models) {
            PlanModel spec = model.spec();
            long copyBytes = model.costs().weightBytes(new Span(0, model.blockCount()));
            long usableBytes = 0;
            int capable = 0;
            for (WorkerAllocation worker : workers) {
                if (worker.canLoad(spec)) {
                    capable++;
                    usableBytes += Math.min(memory[worker.index()], copyBytes);
                }
            }
            boolean forcedSplit = spec.minStages() > 1;
            int stages = forcedSplit ? ChainFinder.minStages(spec, capable) : 1;
            max +=
                    capable >= 2 * stages && usableBytes >= 2 * copyBytes
                            ? REDUNDANCY_BONUS / models.size()
                            : 0;
        }
        return max;
    }

    /** Scores an uncovered model: the more of it is assigned, the higher. */
    private double uncoveredScore(int model) {
        int held = 0;
        for (int point = 0; point < segmentCount(model); point++) {
            boolean covered = false;
            for (int worker = 0; worker < firsts.length; worker++) {
                covered |=
                        firsts[worker][model] >= 0
                                && firsts[worker][model] <= point
                                && point < ends[worker][model];
            }
            held += covered ? 1 : 0;
        }
        return UNCOVERED_SCORE * (1 - 0.5 * held / segmentCount(model));
    }

    private double penalty() {
        double stages = 0;
        for (int model = 0; model < grids.length; model++) {
            stages += splitPointsUsed(model);
        }
        return STAGE_PENALTY * stages / grids.length
                + fetchPenalty * ((double) fetchedBytes() / Math.max(1, totalWeightBytes));
    }

    /** Counts the interior grid points at which an assigned span begins. */
    private int splitPointsUsed(int model) {
        boolean[] used = new boolean[segmentCount(model) + 1];
        int cuts = 0;
        for (int[] first : firsts) {
            int point = first[model];
            cuts += point > 0 && !used[point] ? 1 : 0;
            if (point > 0) {
                used[point] = true;
            }
        }
        return cuts;
    }

    /**
     * Switches a model to a finer grid and keeps all assignments. Returns false if a span boundary
     * is not on the new grid.
     */
    boolean refineGrid(int model, int[] grid) {
        for (int worker = 0; worker < firsts.length; worker++) {
            if (firsts[worker][model] >= 0) {
                Span span = span(worker, model);
                int first = Arrays.binarySearch(grid, span.first());
                int end = Arrays.binarySearch(grid, span.end());
                if (first < 0 || end < 0) {
                    return false;
                }
                firsts[worker][model] = first;
                ends[worker][model] = end;
            }
        }
        grids[model] = grid;
        return true;
    }

    /** Returns the weight bytes that must be downloaded for this layout. */
    long fetchedBytes() {
        long bytes = 0;
        for (int worker = 0; worker < firsts.length; worker++) {
            for (int m = 0; m < grids.length; m++) {
                if (firsts[worker][m] >= 0 && !isAlreadyAssigned(worker, m, span(worker, m))) {
                    bytes += models.get(m).costs().weightBytes(span(worker, m));
                }
            }
        }
        return bytes;
    }

    private double[][] initialTimeShares() {
        double[][] timeShares = new double[firsts.length][grids.length];
        for (int worker = 0; worker < firsts.length; worker++) {
            for (int m = 0; m < grids.length; m++) {
                timeShares[worker][m] =
                        firsts[worker][m] < 0
                                ? 0
                                : (double) tokenNanos(worker, m) * models.get(m).spec().demand();
            }
            normalize(timeShares[worker]);
        }
        return timeShares;
    }

    private long tokenNanos(int worker, int m) {
        return models.get(m).costs().tokenNanos(span(worker, m), workers.get(worker));
    }

    /**
     * Returns a model's throughput relative to its demand, and reduces its time shares to what that
     * throughput uses. A shard that is not the bottleneck thus leaves time to other models.
     */
    private double serveAndReleaseIdleTime(int m, double[][] timeShares) {
        int last = segmentCount(m);
        double[][] rates = new double[last + 1][last + 1];
        for (int worker = 0; worker < firsts.length; worker++) {
            if (firsts[worker][m] >= 0) {
                rates[firsts[worker][m]][ends[worker][m]] +=
                        1e9 * timeShares[worker][m] / tokenNanos(worker, m);
            }
        }
        double throughput = MaxFlow.compute(rates);
        for (int worker = 0; worker < firsts.length; worker++) {
            if (timeShares[worker][m] > 0) {
                double flow = rates[ends[worker][m]][firsts[worker][m]];
                double idle = rates[firsts[worker][m]][ends[worker][m]];
                timeShares[worker][m] *= Math.max(MIN_RETAINED_TIME, flow / (flow + idle));
            }
        }
        return throughput / models.get(m).spec().demand();
    }

    /**
     * Shifts each worker's time toward poorly served models. Returns true if any worker holds
     * several models.
     */
    private boolean rebalanceTime(double[][] timeShares, double[] supply) {
        boolean anyShared = false;
        for (double[] shares : timeShares) {
            int held = 0;
            for (int m = 0; m < shares.length; m++) {
                held += shares[m] > 0 ? 1 : 0;
                shares[m] /= Math.max(1e-9, supply[m]);
            }
            anyShared |= held > 1;
            normalize(shares);
        }
        return anyShared;
    }

    private static void normalize(double[] shares) {
        double sum = 0;
        for (double share : shares) {
            sum += share;
        }
        for (int i = 0; i < shares.length && sum > 0; i++) {
            shares[i] /= sum;
        }
    }
}
