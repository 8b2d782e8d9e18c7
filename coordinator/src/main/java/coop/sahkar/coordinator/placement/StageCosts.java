package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.cost.Pipeline;
import coop.sahkar.coordinator.cost.StageTime;
import coop.sahkar.coordinator.cost.Turn;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Prices the stages of one model's next chain, in nanoseconds of its typical turn per token of the
 * response. Downloads, reloads and displaced spares are penalties, each a share of the token's
 * time. Valid until a shard changes.
 */
final class StageCosts {
    /** The penalties of a fast model are based on this time, so that they outweigh noise. */
    static final double MIN_REFERENCE_NANOS = 20e6;

    /** The penalty for downloading the whole model while it is served. */
    private static final double FETCH_PENALTY = 0.05;

    /** The same where the fewest bytes must win. */
    private static final double URGENT_FETCH_PENALTY = 100;

    /** Loading a layer from disk, or copying it there, costs this share of its download. */
    private static final double LOAD_SHARE = 0.05;

    /** The share of an assigned shard's download that is assumed to remain. */
    private static final double STARTED_SHARE = 0.5;

    /** The penalty for each stage, which is one more worker that can fail. */
    private static final double STAGE_PENALTY = 0.002;

    /** The penalty for displacing another model's spare, or for sharing a worker with one. */
    private static final double SHARING_PENALTY = 0.01;

    /** The penalty for an unsteady stage, whose every departure costs the whole chain its chats. */
    private static final double UNSTEADY_PENALTY = 4;

    /**
     * The weight of an even load. It pipelines prompts better, and costs a chat a few percent at
     * most.
     */
    private static final double BALANCE_WEIGHT = 0.1;

    /** What a chain is for. */
    enum Purpose {
        /** The model is not served, so the fewest bytes to download win. */
        SERVE,
        /** A longer context or more stages. The model is served meanwhile, so speed wins. */
        GROW,
        /** The same for speed alone, which is not worth evicting a model from a disk. */
        IMPROVE,
        /** A spare on workers without a shard of the model; it displaces nothing. */
        SPARE
    }

    private final ModelAllocation model;
    private final int kvCells;
    private final Turn turn;
    private final Purpose purpose;
    private final SearchRules rules;
    private final Distances distances;
    private final double referenceNanos;
    private final double nanosPerFetchedByte;
    private final Map<WorkerAllocation, Offer> offers = new LinkedHashMap<>();
    private final Map<Long, Long> latencies = new LinkedHashMap<>();

    /**
     * Creates the prices.
     *
     * @param tokenNanos roughly the time of one token
     */
    StageCosts(
            ModelAllocation model,
            int kvCells,
            Distances distances,
            double tokenNanos,
            Purpose purpose,
            SearchRules rules) {
        this.rules = rules;
        this.purpose = purpose;
        this.model = model;
        this.kvCells = kvCells;
        this.turn = model.costs().turn(kvCells);
        this.distances = distances;
        this.referenceNanos = Math.max(MIN_REFERENCE_NANOS, tokenNanos);
        long layerBytes = model.spec().footprint().blockBytes().sum(model.spec().layers());
        this.nanosPerFetchedByte =
                referenceNanos
                        * ((purpose == Purpose.GROW || purpose == Purpose.IMPROVE)
                                ? FETCH_PENALTY
                                : URGENT_FETCH_PENALTY)
                        / Math.max(1, layerBytes);
    }

    ModelAllocation model() {
        return model;
    }

    int kvCells() {
        return kvCells;
    }

    double nanosPerFetchedByte() {
        return nanosPerFetchedByte;
    }

    Offer of(WorkerAllocation worker) {
        return offers.computeIfAbsent(worker, Offer::new);
    }

    double referenceNanos() {
        return referenceNanos;
    }

    Turn turn() {
        return turn;
    }

    double hopNanos(WorkerAllocation from, WorkerAllocation to) {
        return from == to ? 0 : model.costs().hopNanos(micros(from, to));
    }

    /** Returns what a latency adds to the time of a token. */
    double latencyNanos(double nanos) {
        return nanos * Pipeline.latencyShare(model.spec().isDrafted());
    }

    private long micros(WorkerAllocation from, WorkerAllocation to) {
        return latencies.computeIfAbsent(
                (long) from.index() * Integer.MAX_VALUE + to.index(),
                _ -> distances.micros(from.id(), to.id()));
    }

    /** Returns the times of a chain in any turn. */
    Pipeline pipeline(List<Chain.Stage> stages, Turn someTurn) {
        List<Pipeline.Stage> timed = new ArrayList<>(stages.size());
        for (int i = 0; i < stages.size(); i++) {
            WorkerAllocation worker = stages.get(i).worker();
            long micros = micros(worker, stages.get((i + 1) % stages.size()).worker());
            timed.add(new Pipeline.Stage(of(worker).time(stages.get(i).span(), someTurn), micros));
        }
        return new Pipeline(
                timed, model.spec().footprint().buffers().width(), model.spec().isDrafted());
    }

    /** Prices a chain. Its stages must fit. */
    Chain chain(List<Chain.Stage> stages) {
        double cost = pipeline(stages, turn).nanos(turn) / turn.responseTokens();
        for (Chain.Stage stage : stages) {
            cost += of(stage.worker()).penalty(stage.span());
        }
        return new Chain(List.copyOf(stages), kvCells, cost);
    }

