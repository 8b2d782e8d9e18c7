package coop.sahkar.worker.agent.host;

import coop.sahkar.base.Backoff;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.worker.agent.reconcile.Action;
import coop.sahkar.worker.agent.reconcile.DesiredShard;
import coop.sahkar.worker.agent.reconcile.DesiredState;
import coop.sahkar.worker.agent.reconcile.ObservedShard;
import coop.sahkar.worker.agent.reconcile.Reconciler;
import coop.sahkar.worker.agent.reconcile.ShardPhase;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/**
 * The lifecycle of a worker's shards: an {@link Event} and the time go in, {@link Effect}s come
 * out. It has no threads, clock or I/O and is not thread-safe. {@link ShardHost} drives it in a
 * worker, and the simulator drives it on virtual time.
 *
 * <p>The host is RUNNING, LEAVING (after {@link Leave}) or STOPPED (after {@link Stop}; all further
 * events are ignored). A leaving host starts no shards and has no drain timeout.
 *
 * <p>Each shard is in one {@link ShardPhase}. After every change the {@link Reconciler} selects the
 * transitions that depend on the assignment and on free memory.
 *
 * <pre>
 * from      trigger                          to         effects
 * (none)    assigned                         FETCHING   Fetch
 * FETCHING  Fetched                          FETCHED
 * FETCHED   enough memory is free            LOADING    Load
 * FETCHED   memory will not become free      FAILED     Release
 * LOADING   Loaded                           LOADED
 * LOADED    still assigned                   SERVING    Serve
 * SERVING   unassigned                       DRAINING   Drain
 * DRAINING  Tick: idle, or drain timeout     DRAINED
 * FAILED    Failed or Released               FAILED
 * any other Failed                           FAILED     Unregister (if loaded), Release
 * FETCHING  unassigned                       (none)     Discard
 * FETCHED   unassigned                       (none)     Discard
 * FAILED    unassigned, or backoff expired   (none)     Discard
 * LOADED    unassigned                       unloading  Unregister, Unload
 * DRAINED   always                           unloading  Unregister, Unload
 * unloading Unloaded                         (none)
 * </pre>
 *
 * <p>A shard that fails after {@link Load} keeps its memory, and is not discarded, until {@link
 * Released}.
 *
 * <p>An unloading shard keeps its last phase and its memory, and accepts only {@link Unloaded}. Any
 * other transition throws. Events for a removed {@link Instance} are ignored, because background
 * work can finish after its shard was removed.
 */
public final class ShardStateMachine {
    /** The second round acts on what the first one removed or freed. */
    private static final int MAX_RECONCILE_ROUNDS = 2;

    /** How long a draining shard that has computed waits for the other stages of a slow route. */
    static final long COMPUTE_GAP_MILLIS = 5 * 60_000;

    /** No drain lasts longer. The first turn of an agent on CPUs can take hours. */
    static final long MAX_DRAIN_MILLIS = 4 * 60 * 60_000L;

    private static final long NEVER = Long.MAX_VALUE;

    /**
     * One attempt to host a shard. A retry or a reassignment is a new instance.
     *
     * @param id unique within one machine
     */
    public record Instance(long id, DesiredShard spec) {
        public ShardKey key() {
            return spec.key();
        }
    }

    /**
     * The current state of a shard.
     *
     * @param memoryBytes memory it uses or will use; 0 until it is fetched, and once a failed shard
     *     has freed it
     * @param failure error message; empty unless the shard failed
     */
    public record Snapshot(Instance shard, ShardPhase phase, long memoryBytes, String failure) {}

    /** An input of the machine. */
    public sealed interface Event {}

    /** A coordinator sent an assignment. Ignored if a newer placement generation is known. */
    public record Assigned(DesiredState desired) implements Event {}

    /** The shard's file is on disk, and needs {@code memoryBytes} once loaded. */
    public record Fetched(Instance shard, long memoryBytes) implements Event {}

    /** The shard is in memory. */
    public record Loaded(Instance shard) implements Event {}

    /** Fetching or loading failed, or the shard's stage crashed. */
    public record Failed(Instance shard, String reason) implements Event {}

    /** A {@link Release} has finished. */
    public record Released(Instance shard) implements Event {}

    /** An {@link Unload} has finished. */
    public record Unloaded(Instance shard) implements Event {}

