package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.routing.ReplacementFailure;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.ModelUsage;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PublicationPhase;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Collectors;

/**
 * Ranks the models that are not pinned. Soft state: a starting coordinator gives each model the
 * shortest turn.
 *
 * <p>A model in use keeps its memory until it has been idle for as long as a reload would take, so
 * that a pause between two requests causes no swap. A reload includes recomputing the chats that an
 * unload would lose. While another model waits, it keeps its memory for at most one turn, which
 * lasts {@link #LOADS_PER_TURN} reloads. So swaps take a small share of the time, and waiting
 * models get their turns in the order of their first request.
 *
 * <p>A replacement waits like a requested model, unless {@link Replacements} has suspended it. A
 * pin yields only to the other versions of its model.
 */
final class LoadOrderBuilder {
    /** A little more than the interval of the reports that show other coordinators' sessions. */
    static final long MIN_GRACE_MILLIS = 1_200;

    static final long MAX_GRACE_MILLIS = 5 * 60_000;

    /** An unload that a client or a donor has asked for waits no longer than this. */
    private static final long MAX_EXPIRY_GRACE_MILLIS = 30_000;

    static final long MIN_TURN_MILLIS = 20_000;

    /** However slow a reload is, a waiting model gets its turn after this long. */
    static final long MAX_TURN_MILLIS = 15 * 60_000;

    private static final int LOADS_PER_TURN = 5;

    /** A low estimate for a model that is large enough to need swaps. */
    private static final long RECOMPUTE_MILLIS_PER_POSITION = 5;

    /** The ranks, highest first. */
    private enum Rank {
        IN_USE,
        WAITING,
        NEWLY_PUBLISHED,
        LOADED,
        UNLOADED,
        SUSPENDED
    }

    /** What the reports have shown of one model. Times are Unix milliseconds. */
    private static final class History {
        final List<Replica> serving = new ArrayList<>();
        boolean fetching;
        boolean busy;
        int unloadIdleSeconds;

        /** The positions of chats that an unload would lose. */
        long losablePositions;

        boolean ready;
        long loadStartMillis;
        long loadMillis;
        long readySinceMillis;
        long busyAtMillis;

        /** When it last accepted requests; a wait from before then is over. */
        long openAtMillis;

        /** The request after which a donor's limit unloaded it; it stays so until the next one. */
        long releasedAfterMillis = -1;

        long reloadMillis() {
            return loadMillis + losablePositions * RECOMPUTE_MILLIS_PER_POSITION;
        }
    }

    private final Map<String, History> histories = new TreeMap<>();
    private final Replacements replacements = new Replacements();
    private long generation = -1;
    private Set<String> placed = Set.of();

    /**
     * Returns the order for this snapshot.
     *
     * @param draining the models that accept no new requests
     * @param unplaceable the models that lack memory or a source
     */
    LoadOrder build(
            PlacementSnapshot snapshot,
            List<WorkerPresence> workers,
            Set<String> draining,
            Set<String> unplaceable) {
        PoolState state = snapshot.state();
        long now = snapshot.unixMillis();
        List<ModelRecord> models =
                state.models().values().stream()
                        .filter(model -> model.manifest().hasWeights())
                        .filter(model -> !state.staysLoaded(model, now))
                        .toList();
        histories.keySet().retainAll(models.stream().map(ModelRecord::id).toList());
        readPlacement(state.placement());
        replacements.observe(snapshot, workers, placed, unplaceable);
        if (models.isEmpty()) {
            return LoadOrder.EMPTY;
        }

        readReports(models, workers, state.policy().cacheOnDisk());
        models.forEach(model -> advance(model, draining.contains(model.id()), now));
        OptionalLong oldestWait =
                models.stream()
                        .filter(model -> isWaiting(model, now))
                        .mapToLong(this::waitingSince)
                        .min();
        Function<ModelRecord, Rank> rank = model -> rank(model, oldestWait.orElse(now), now);
        Comparator<ModelRecord> byPriority =
                Comparator.comparing(
                                (ModelRecord model) -> !sharesPin(state, model, rank.apply(model)))
                        .thenComparing(rank)
                        .thenComparingLong(model -> orderWithin(rank.apply(model), model));
        return new LoadOrder(
                models.stream().sorted(byPriority).map(ModelRecord::id).toList(),
                placed,
                models.stream()
                        .filter(model -> isExpired(state, model, now))
                        .map(ModelRecord::id)
                        .collect(Collectors.toSet()),
                oldestWait.isPresent()
                        || !draining.isEmpty()
                        || models.stream().anyMatch(model -> model.phase().isIncomplete()));
    }

    /** Returns why replacements have given up their memory, by model id. */
    Map<String, ReplacementFailure> failedReplacements() {
        return replacements.failures();
    }

    /** True for a pinned model, and for another version of one while that version is wanted. */
    private static boolean sharesPin(PoolState state, ModelRecord model, Rank rank) {
        return model.pinned()
                || ((rank == Rank.IN_USE || rank == Rank.WAITING)
                        && state.nameHolder(model.manifest().name())
                                .filter(ModelRecord::pinned)
                                .isPresent());
    }

    private long orderWithin(Rank rank, ModelRecord model) {
        return switch (rank) {
            case IN_USE -> history(model).readySinceMillis;
            case WAITING ->
                    replacements.awaitsDownload(model.id()) ? Long.MAX_VALUE : waitingSince(model);
            case NEWLY_PUBLISHED, LOADED, UNLOADED, SUSPENDED -> -model.usage().usedAtMillis();
        };
    }

