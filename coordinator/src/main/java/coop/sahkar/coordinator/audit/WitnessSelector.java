package coop.sahkar.coordinator.audit;

import coop.sahkar.coordinator.audit.LayerCheck.Witness;
import coop.sahkar.coordinator.liveness.CheckBoard;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.ModelTask;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.random.RandomGenerator;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Chooses the layers of a check and its witnesses. A layer of a large model takes minutes to
 * download, so witnesses keep theirs, and other layers are tried only within a daily budget. Pure.
 */
final class WitnessSelector {
    /** Witnesses may download one part in this many of the placed weights per day. */
    private static final int BYTES_PER_DOWNLOAD = 100;

    private static final long MIN_DAILY_BYTES = 256L << 20;

    /** Routine checks of members' shards may overdraw the budget by this share of their weights. */
    private static final double MAX_DEBT_SHARE = 0.04;

    /** Layers of this size count as part of a worker's runtime, and need no lent memory. */
    private static final long RUNTIME_BYTES = 64L << 20;

    private static final long DAY_MILLIS = TimeUnit.DAYS.toMillis(1);

    /**
     * A conviction takes two witnesses, and one more per this many members' workers, since faulty
     * witnesses may agree.
     */
    private static final int WORKERS_PER_WITNESS = 10;

    private static final int MAX_QUORUM = 5;

    private final Map<String, CheckedWorker> workers;

    private final CheckBoard board;
    private final RandomGenerator random;
    private PoolState state = PoolState.EMPTY;
    private long nowMillis = Long.MIN_VALUE;
    private final Budget membersBudget = new Budget();
    private final Budget guestsBudget = new Budget();
    private boolean hasMembers;

    /** By worker id, the lent memory that its shards leave free; filled on demand. */
    private final Map<String, Long> freeBytes = new TreeMap<>();

    /** The downloads that are left for the checks of members' workers, or for those of guests'. */
    private static final class Budget {
        double bytes = MIN_DAILY_BYTES;
        double maxDebtBytes;

        void refill(double placedBytes, long elapsedMillis) {
            double daily = Math.max(MIN_DAILY_BYTES, placedBytes / BYTES_PER_DOWNLOAD);
            bytes = Math.min(daily, bytes + daily * elapsedMillis / DAY_MILLIS);
            maxDebtBytes = MAX_DEBT_SHARE * placedBytes;
        }
    }

    /**
     * @param workers a live view of the leader's records, by worker id
     */
    WitnessSelector(Map<String, CheckedWorker> workers, CheckBoard board, RandomGenerator random) {
        this.workers = workers;

        this.board = board;
        this.random = random;
    }

    void update(PoolState newState, long newMillis) {
        state = newState;
        freeBytes.clear();
        long elapsed = nowMillis == Long.MIN_VALUE ? 0 : newMillis - nowMillis;
        membersBudget.refill(placedBytes(false), elapsed);
        guestsBudget.refill(placedBytes(true), elapsed);
        nowMillis = newMillis;
        hasMembers = workers.values().stream().anyMatch(this::isMemberWitness);
    }

    /**
     * A member's worker counts while it is offline too, or guests could admit each other at night.
     */
    private boolean isMemberWitness(CheckedWorker worker) {
        return !worker.stranger && !state.members().excluded().containsKey(worker.id);
    }

    private double placedBytes(boolean ofGuests) {
        return workers.values().stream()
                .filter(worker -> worker.stranger == ofGuests)
                .flatMap(worker -> state.placement().of(worker.id).stream())
                .mapToLong(shard -> bytes(new HeldShard(shard.modelId(), shard.span())))
                .sum();
    }

    private Budget budget(CheckedWorker subject) {
        return subject.stranger ? guestsBudget : membersBudget;
    }

    long bytes(HeldShard layers) {
        ModelRecord model = state.models().get(layers.modelId());
        return model == null || layers.span().end() > model.manifest().blockCount()
                ? 0
                : model.footprint().weightBytes(layers.span());
    }

    int quorum() {
        long available =
                workers.values().stream()
                        .filter(worker -> !worker.stranger && worker.isAvailable())
                        .count();
        return Math.clamp(2 + (available - 1) / WORKERS_PER_WITNESS, 2, MAX_QUORUM);
    }