    /** Returns the time of a chain's hops, with the one from its tail back to its head. */
    double hopNanos(List<Chain.Stage> stages) {
        double nanos = 0;
        for (int i = 0; i < stages.size(); i++) {
            nanos += hopNanos(stages.get(i).worker(), stages.get((i + 1) % stages.size()).worker());
        }
        return nanos;
    }

    /** What one worker can take, if its spares and its shards of this model give way. */
    final class Offer {
        private final WorkerAllocation worker;
        private final List<PlannedShard> fixed;
        private final List<PlannedShard> own;
        private final long fixedBytes;
        private final long unusedBytes;
        private final long maxBytes;

        private Offer(WorkerAllocation worker) {
            this.worker = worker;
            this.fixed =
                    worker.shards().stream()
                            .filter(shard ->
                                    purpose == Purpose.SPARE
                                            || (shard.model() != model && !shard.isSpare()))
                            .toList();
            this.own = worker.shards().stream().filter(shard -> shard.model() == model).toList();
            this.fixedBytes = fixed.stream().mapToLong(PlannedShard::memoryBytes).sum();
            this.unusedBytes =
                    worker.freeBytes() + own.stream().mapToLong(PlannedShard::memoryBytes).sum();
            this.maxBytes =
                    purpose == Purpose.SPARE
                            ? Long.MAX_VALUE
                            : model.memoryLimits.getOrDefault(worker.id(), Long.MAX_VALUE);
        }

        long roomBytes() {
            return fixed.size() >= Limits.MAX_ASSIGNED_SHARDS
                    ? 0
                    : Math.min(maxBytes, worker.memoryBytes() - fixedBytes);
        }

        /** Returns its shard of this span, if that can stay as it is. */
        @Nullable PlannedShard kept(Span span) {
            for (PlannedShard shard : own) {
                if (shard.span().equals(span) && shard.kvCells() >= kvCells) {
                    return shard;
                }
            }
            return null;
        }

        /** Returns the end of the longest shard that it has from this layer on; 0 if none. */
        int ownEnd(int first) {
            int end = 0;
            for (PlannedShard shard : own) {
                end = shard.span().first() == first ? Math.max(end, shard.span().end()) : end;
            }
            return end;
        }

        boolean fits(Span span) {
            return (kept(span) != null && (!rules.needsImages() || worker.supportsImages(span)))
                    || (model.costs().memoryBytes(span, kvCells, worker) <= roomBytes()
                            && worker.accepts(model, span, fixed, rules)
                            && worker.mayDownload(model, span, rules.absence())
                            && (purpose == Purpose.SERVE
                                    || purpose == Purpose.GROW
                                    || worker.isWorthDownloading(model, span))
                            && model.isObtainable(span));
        }

        StageTime time(Span span, Turn someTurn) {
            return model.costs().time(span, kvCells, worker, fixedBytes, someTurn);
        }

        /** Returns what a span adds to the cost of a chain whose stages do not overlap. */
        double price(Span span) {
            return time(span, turn).perToken(turn) + penalty(span);
        }

        /**
         * Returns the cost that decides where boundaries lie. The slowest stage paces a pipelined
         * prompt, but a split needs a sum. Times that are weighted by their shares of the work add
         * up to the least, and to that pace, when all stages take equally long.
         */
        double splitCost(Span span, boolean pipelined) {
            StageTime time = time(span, turn);
            double share = model.costs().workShare(span);
            double imbalance = model.costs().busyNanos(span, time) * share;
            // A split that the publisher asked for is meant to spread the work.
            if (model.spec().minStages() > 1) {
                return imbalance + penalty(span);
            }
            double prompt = (time.perToken(turn) - time.decode()) * (pipelined ? share : 1);
            return time.decode() + prompt + BALANCE_WEIGHT * imbalance + penalty(span);
        }

        private double penalty(Span span) {
            PlannedShard kept = kept(span);
            long layerBytes = model.spec().footprint().blockBytes().sum(span);
            double bytes =
                    worker.expectedDownloadBytes(model, span) * (kept == null ? 1 : STARTED_SHARE);
            if (kept == null || !kept.isServing()) {
                bytes += LOAD_SHARE * layerBytes;
            }
            if (kept == null && !worker.storedSpans(model.id()).contains(span)) {
                // It needs a new file, even for layers that it has, and that may evict another
                // model's.
                bytes += worker.hasSpareDisk(model, span) ? LOAD_SHARE * layerBytes : layerBytes;
            }
            boolean displaces =
                    kept == null
                            && worker.shards().size() > own.size() + fixed.size()
                            && model.costs().memoryBytes(span, kvCells, worker) > unusedBytes;
            boolean shares = worker.shards().size() > own.size();
            return nanosPerFetchedByte * bytes
                    + referenceNanos
                            * (STAGE_PENALTY
                                    + (worker.isSteady() ? 0 : UNSTEADY_PENALTY)
                                    + (displaces ? SHARING_PENALTY : 0)
                                    + (shares ? SHARING_PENALTY : 0));
        }
    }
}