    /** Checks drain timeouts and retry backoffs. {@code idle} lists shards without sessions. */
    public record Tick(List<Instance> idle) implements Event {
        public Tick {
            idle = List.copyOf(idle);
        }
    }

    /** A draining shard has computed for its sessions, which extends its drain timeout. */
    public record Computed(Instance shard) implements Event {}

    /** Requests a reconciliation because state outside the machine has changed. */
    public record Reconcile() implements Event {}

    /** Starts a graceful shutdown. */
    public record Leave() implements Event {}

    /** Unregisters and removes all shards at once. The driver frees their resources. */
    public record Stop() implements Event {}

    /** An action that the driver must perform on a shard. */
    public sealed interface Effect {
        Instance shard();
    }

    /** Download the shard, then report {@link Fetched} or {@link Failed}. */
    public record Fetch(Instance shard) implements Effect {}

    /** Load the shard, then report {@link Loaded} or {@link Failed}. */
    public record Load(Instance shard) implements Effect {}

    /** Register the shard for sessions. */
    public record Serve(Instance shard) implements Effect {}

    /** Reject new sessions on the shard. */
    public record Drain(Instance shard) implements Effect {}

    /** Migrate the shard's sessions to other workers where possible. */
    public record MigrateSessions(Instance shard) implements Effect {}

    /** Stop routing messages to the shard. */
    public record Unregister(Instance shard) implements Effect {}

    /** Free a failed shard's resources in the background, then report {@link Released}. */
    public record Release(Instance shard, String reason) implements Effect {}

    /** Close the shard's stage in the background, then report {@link Unloaded}. */
    public record Unload(Instance shard) implements Effect {}

    /** Cancel all work on a removed shard, which has no running stage, and free its resources. */
    public record Discard(Instance shard) implements Effect {}

    /**
     * The result of one event.
     *
     * @param effects to be performed in order
     * @param reconciled true if the shards may have changed and should be reported
     */
    public record Output(List<Effect> effects, boolean reconciled) {}

    private enum HostState {
        RUNNING,
        LEAVING,
        STOPPED
    }

    private static final class Shard {
        final Instance instance;
        ShardPhase phase = ShardPhase.FETCHING;
        String failure = "";
        long memoryBytes;
        long retryAtMillis;
        long drainStartMillis;
        long drainUntilMillis;
        boolean loadStarted;
        boolean unloading;

        Shard(Instance instance) {
            this.instance = instance;
        }

        void transitionTo(ShardPhase next) {
            boolean legal =
                    switch (next) {
                        case FETCHING -> false;
                        case FETCHED -> phase == ShardPhase.FETCHING;
                        case LOADING -> phase == ShardPhase.FETCHED;
                        case LOADED -> phase == ShardPhase.LOADING;
                        case SERVING -> phase == ShardPhase.LOADED;
                        case DRAINING -> phase == ShardPhase.SERVING;
                        case DRAINED -> phase == ShardPhase.DRAINING;
                        case FAILED -> true;
                    };
            if (!legal) {
                throw new IllegalStateException(
                        "%s: illegal transition from %s to %s"
                                .formatted(instance.key().description(), phase, next));
            }
            phase = next;
        }

        long deadlineMillis() {
            return switch (phase) {
                case DRAINING -> drainUntilMillis;
                case FAILED -> memoryBytes > 0 ? NEVER : retryAtMillis;
                case FETCHING, FETCHED, LOADING, LOADED, SERVING, DRAINED -> NEVER;
            };
        }

        ObservedShard observed() {
            return new ObservedShard(
                    instance.key(), instance.spec().kvCells(), phase, memoryBytes, retryAtMillis);
        }
    }

    private final long drainMillis;
    private final LongSupplier gpuBytes;
    private final Backoff retry;
    private final RandomGenerator random;
    private final Map<ShardKey, Shard> shards = new TreeMap<>();
    private final Map<ShardKey, Integer> consecutiveFailures = new TreeMap<>();

    /** The effects of the event being handled. */
    private final List<Effect> effects = new ArrayList<>();

    private HostState state = HostState.RUNNING;
    private DesiredState desired = DesiredState.EMPTY;
    private long lastInstanceId;

    /**
     * Creates a running machine without shards.
     *
     * @param drainMillis how long an unassigned shard keeps sessions for which it computes nothing
     * @param retry backoff before a failed shard is retried
     * @param random the source of the backoff's jitter
     */
    public ShardStateMachine(long drainMillis, Backoff retry, RandomGenerator random) {
        this(drainMillis, retry, random, () -> 0);
    }