    /** Returns the kind of a worker's next check. */
    LayerCheck.Kind kindOf(CheckedWorker subject) {
        if (!subject.stranger) {
            return LayerCheck.Kind.MEMBER;
        }
        if (!hasMembers) {
            return LayerCheck.Kind.GUESTS_ONLY;
        }
        return subject.cleared && !subject.suspected && subject.recheck == null
                ? LayerCheck.Kind.ROUTINE
                : LayerCheck.Kind.ADMISSION;
    }

    /**
     * Chooses layers of a serving shard: new ones if they are free or the budget allows, else those
     * that a witness has.
     */
    Optional<HeldShard> layersOf(CheckedWorker subject, ShardStatus shard) {
        List<HeldShard> units =
                new ArrayList<>(
                        units(shard.modelId())
                                .filter(unit -> contains(shard.span(), unit.span()))
                                .toList());
        Collections.shuffle(units, random);
        boolean mayDownload = budget(subject).bytes > 0;
        return units.stream()
                .filter(unit -> candidates(subject, unit).findAny().isPresent())
                .map(unit ->
                        Map.entry(
                                unit,
                                mayDownload
                                        || candidates(subject, unit)
                                                .anyMatch(witness -> has(witness, unit))))
                .min(
                        Comparator.comparing((Map.Entry<HeldShard, Boolean> unit) ->
                                        !unit.getKey().equals(subject.recheck))
                                .thenComparing(unit -> !unit.getValue())
                                .thenComparing(unit -> subject.isConfirmed(unit.getKey()))
                                .thenComparing(unit ->
                                        bytes(unit.getKey())
                                                > budget(subject).bytes
                                                        + budget(subject).maxDebtBytes))
                .map(Map.Entry::getKey);
    }

    /**
     * Chooses layers for a worker that serves none: if possible some that it has, or else the
     * middle ones of the smallest model, which witnesses then have. Each setback moves on by a
     * model.
     */
    Optional<HeldShard> layersFor(CheckedWorker subject) {
        List<HeldShard> choices =
                state.models().values().stream()
                        .filter(model -> model.manifest().hasWeights())
                        .sorted(
                                Comparator.comparing((ModelRecord model) ->
                                                ModelTask.of(model.manifest())
                                                        != ModelTask.GENERATION)
                                        .thenComparingLong(model -> model.manifest().fileBytes()))
                        .flatMap(model -> {
                            List<HeldShard> units = units(model.id()).toList();
                            return Stream.concat(
                                            units.stream().filter(unit -> has(subject, unit)),
                                            units.stream().skip(units.size() / 2))
                                    .filter(unit -> canCompute(subject, unit))
                                    .limit(1);
                        })
                        .toList();
        return Optional.ofNullable(subject.recheck)
                .filter(layers -> canCompute(subject, layers))
                .or(() ->
                        choices.isEmpty()
                                ? Optional.empty()
                                : Optional.of(choices.get(subject.setbacks % choices.size())));
    }

    Stream<HeldShard> units(String modelId) {
        return Stream.ofNullable(state.models().get(modelId))
                .flatMap(model -> {
                    Cuts cuts = model.manifest().cuts();
                    return IntStream.range(0, cuts.units())
                            .mapToObj(unit -> new HeldShard(modelId, cuts.span(unit, unit + 1)));
                });
    }

    /** Returns the workers that can be a check's first witness. */
    Stream<CheckedWorker> candidates(CheckedWorker subject, HeldShard layers) {
        LayerCheck.Kind kind = kindOf(subject);
        boolean guestsSuffice =
                kind == LayerCheck.Kind.ROUTINE || kind == LayerCheck.Kind.GUESTS_ONLY;
        return witnesses(subject, layers)
                .filter(worker -> guestsSuffice || !worker.stranger)
                .filter(worker -> !isOptional(subject) || canAfford(worker, layers));
    }

    /** True for the check of a member's serving worker that nothing speaks against. */
    private boolean isOptional(CheckedWorker subject) {
        return !subject.stranger
                && subject.cleared
                && !subject.suspected
                && subject.recheck == null;
    }

    private boolean canAfford(CheckedWorker witness, HeldShard layers) {
        return hasRoom(witness, layers)
                && (membersBudget.bytes > -membersBudget.maxDebtBytes || has(witness, layers));
    }

    /** True if the layers fit into the lent memory beside the worker's own shards. */
    private boolean hasRoom(CheckedWorker worker, HeldShard layers) {
        return bytes(layers)
                <= RUNTIME_BYTES + freeBytes.computeIfAbsent(worker.id, _ -> freeBytes(worker));
    }

