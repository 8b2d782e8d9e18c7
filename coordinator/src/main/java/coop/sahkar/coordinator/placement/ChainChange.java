package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.cost.Pipeline;
import coop.sahkar.coordinator.cost.Turn;
import coop.sahkar.coordinator.state.AssignedShard;
import java.util.ArrayList;
import java.util.List;

/** Decides whether a model's change to another primary chain is worth its cost. */
record ChainChange(ActiveShards active, ModelAllocation model, Chain next) {

    /** A chain replaces another only if it saves this share of a turn, and this much per token. */
    private static final double MIN_GAIN = 0.03;

    private static final double MIN_GAIN_NANOS = 2e6;

    /** A measured turn drifts, so it justifies downloads or slower tokens only with this gain. */
    private static final double MIN_TURN_GAIN = 0.15;

    /** Hops that are faster by less than this, on average, may be so only through jitter. */
    private static final double HOP_JITTER_NANOS = 8e6;

    /** A change must repay its cost within this many hours of the last hour's use. */
    private static final int PAYBACK_HOURS = 4;

    /** A reload takes this long, plus the time to read its largest shard at 500 MB/s. */
    private static final double RELOAD_NANOS = 5e9;

    private static final double LOAD_NANOS_PER_BYTE = 2;

    static double minGain(double referenceNanos) {
        return Math.max(MIN_GAIN_NANOS, MIN_GAIN * referenceNanos);
    }

    /** Returns the nanoseconds that it saves per token of a response; 0 without a clear gain. */
    double gainOver(Chain present, StageCosts costs) {
        int hops = present.stages().size();
        double hopGain = costs.hopNanos(present.stages()) - costs.hopNanos(next.stages());
        boolean jitter =
                next.stages().size() >= hops
                        && hopGain > 0
                        && hopGain < hops * costs.latencyNanos(HOP_JITTER_NANOS);
        double gain = present.cost() - next.cost() - (jitter ? hopGain : 0);
        Turn turn = costs.turn();
        Pipeline before = costs.pipeline(present.stages(), turn);
        boolean costly =
                costs.pipeline(next.stages(), turn).tokenNanos() > before.tokenNanos()
                        || next.stages().stream()
                                .anyMatch(s -> s.worker().missingBytes(model, s.span()) > 0);
        double share = costly && turn.promptTokens() > 0 ? MIN_TURN_GAIN : 0;
        double min = share * before.nanos(turn) / turn.responseTokens();
        return gain > Math.max(min, minGain(costs.referenceNanos())) ? gain : 0;
    }

    /** True if a gain repays the pause of a reload and the cached chats. An idle pause is free. */
    boolean isRepaidBy(double gain, StageCosts costs) {
        Workload use = model.spec().workload();
        double pause = 0;
        for (Chain.Stage stage : use.recentTurns() == 0 ? List.<Chain.Stage>of() : next.stages()) {
            long bytes = model.costs().weightBytes(stage.span());
            pause = Math.max(pause, RELOAD_NANOS + LOAD_NANOS_PER_BYTE * bytes);
        }
        double caches = costs.pipeline(next.stages(), costs.turn()).promptNanos(use.cachedTokens());
        double perTurn = gain * costs.turn().responseTokens();
        return perTurn * use.recentTurns() * PAYBACK_HOURS >= pause + caches;
    }

    /**
     * True if the model stays served during the change, or if a longer context or a repaid gain
     * justifies a reload.
     */
    boolean isAllowed(boolean repaid) {
        PlanModel spec = model.spec();
        List<Replica> chain = new ArrayList<>();
        List<Replica> meanwhile = new ArrayList<>(active.staying(active.serving(spec)));
        for (Chain.Stage stage : next.stages()) {
            WorkerAllocation worker = stage.worker();
            AssignedShard shard = new AssignedShard(spec.id(), stage.span(), next.kvCells());
            chain.add(new Replica(worker.spec(), shard));
            if (worker.assigned(model, shard.span(), shard.kvCells()) != null
                    || worker.assigned().isEmpty()
                    || active.fitsBeside(chain.getLast(), worker.assigned(), true)) {
                meanwhile.add(chain.getLast());
            } else {
                meanwhile.removeIf(old -> old.workerId().equals(worker.id()));
            }
        }
        if (!active.isServed(spec) || spec.hasRoute(meanwhile)) {
            return true;
        }
        return (repaid || active.lengthensContext(spec, chain))
                && chain.stream()
                        .allMatch(one ->
                                active.mayStopFor(spec, active.readiness(one, chain), chain));
    }
}