    /** The same for a worker that has {@code gpuBytes} of its lent memory on GPUs. */
    ShardStateMachine(
            long drainMillis, Backoff retry, RandomGenerator random, LongSupplier gpuBytes) {
        this.gpuBytes = gpuBytes;
        this.drainMillis = drainMillis;
        this.retry = retry;
        this.random = random;
    }

    /**
     * Handles one event.
     *
     * @param lentBytes the memory that the donor currently lends
     * @param draftBytes the part of it that draft models hold; the driver evicts them for a fetched
     *     shard, and then sends {@link Reconcile}
     * @param nowMillis monotonic time
     */
    public Output handle(Event event, long lentBytes, long draftBytes, long nowMillis) {
        effects.clear();
        boolean changed = state != HostState.STOPPED && update(event, nowMillis);
        if (changed) {
            reconcile(lentBytes, draftBytes, nowMillis);
        }
        return new Output(List.copyOf(effects), changed);
    }

    /** Returns the newest assignment. */
    public DesiredState desired() {
        return desired;
    }

    /** Returns all shards, ordered by key. */
    public List<Snapshot> shards() {
        return shards.values().stream()
                .map(s -> new Snapshot(s.instance, s.phase, s.memoryBytes, s.failure))
                .toList();
    }

    /** Returns when the next {@link Tick} is due; {@link Long#MAX_VALUE} if no timer is running. */
    public long nextDeadlineMillis() {
        return shards.values().stream().mapToLong(Shard::deadlineMillis).min().orElse(NEVER);
    }

    /** True once a leaving host has no shards left. */
    public boolean hasLeft() {
        return state == HostState.LEAVING && shards.isEmpty();
    }

    /** Applies an event; returns true if the shards must be reconciled. */
    private boolean update(Event event, long nowMillis) {
        return switch (event) {
            case Assigned(DesiredState next) -> {
                desired = desired.newest(next);
                yield true;
            }
            case Fetched(Instance instance, long memoryBytes) ->
                    ifActive(
                            instance,
                            shard -> {
                                shard.transitionTo(ShardPhase.FETCHED);
                                shard.memoryBytes = memoryBytes;
                            });
            case Loaded(Instance instance) ->
                    ifActive(instance, shard -> shard.transitionTo(ShardPhase.LOADED));
            case Failed(Instance instance, String reason) ->
                    ifActive(instance, shard -> fail(shard, reason, nowMillis));
            case Released(Instance instance) -> ifActive(instance, shard -> shard.memoryBytes = 0);
            case Unloaded(Instance instance) ->
                    shards.values().removeIf(s -> s.unloading && s.instance.equals(instance));
            case Tick(List<Instance> idle) -> tick(idle, nowMillis);
            case Computed(Instance instance) -> {
                ifActive(instance, shard -> extendDrain(shard, nowMillis));
                yield false;
            }
            case Reconcile() -> true;
            case Leave() -> {
                leave();
                yield true;
            }
            case Stop() -> {
                state = HostState.STOPPED;
                shards.values().forEach(this::unregister);
                shards.clear();
                yield false;
            }
        };
    }

    /** Applies a change unless the instance was removed or is unloading; true if applied. */
    private boolean ifActive(Instance instance, Consumer<Shard> change) {
        Shard shard = active(instance.key());
        if (shard == null || !shard.instance.equals(instance)) {
            return false;
        }
        change.accept(shard);
        return true;
    }

    private void ifActive(ShardKey key, Consumer<Shard> change) {
        Shard shard = active(key);
        if (shard != null) {
            change.accept(shard);
        }
    }

    private @Nullable Shard active(ShardKey key) {
        Shard shard = shards.get(key);
        return shard == null || shard.unloading ? null : shard;
    }

    private boolean tick(List<Instance> idle, long nowMillis) {
        boolean changed = false;
        for (Shard shard : shards.values()) {
            boolean due = nowMillis >= shard.deadlineMillis();
            if (shard.phase == ShardPhase.DRAINING && (due || idle.contains(shard.instance))) {
                shard.transitionTo(ShardPhase.DRAINED);
                changed = true;
            }
            changed |= due;
        }
        return changed;
    }