    private long freeBytes(CheckedWorker worker) {
        long hostBytes = Objects.requireNonNull(state.workers().get(worker.id)).memoryBytes();
        long lentBytes = hostBytes + worker.presence.gpus().bytes();
        long usedBytes = 0;
        for (AssignedShard shard : state.placement().of(worker.id)) {
            ModelRecord model = state.models().get(shard.modelId());
            if (model != null) {
                ModelFootprint footprint = model.footprint();
                usedBytes +=
                        footprint.memoryBytes(
                                shard.span(),
                                shard.kvCells(),
                                footprint.modeFor(shard.span(), shard.kvCells(), lentBytes));
            }
        }
        return Math.clamp(lentBytes - usedBytes, 0, hostBytes);
    }

    /** A guest's machines do not vouch for each other. */
    private Stream<CheckedWorker> witnesses(CheckedWorker subject, HeldShard layers) {
        return workers.values().stream()
                .filter(worker ->
                        !worker.id.equals(subject.id)
                                && worker.isAvailable()
                                && !worker.quarantined
                                && nowMillis >= worker.nextTestimonyMillis
                                && !(subject.stranger && worker.account.equals(subject.account))
                                && canCompute(worker, layers));
    }

    private boolean canCompute(CheckedWorker worker, HeldShard layers) {
        WorkerRecord record = state.workers().get(worker.id);
        ModelRecord model = state.models().get(layers.modelId());
        return record != null
                && model != null
                && worker.presence.traits().models().allows(layers.modelId())
                && record.release().atLeast(model.manifest().oldestRelease())
                && bytes(layers)
                        <= Math.min(
                                Limits.MAX_CHECK_BYTES,
                                record.memoryBytes() + worker.presence.gpus().bytes());
    }

    /**
     * Returns the best witness that a check has not asked; it may be busy. A member's worker comes
     * first, unless it would overdraw the budget in a check that guests can pass.
     *
     * @param busy by worker id, the layers that it is obtaining or computing
     */
    Optional<Witness> next(CheckedWorker subject, LayerCheck check, Map<String, HeldShard> busy) {
        HeldShard layers = check.layers();
        List<CheckedWorker> candidates =
                new ArrayList<>(
                        witnesses(subject, layers)
                                .filter(worker -> check.mayAsk(witness(worker)))
                                .filter(worker ->
                                        !isOptional(subject)
                                                || check.hasAccuser()
                                                || canAfford(worker, layers))
                                .toList());
        Collections.shuffle(candidates, random);
        boolean mayDownload = check.needsMember() || budget(subject).bytes > 0;
        return candidates.stream()
                .min(
                        Comparator.comparing((CheckedWorker worker) ->
                                        subject.stranger
                                                && (worker.stranger
                                                        || !(mayDownload || has(worker, layers))))
                                .thenComparing(worker -> !hasRoom(worker, layers))
                                .thenComparing(worker -> worker.account.equals(subject.account))
                                .thenComparing(worker -> worker.stranger && !worker.cleared)
                                .thenComparing(worker ->
                                        !has(worker, layers) && !layers.equals(busy.get(worker.id)))
                                .thenComparing(worker -> busy.containsKey(worker.id))
                                .thenComparing(worker -> worker.stranger))
                .map(this::witness);
    }

    private Witness witness(CheckedWorker worker) {
        return new Witness(
                worker.id,
                worker.stranger ? worker.account : "worker/" + worker.id,
                !worker.stranger);
    }

    /** Charges a task's download. First checks and confirmations may overdraw the budget. */
    void charge(CheckedWorker worker, LayerCheck check) {
        HeldShard layers = check.layers();
        (check.kind == LayerCheck.Kind.MEMBER ? membersBudget : guestsBudget).bytes -=
                has(worker, layers) ? 0 : bytes(layers);
    }

    private boolean has(CheckedWorker worker, HeldShard layers) {
        return Stream.concat(board.files(worker.id).stream(), worker.presence.onDisk().stream())
                .anyMatch(held ->
                        held.modelId().equals(layers.modelId())
                                && contains(held.span(), layers.span()));
    }

    private static boolean contains(Span outer, Span inner) {
        return outer.first() <= inner.first() && inner.end() <= outer.end();
    }
}
