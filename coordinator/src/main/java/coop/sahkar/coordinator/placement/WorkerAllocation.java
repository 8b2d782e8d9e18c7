package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** One worker while a plan is made: what it has been given, and what that leaves. */
final class WorkerAllocation {
    /** What a worker is taken to pass per second when it did not measure. */
    private static final long UNMEASURED_BYTES_PER_SECOND = 4_000_000_000L;

    /** Speeds are told apart in steps of this many to a doubling. */
    private static final int STEPS_PER_DOUBLING = 8;

    /** Of the memory of a graphics card, what is for weights; keys and values lie there, too. */
    private static final double WEIGHTS_SHARE = 0.8;

    /** llama.cpp makes a KV cache larger than asked for, up to a multiple of this at most. */
    private static final int CELLS_ROUNDED_TO = 256;

    /** So that plans that differ only in how they were found are equal. */
    static final Comparator<AssignedShard> SHARDS =
            Comparator.comparing(AssignedShard::modelId).thenComparing(AssignedShard::span);

    private final PlanWorker worker;
    private final int index;
    private final long bytesPerSecond;
    private final double cardWeightBytes;
    private final long cardBytesPerSecond;
    private final List<PlannedShard> shards = new ArrayList<>(2);
    private long freeBytes;

    /**
     * @param index its place among the workers, sorted by id
     */
    WorkerAllocation(PlanWorker worker, int index) {
        this.worker = worker;
        this.index = index;
        this.freeBytes = memoryBytes();
        this.bytesPerSecond = rounded(worker.bytesPerSecond());
        this.cardWeightBytes = WEIGHTS_SHARE * worker.cards().bytes();
        this.cardBytesPerSecond = rounded(worker.cards().bytesPerSecond());
    }

    /** Measured speeds are rough, and a plan must not move because a measurement did. */
    private static long rounded(long measured) {
        long speed = measured > 0 ? measured : UNMEASURED_BYTES_PER_SECOND;
        double doublings = Math.log((double) speed) / Math.log(2);
        double steps = Math.round(doublings * STEPS_PER_DOUBLING);
        return Math.max(1, Math.round(Math.pow(2, steps / STEPS_PER_DOUBLING)));
    }

    String id() {
        return worker.id();
    }

    int index() {
        return index;
    }

    /** Whether it can be several stages of a route of such workers, as far as is known. */
    boolean severalStages() {
        return worker.severalStages() || !worker.heard();
    }

    /** Memory it lends, wherever. */
    long memoryBytes() {
        return worker.memoryBytes() + worker.cards().bytes();
    }

    /** Memory left for shards: none at the shard limit, and negative beyond it. */
    long freeBytes() {
        int freeSlots = Limits.MAX_ASSIGNED_SHARDS - shards.size();
        return freeSlots > 0 ? freeBytes : Math.min(freeBytes, freeSlots);
    }

    boolean atShardLimit() {
        return shards.size() >= Limits.MAX_ASSIGNED_SHARDS;
    }

    /**
     * Weight bytes it passes per second as long as they fit on its graphics cards, if it has any.
     */
    long bytesPerSecond() {
        return cardWeightBytes > 0 ? cardBytesPerSecond : bytesPerSecond;
    }

    /** How long it takes to pass so many weight bytes. */
    long nanos(double weightBytes) {
        double onCards = Math.min(weightBytes, cardWeightBytes);
        double seconds = (weightBytes - onCards) / bytesPerSecond;
        return (long) ((seconds + onCards / cardBytesPerSecond) * 1e9);
    }

    /** What it has been given. */
    List<PlannedShard> shards() {
        return shards;
    }

    /** The same as a placement says it. */
    List<AssignedShard> assigned() {
        List<AssignedShard> assigned = new ArrayList<>(shards.size());
        for (PlannedShard shard : shards) {
            assigned.add(shard.assigned());
        }
        assigned.sort(SHARDS);
        return assigned;
    }

    boolean idle() {
        return shards.isEmpty();
    }

    /** Its shard of a model, if it has one. */
    @Nullable PlannedShard of(ModelAllocation model) {
        for (PlannedShard shard : shards) {
            if (shard.model() == model) {
                return shard;
            }
        }
        return null;
    }

    /** How many parts of a model it has. */
    int parts(ModelAllocation model) {
        int parts = 0;
        for (PlannedShard shard : shards) {
            parts += shard.model() == model ? 1 : 0;
        }
        return parts;
    }

    /** Whether its llama.cpp is new enough for a model. */
    boolean canLoad(PlanModel model) {
        return worker.release().atLeast(model.oldestRelease());
    }

    /**
     * Whether it may be given a span: it can load it, did not fail with it or a part of it, and has
     * a disk for it.
     */
    boolean takes(ModelAllocation model, Span span) {
        for (AssignedShard failed : worker.failed()) {
            boolean within =
                    span.first() <= failed.span().first() && failed.span().end() <= span.end();
            if (within && failed.modelId().equals(model.id())) {
                return false;
            }
        }
        return canLoad(model.model()) && hasDisk(model, span);
    }

    /** What is in memory is on disk, too: only a disk that is smaller than that matters. */
    private boolean hasDisk(ModelAllocation model, Span span) {
        return holds(model.id(), span) || model.costs().weightBytes(span) <= diskRoom();
    }

    /** Bytes that its disk can take beside its shards; the most there are where it is no limit. */
    long diskRoom() {
        long disk = worker.diskBytes();
        if (disk == 0 || disk >= memoryBytes()) {
            return Long.MAX_VALUE;
        }
        long taken = 0;
        for (PlannedShard shard : shards) {
            taken += shard.model().costs().weightBytes(shard.span());
        }
        return Math.max(0, disk - taken);
    }

    /** Whether the whole of a span lies on its disk. */
    boolean holds(String modelId, Span span) {
        return worker.held().contains(new HeldShard(modelId, span));
    }

    /** Whether it reports that it serves a span now, with a KV cache of whatever size. */
    boolean serves(String modelId, Span span) {
        for (AssignedShard shard : worker.serving()) {
            if (shard.modelId().equals(modelId) && shard.span().equals(span)) {
                return true;
            }
        }
        return false;
    }

    /** Whether it reports that it serves this now: it need not load it anew. */
    boolean serves(PlannedShard wanted) {
        for (AssignedShard shard : worker.serving()) {
            int more = shard.kvCells() - wanted.kvCells();
            if (shard.modelId().equals(wanted.model().id())
                    && shard.span().equals(wanted.span())
                    && more >= 0
                    && more < CELLS_ROUNDED_TO) {
                return true;
            }
        }
        return false;
    }

    /** Whether what it serves was heard from itself. */
    boolean heard() {
        return worker.heard();
    }

    void add(PlannedShard shard) {
        shards.add(shard);
        freeBytes -= shard.bytes();
    }

    void remove(PlannedShard shard) {
        if (shards.remove(shard)) {
            freeBytes += shard.bytes();
        }
    }
}
