package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.ShardKey;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.v1.ModelState;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Predicate;

/**
 * Whether a model serves requests at once, after a load, or not at all.
 *
 * @param loadPercent how far loading has come
 * @param readiness with an explanation that suits the state
 */
public record Availability(ModelState state, int loadPercent, Readiness readiness) {
    /** The share of a shard's progress that its download accounts for. */
    private static final double FETCH_SHARE = 0.8;

    /**
     * Checks one model.
     *
     * @param holders at least the workers that serve or are preparing a shard of it
     */
    public static Availability of(
            PoolState state,
            ModelRecord model,
            SortedMap<String, WorkerPresence> holders,
            PlanOutcome plan,
            long unixMillis) {
        return of(state, model, holders, _ -> true, plan, unixMillis);
    }

    /** Checks one model as if only the workers that {@code counts} accepts had shards of it. */
    static Availability of(
            PoolState state,
            ModelRecord model,
            SortedMap<String, WorkerPresence> all,
            Predicate<String> counts,
            PlanOutcome plan,
            long unixMillis) {
        SortedMap<String, WorkerPresence> holders = new TreeMap<>(all);
        holders.keySet().removeIf(counts.negate());
        String name = model.manifest().name();
        String reason = plan.reason(model.id());
        Readiness readiness = Readiness.of(state, model, holders, reason);
        if (!readiness.ready() && !model.manifest().hasWeights()) {
            return new Availability(ModelState.MODEL_STATE_UNAVAILABLE, 0, readiness);
        }
        if (!readiness.ready() && state.predecessor(model).isPresent()) {
            Optional<MarkedText> problem =
                    plan.failure(model)
                            .map(ReplacementFailure::explanation)
                            .or(() ->
                                    Optional.of(reason)
                                            .filter(text -> !text.isEmpty())
                                            .map(MarkedText::of));
            if (problem.isPresent()) {
                return stalledReplacement(name, readiness, problem.get());
            }
        }
        if (plan.isDraining(model.id())) {
            return plan.isMoving(model.id()) ? reloading(name) : waiting(name, List.of());
        }
        if (readiness.ready()) {
            return new Availability(ModelState.MODEL_STATE_READY, 100, readiness);
        }
        List<Optional<ShardStatus>> shards = assignedShards(state, model, holders, counts);

        if (!reason.isEmpty() || isStuck(model, shards, holders) || plan.isFrozen()) {
            return new Availability(ModelState.MODEL_STATE_UNAVAILABLE, 0, readiness);
        }
        boolean wanted = model.pinned() || model.phase().isIncomplete();
        if (wanted
                && shards.isEmpty()
                && !isPrefetching(model, holders)
                && state.placement().assignments().values().stream()
                        .anyMatch(other -> !other.isEmpty())) {
            return waiting(name, readiness.missing());
        }
        if (wanted || !shards.isEmpty()) {
            return new Availability(
                    ModelState.MODEL_STATE_LOADING, percent(model, shards), readiness);
        }
        return model.usage().isWaiting(unixMillis)
                ? waiting(name, List.of())
                : new Availability(
                        ModelState.MODEL_STATE_ON_DEMAND,
                        0,
                        new Readiness(
                                false,
                                0,
                                List.of(),
                                MarkedText.format("%s is not loaded; a request loads it.", name)));
    }

    private static boolean isStuck(
            ModelRecord model,
            List<Optional<ShardStatus>> shards,
            SortedMap<String, WorkerPresence> holders) {
        return shards.stream()
                        .flatMap(Optional::stream)
                        .anyMatch(shard -> shard.phase() == ShardStatus.Phase.FAILED)
                || (!shards.isEmpty()
                        && shards.stream()
                                .allMatch(shard -> shard.filter(ShardStatus::serving).isPresent())
                        && holders.values().stream()
                                .anyMatch(worker -> isUnreachable(worker, model)));
    }

    private static boolean isUnreachable(WorkerPresence worker, ModelRecord model) {
        return !worker.isReachable()
                && worker.shards().stream().anyMatch(shard -> shard.modelId().equals(model.id()));
    }

    private static boolean isPrefetching(
            ModelRecord model, SortedMap<String, WorkerPresence> holders) {
        return holders.values().stream()
                .flatMap(worker -> worker.prefetches().stream())
                .anyMatch(shard ->
                        shard.modelId().equals(model.id())
                                && shard.bytesDone() < shard.bytesTotal());
    }

    private static Availability reloading(String name) {
        MarkedText why = MarkedText.format("%s reloads once its responses have ended.", name);
        return new Availability(
                ModelState.MODEL_STATE_LOADING, 0, new Readiness(false, 0, List.of(), why));
    }

    private static Availability waiting(String name, List<Span> missing) {
        return new Availability(
                ModelState.MODEL_STATE_LOADING,
                0,
                new Readiness(
                        false,
                        0,
                        missing,
                        MarkedText.format(
                                "%s is waiting for memory that another model uses.", name)));
    }

    private static Availability stalledReplacement(
            String name, Readiness readiness, MarkedText problem) {
        MarkedText explanation =
                MarkedText.format(
                        "The new version of %s cannot be served, so the previous one keeps the name. %s",
                        name, problem);
        return new Availability(
                ModelState.MODEL_STATE_UNAVAILABLE,
                0,
                new Readiness(false, 0, readiness.missing(), explanation));
    }

    /** Returns the report of each assigned shard; empty for one that is not reported yet. */
    private static List<Optional<ShardStatus>> assignedShards(
            PoolState state,
            ModelRecord model,
            SortedMap<String, WorkerPresence> holders,
            Predicate<String> counts) {
        List<Optional<ShardStatus>> shards = new ArrayList<>();
        state.placement()
                .assignments()
                .forEach((workerId, assigned) -> {
                    WorkerPresence worker = holders.get(workerId);
                    List<ShardStatus> reported = worker == null ? List.of() : worker.shards();
                    assigned.stream()
                            .filter(shard ->
                                    shard.modelId().equals(model.id()) && counts.test(workerId))
                            .map(shard -> new ShardKey(shard.modelId(), shard.span()))
                            .forEach(key ->
                                    shards.add(
                                            reported.stream()
                                                    .filter(shard -> shard.key().equals(key))
                                                    .findFirst()));
                });
        return shards;
    }

    /** Averages over the layers, each by the replica that has come furthest. */
    private static int percent(ModelRecord model, List<Optional<ShardStatus>> shards) {
        double[] layers = new double[model.manifest().blockCount()];
        shards.stream()
                .flatMap(Optional::stream)
                .forEach(shard -> {
                    double done =
                            switch (shard.phase()) {
                                case SERVING -> 1;
                                case LOADING -> FETCH_SHARE;
                                case FETCHING ->
                                        FETCH_SHARE
                                                * shard.bytesDone()
                                                / Math.max(1, shard.bytesTotal());
                                case DRAINING, FAILED -> 0;
                            };
                    for (int layer = shard.span().first(); layer < shard.span().end(); layer++) {
                        layers[layer] = Math.max(layers[layer], done);
                    }
                });
        return Math.clamp((long) (100 * Arrays.stream(layers).average().orElse(0)), 0, 99);
    }

    /**
     * True if the model has no layers to miss, because it is only waiting for a request or a turn.
     */
    public boolean isUnloaded() {
        return (state == ModelState.MODEL_STATE_ON_DEMAND
                        || state == ModelState.MODEL_STATE_LOADING)
                && readiness.missing().isEmpty();
    }
}