    private void leave() {
        state = HostState.LEAVING;
        for (Shard shard : shards.values()) {
            shard.drainUntilMillis = NEVER;
            if (shard.loadStarted) {
                effects.add(new MigrateSessions(shard.instance));
            }
        }
    }

    private void reconcile(long lentBytes, long draftBytes, long nowMillis) {
        consecutiveFailures
                .keySet()
                .removeIf(key -> desired.shards().stream().noneMatch(s -> s.key().equals(key)));
        for (int round = 0; round < MAX_RECONCILE_ROUNDS; round++) {
            List<ObservedShard> observed = shards.values().stream().map(Shard::observed).toList();
            List<Action> actions =
                    Reconciler.next(
                            target(),
                            observed,
                            lentBytes,
                            gpuBytes.getAsLong(),
                            draftBytes,
                            nowMillis);
            if (actions.isEmpty()) {
                return;
            }
            actions.forEach(action -> apply(action, nowMillis));
        }
    }

    /** Returns the assignment; for a leaving host, only the shards that are already serving. */
    private DesiredState target() {
        if (state != HostState.LEAVING) {
            return desired;
        }
        return new DesiredState(
                desired.generation(), desired.shards().stream().filter(this::isServing).toList());
    }

    private boolean isServing(DesiredShard spec) {
        Shard shard = shards.get(spec.key());
        return shard != null && shard.phase == ShardPhase.SERVING;
    }

    private void apply(Action action, long nowMillis) {
        switch (action) {
            case Action.Fetch(DesiredShard spec) -> fetch(spec);
            case Action.Load(ShardKey key) -> ifActive(key, this::load);
            case Action.Serve(ShardKey key) -> ifActive(key, this::serve);
            case Action.Drain(ShardKey key) -> ifActive(key, shard -> drain(shard, nowMillis));
            case Action.Drop(ShardKey key) -> ifActive(key, this::drop);
            case Action.Fail(ShardKey key, String reason) ->
                    ifActive(key, shard -> fail(shard, reason, nowMillis));
        }
    }

    private void fetch(DesiredShard spec) {
        Instance instance = new Instance(++lastInstanceId, spec);
        shards.put(spec.key(), new Shard(instance));
        effects.add(new Fetch(instance));
    }

    private void load(Shard shard) {
        shard.transitionTo(ShardPhase.LOADING);
        shard.loadStarted = true;
        effects.add(new Load(shard.instance));
    }

    private void serve(Shard shard) {
        shard.transitionTo(ShardPhase.SERVING);
        consecutiveFailures.remove(shard.instance.key());
        effects.add(new Serve(shard.instance));
    }

    private void drain(Shard shard, long nowMillis) {
        shard.transitionTo(ShardPhase.DRAINING);
        shard.drainStartMillis = nowMillis;
        shard.drainUntilMillis = state == HostState.LEAVING ? NEVER : nowMillis + drainMillis;
        effects.add(new Drain(shard.instance));
    }

    private static void extendDrain(Shard shard, long nowMillis) {
        long until =
                Math.min(nowMillis + COMPUTE_GAP_MILLIS, shard.drainStartMillis + MAX_DRAIN_MILLIS);
        shard.drainUntilMillis = Math.max(shard.drainUntilMillis, until);
    }

    private void drop(Shard shard) {
        if (!shard.loadStarted || shard.phase == ShardPhase.FAILED) {
            shards.remove(shard.instance.key());
            effects.add(new Discard(shard.instance));
        } else {
            shard.unloading = true;
            unregister(shard);
            effects.add(new Unload(shard.instance));
        }
    }

    private void fail(Shard shard, String reason, long nowMillis) {
        if (shard.phase == ShardPhase.FAILED) {
            // Releasing a failed shard stops its stage, which reports that as another failure.
            return;
        }
        int failures = consecutiveFailures.merge(shard.instance.key(), 1, Integer::sum);
        shard.transitionTo(ShardPhase.FAILED);
        shard.failure = reason;
        if (!shard.loadStarted) {
            shard.memoryBytes = 0;
        }
        shard.retryAtMillis = nowMillis + retry.millis(failures, random);
        unregister(shard);
        effects.add(new Release(shard.instance, reason));
    }

    private void unregister(Shard shard) {
        if (shard.loadStarted) {
            effects.add(new Unregister(shard.instance));
        }
    }
}