    private History history(ModelRecord model) {
        return histories.computeIfAbsent(model.id(), _ -> new History());
    }

    private void readPlacement(Placement placement) {
        if (generation != placement.generation()) {
            generation = placement.generation();
            placed =
                    placement.assignments().values().stream()
                            .flatMap(List::stream)
                            .map(AssignedShard::modelId)
                            .collect(Collectors.toSet());
        }
    }

    private void readReports(
            List<ModelRecord> models, List<WorkerPresence> workers, boolean cacheOnDisk) {
        for (ModelRecord model : models) {
            History history = history(model);
            history.serving.clear();
            history.fetching = false;
            history.busy = false;
            history.losablePositions = 0;
            history.unloadIdleSeconds = Integer.MAX_VALUE;
        }
        for (WorkerPresence worker : workers) {
            int limit = worker.traits().unloadIdleSeconds();
            for (ShardStatus shard : worker.shards()) {
                History history = histories.get(shard.modelId());
                if (history == null) {
                    continue;
                }
                if (shard.serving()) {
                    history.serving.add(new Replica(worker, shard));
                    history.busy |= worker.sessions(shard) > 0;
                    if (!cacheOnDisk && shard.holdsLongChat()) {
                        long positions = shard.occupiedPositions();
                        history.losablePositions = Math.max(history.losablePositions, positions);
                    }
                }
                history.fetching |= shard.phase() == ShardStatus.Phase.FETCHING;
                if (limit > 0) {
                    history.unloadIdleSeconds = Math.min(history.unloadIdleSeconds, limit);
                }
            }
        }
    }

    private void advance(ModelRecord model, boolean draining, long now) {
        History history = history(model);
        boolean isPlaced = placed.contains(model.id());
        boolean ready = isPlaced && Chains.hasRoute(model.manifest().blockCount(), history.serving);
        if (ready && !history.ready) {
            history.loadMillis = history.loadStartMillis == 0 ? 0 : now - history.loadStartMillis;
            history.readySinceMillis = now;
            history.busyAtMillis = isWaiting(model, now) ? now : 0;
        }
        if (ready || !isPlaced || history.fetching) {
            history.loadStartMillis = now;
        }
        history.ready = ready;
        history.busyAtMillis = history.busy ? now : history.busyAtMillis;
        history.openAtMillis = ready && !draining ? now : history.openAtMillis;
        long usedAt = model.usage().usedAtMillis();
        long idleMillis = now - Math.max(usedAt, history.readySinceMillis);
        if (ready && idleMillis >= 1_000L * history.unloadIdleSeconds) {
            history.releasedAfterMillis = usedAt;
        }
    }

    private boolean isWaiting(ModelRecord model, long now) {
        ModelUsage usage = model.usage();
        return model.phase() == PublicationPhase.REPLACING
                ? !replacements.isSuspended(model.id())
                : usage.isWaiting(now) && usage.waitedAtMillis() > history(model).openAtMillis;
    }

    private long waitingSince(ModelRecord model) {
        ModelUsage usage = model.usage();
        return model.phase() == PublicationPhase.REPLACING
                ? usage.usedAtMillis()
                : Math.max(usage.waitingSinceMillis(), history(model).openAtMillis);
    }

    private Rank rank(ModelRecord model, long oldestWaitMillis, long now) {
        if (replacements.isSuspended(model.id())) {
            return Rank.SUSPENDED;
        }
        History history = history(model);
        boolean isPlaced = placed.contains(model.id());
        long turnMillis =
                Math.clamp(
                        LOADS_PER_TURN * history.reloadMillis(), MIN_TURN_MILLIS, MAX_TURN_MILLIS);
        boolean hasTurn = now - Math.max(history.readySinceMillis, oldestWaitMillis) < turnMillis;
        if (history.ready
                ? isRecentlyBusy(history, now, MAX_GRACE_MILLIS) && hasTurn
                : isPlaced && isWaiting(model, now) && !replacements.awaitsDownload(model.id())) {
            return Rank.IN_USE;
        }
        if (isWaiting(model, now)) {
            return Rank.WAITING;
        }
        if (model.phase() == PublicationPhase.NEW) {
            return Rank.NEWLY_PUBLISHED;
        }
        return isPlaced ? Rank.LOADED : Rank.UNLOADED;
    }

    private static boolean isRecentlyBusy(History history, long now, long maxMillis) {
        return Math.abs(now - history.busyAtMillis)
                < Math.clamp(history.reloadMillis(), MIN_GRACE_MILLIS, maxMillis);
    }

    private boolean isExpired(PoolState state, ModelRecord model, long now) {
        History history = history(model);
        long usedAt = model.usage().usedAtMillis();
        long expiresAt = state.expiresAtMillis(model);
        boolean due =
                history.releasedAfterMillis == usedAt
                        || (expiresAt > 0 && now >= Math.max(expiresAt, usedAt + MIN_GRACE_MILLIS));
        return due
                && !model.pinned()
                && !model.phase().isIncomplete()
                && !isWaiting(model, now)
                && !isRecentlyBusy(history, now, MAX_EXPIRY_GRACE_MILLIS);
    }
}
