package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.routing.Coverage;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;

/** One model while a plan is made: who is to hold which of its spans. */
final class ModelAllocation {
    private static final int UNKNOWN = -1;

    private final PlanModel model;
    private final SpanCosts costs;
    private final boolean[] served;

    /** Blocks whose bytes somebody here has, served or on a disk. */
    private final boolean[] held;

    private final List<PlannedShard> shards = new ArrayList<>();
    private List<PlannedShard> before = List.of();
    private final List<PlannedShard> leaving = new ArrayList<>();
    private final SortedMap<Span, Integer> holders = new TreeMap<>();

    /** See {@link #kvCells}; {@link #UNKNOWN} when that is to be found out again. */
    private int kvCells = UNKNOWN;

    ModelAllocation(PlanModel model) {
        this.model = model;
        this.costs = new SpanCosts(model.footprint(), model.draftBytes());
        this.served = new boolean[blocks()];
        this.held = new boolean[blocks()];
    }

    String id() {
        return model.id();
    }

    PlanModel model() {
        return model;
    }

    SpanCosts costs() {
        return costs;
    }

    int blocks() {
        return model.footprint().blockCount();
    }

    List<PlannedShard> shards() {
        return shards;
    }

    /** What it has now is what stands: the placement in force, at workers that are here. */
    void stands() {
        before = List.copyOf(shards);
    }

    /** What stood when the plan was begun. */
    List<PlannedShard> before() {
        return before;
    }

    /** Whether everybody keeps what stood when the plan was begun. */
    boolean onlyGrew() {
        return shards.size() >= before.size() && shards.subList(0, before.size()).equals(before);
    }

    /** A worker that is about to leave serves this now. */
    void leaves(PlannedShard shard) {
        leaving.add(shard);
    }

    /** What serves at workers that are about to leave, and may stay there for a while. */
    List<PlannedShard> leaving() {
        return leaving;
    }

    /** Whoever is about to leave may go now. */
    void letGo() {
        leaving.clear();
    }

    /** Whether a worker was to hold this when the plan was begun. */
    boolean stood(WorkerAllocation load, Span span, int kvCells) {
        return before.stream()
                .anyMatch(shard ->
                        shard.load() == load
                                && shard.span().equals(span)
                                && shard.kvCells() == kvCells);
    }

    /** A worker serves these blocks now, so that others can fetch them there. */
    void servedSomewhere(Span span) {
        Arrays.fill(served, span.first(), Math.min(span.end(), blocks()), true);
        heldSomewhere(span);
    }

    /** These blocks lie on a worker's disk, so that it can load them, and others fetch them. */
    void heldSomewhere(Span span) {
        Arrays.fill(held, Math.min(span.first(), blocks()), Math.min(span.end(), blocks()), true);
    }

    /** Whether the bytes of a span can be had. */
    boolean obtainable(Span span) {
        return model.sourced() || all(held, span);
    }

    /** Whether the bytes of a shard can still be had when its worker gives it up. */
    boolean keeps(PlannedShard shard) {
        return model.sourced() || shard.load().holds(id(), shard.span());
    }

    /** Whether each of these blocks is served by somebody. */
    boolean servedNow(Span span) {
        return all(served, span);
    }

    private static boolean all(boolean[] blocks, Span span) {
        for (int block = span.first(); block < span.end(); block++) {
            if (!blocks[block]) {
                return false;
            }
        }
        return true;
    }

    /** Blocks whose bytes cannot be had from anybody. */
    List<Span> unobtainable() {
        List<Span> had = new ArrayList<>();
        for (int block = 0; block < blocks(); block++) {
            if (model.sourced() || held[block]) {
                had.add(new Span(block, block + 1));
            }
        }
        return Coverage.missing(blocks(), had);
    }

    /** Whether a worker may be given a span now. */
    boolean canGive(WorkerAllocation load, Span span, int kvCells) {
        return load.of(this) == null
                && costs.bytes(span, kvCells) <= load.freeBytes()
                && load.takes(this, span)
                && obtainable(span);
    }

    /**
     * Whether a worker may be given a further part, beside those it has. Where it can stand in a
     * route only once, others must hold what it has too.
     */
    boolean canGiveBeside(WorkerAllocation load, Span span, int kvCells, boolean severalStages) {
        for (PlannedShard own : load.shards()) {
            boolean apart = own.span().end() <= span.first() || span.end() <= own.span().first();
            if (own.model() == this && !(apart && (severalStages || holders(own.span()) > 1))) {
                return false;
            }
        }
        return costs.bytes(span, kvCells) <= load.freeBytes()
                && load.takes(this, span)
                && obtainable(span);
    }

    PlannedShard give(WorkerAllocation load, Span span, int kvCells) {
        PlannedShard shard = new PlannedShard(load, this, span, kvCells);
        put(shard);
        return shard;
    }

    void put(PlannedShard shard) {
        boolean further = holders.containsKey(shard.span()) && shard.kvCells() <= kvCells;
        kvCells = further ? kvCells : UNKNOWN;
        shards.add(shard);
        holders.merge(shard.span(), 1, Integer::sum);
        shard.load().add(shard);
    }

    void take(PlannedShard shard) {
        shards.remove(shard);
        kvCells = shard.kvCells() < kvCells ? kvCells : UNKNOWN;
        holders.computeIfPresent(shard.span(), (_, count) -> count == 1 ? null : count - 1);
        shard.load().remove(shard);
    }

    /** Takes all shards away; {@link #put} brings one back. */
    List<PlannedShard> clear() {
        List<PlannedShard> all = List.copyOf(shards);
        all.forEach(this::take);
        return all;
    }

    /** Whether a chain covers the model. */
    boolean covered() {
        return stages() > 0;
    }

    /** Stages of the shortest chain; 0 when there is none. */
    int stages() {
        return Chains.shortest(blocks(), holders.keySet());
    }

    /** The spans held, each once, in order. */
    Set<Span> spans() {
        return holders.keySet();
    }

    /** How many are to hold exactly this span. */
    int holders(Span span) {
        return holders.getOrDefault(span, 0);
    }

    /**
     * Positions that sessions can have: those of the chain with the largest KV caches, of which the
     * smallest counts; 0 without any shard. Further copies may have fewer.
     */
    int kvCells() {
        if (kvCells == UNKNOWN) {
            kvCells = mostCells();
        }
        return kvCells;
    }

    private int mostCells() {
        SortedMap<Span, Integer> most = new TreeMap<>();
        shards.forEach(shard -> most.merge(shard.span(), shard.kvCells(), Math::max));
        int through = Chains.cells(blocks(), most);
        return through > 0 ? through : most.values().stream().min(Integer::compare).orElse(0);
    }
}
