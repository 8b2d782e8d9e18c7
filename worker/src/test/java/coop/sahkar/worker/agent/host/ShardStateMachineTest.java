package coop.sahkar.worker.agent.host;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.base.Backoff;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.Span;
import coop.sahkar.worker.agent.host.ShardStateMachine.Assigned;
import coop.sahkar.worker.agent.host.ShardStateMachine.Discard;
import coop.sahkar.worker.agent.host.ShardStateMachine.Drain;
import coop.sahkar.worker.agent.host.ShardStateMachine.Effect;
import coop.sahkar.worker.agent.host.ShardStateMachine.Event;
import coop.sahkar.worker.agent.host.ShardStateMachine.Failed;
import coop.sahkar.worker.agent.host.ShardStateMachine.Fetch;
import coop.sahkar.worker.agent.host.ShardStateMachine.Fetched;
import coop.sahkar.worker.agent.host.ShardStateMachine.Instance;
import coop.sahkar.worker.agent.host.ShardStateMachine.Leave;
import coop.sahkar.worker.agent.host.ShardStateMachine.Load;
import coop.sahkar.worker.agent.host.ShardStateMachine.Loaded;
import coop.sahkar.worker.agent.host.ShardStateMachine.MigrateSessions;
import coop.sahkar.worker.agent.host.ShardStateMachine.Release;
import coop.sahkar.worker.agent.host.ShardStateMachine.Released;
import coop.sahkar.worker.agent.host.ShardStateMachine.Serve;
import coop.sahkar.worker.agent.host.ShardStateMachine.Snapshot;
import coop.sahkar.worker.agent.host.ShardStateMachine.Stop;
import coop.sahkar.worker.agent.host.ShardStateMachine.Tick;
import coop.sahkar.worker.agent.host.ShardStateMachine.Unload;
import coop.sahkar.worker.agent.host.ShardStateMachine.Unloaded;
import coop.sahkar.worker.agent.host.ShardStateMachine.Unregister;
import coop.sahkar.worker.agent.reconcile.DesiredShard;
import coop.sahkar.worker.agent.reconcile.DesiredState;
import coop.sahkar.worker.agent.reconcile.ShardPhase;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;

class ShardStateMachineTest {
    private static final long LENT_BYTES = 100;
    private static final long SHARD_BYTES = 60;
    private static final long DRAIN_MILLIS = 30_000;
    private static final DesiredShard A = spec(0, 2);
    private static final DesiredShard B = spec(2, 4);
    private static final Tick TICK = new Tick(List.of());

    private final ShardStateMachine machine =
            new ShardStateMachine(DRAIN_MILLIS, new Backoff(1000, 60_000), new Random(1));
    private long nowMillis;
    private long generation;

    private static DesiredShard spec(int first, int end) {
        return new DesiredShard(
                new ShardKey("m@" + "0".repeat(64), new Span(first, end)), 512, List.of());
    }

    private List<Effect> handle(Event event) {
        return machine.handle(event, LENT_BYTES, 0, nowMillis).effects();
    }

    private List<Effect> assign(DesiredShard... shards) {
        return handle(new Assigned(new DesiredState(++generation, List.of(shards))));
    }

    private Instance startLoading(DesiredShard spec) {
        Instance shard = assign(spec).getLast().shard();
        assertThat(handle(new Fetched(shard, SHARD_BYTES))).containsExactly(new Load(shard));
        return shard;
    }

    private Instance startServing(DesiredShard spec) {
        Instance shard = startLoading(spec);
        assertThat(handle(new Loaded(shard))).containsExactly(new Serve(shard));
        return shard;
    }

    @Test
    void aBusyShardIsUnloadedAtTheDrainTimeout() {
        Instance shard = startServing(A);
        assertThat(assign()).containsExactly(new Drain(shard));
        assertThat(machine.nextDeadlineMillis()).isEqualTo(DRAIN_MILLIS);
        nowMillis = DRAIN_MILLIS - 1;
        assertThat(handle(TICK)).isEmpty();
        nowMillis++;
        assertThat(handle(TICK)).containsExactly(new Unregister(shard), new Unload(shard));
    }

    @Test
    void aShardDrainsForAsLongAsItComputesUpToALimit() {
        Instance shard = startServing(A);
        assign();
        while (nowMillis < ShardStateMachine.MAX_DRAIN_MILLIS) {
            assertThat(handle(TICK)).isEmpty();
            handle(new ShardStateMachine.Computed(shard));
            nowMillis += ShardStateMachine.COMPUTE_GAP_MILLIS - 1;
        }
        assertThat(handle(TICK)).containsExactly(new Unregister(shard), new Unload(shard));
    }

    @Test
    void aNewShardWaitsUntilTheOldOneIsUnloaded() {
        Instance old = startServing(A);
        Instance next = assign(B).getLast().shard();
        assertThat(handle(new Fetched(next, SHARD_BYTES))).isEmpty();
        assertThat(handle(new Tick(List.of(old))))
                .containsExactly(new Unregister(old), new Unload(old));
        assertThat(handle(new Unloaded(old))).containsExactly(new Load(next));
    }

    @Test
    void aShardThatIsReassignedWhileUnloadingIsFetchedAgain() {
        Instance shard = startLoading(A);
        assertThat(assign()).isEmpty();
        assertThat(handle(new Loaded(shard)))
                .containsExactly(new Unregister(shard), new Unload(shard));
        assertThat(assign(A)).isEmpty();
        assertThat(handle(new Failed(shard, "the stage stopped"))).isEmpty();
        assertThat(handle(new Unloaded(shard))).singleElement().isInstanceOf(Fetch.class);
    }

    @Test
    void theBackoffGrowsAndEventsOfEarlierAttemptsAreIgnored() {
        Instance first = assign(A).getFirst().shard();
        assertThat(handle(new Failed(first, "no source")))
                .containsExactly(new Release(first, "no source"));
        assertThat(machine.nextDeadlineMillis()).isBetween(500L, 1000L);
        nowMillis = machine.nextDeadlineMillis();
        List<Effect> retry = handle(TICK);
        Instance second = retry.getLast().shard();
        assertThat(retry).containsExactly(new Discard(first), new Fetch(second));

        assertThat(handle(new Fetched(first, SHARD_BYTES))).isEmpty();
        assertThat(machine.shards())
                .extracting(Snapshot::phase)
                .containsExactly(ShardPhase.FETCHING);
        handle(new Failed(second, "no source"));
        assertThat(machine.nextDeadlineMillis() - nowMillis).isBetween(1000L, 2000L);
    }

    @Test
    void aSecondFailureChangesNeitherTheReasonNorTheBackoff() {
        Instance shard = startServing(A);
        handle(new Failed(shard, "the cause"));
        handle(new Released(shard));
        long retryAtMillis = machine.nextDeadlineMillis();
        assertThat(handle(new Failed(shard, "the stage stopped"))).isEmpty();
        assertThat(machine.shards()).extracting(Snapshot::failure).containsExactly("the cause");
        assertThat(machine.nextDeadlineMillis()).isEqualTo(retryAtMillis);
    }

    @Test
    void aLeavingHostStartsNothingAndHasNoDrainTimeout() {
        Instance shard = startServing(A);
        assertThat(handle(new Leave())).containsExactly(new MigrateSessions(shard));
        assertThat(assign(B)).containsExactly(new Drain(shard));
        nowMillis += 10 * DRAIN_MILLIS;
        assertThat(handle(TICK)).isEmpty();
        handle(new Tick(List.of(shard)));
        assertThat(machine.hasLeft()).isFalse();
        assertThat(handle(new Unloaded(shard))).isEmpty();
        assertThat(machine.hasLeft()).isTrue();
    }

    @Test
    void aStoppedHostIgnoresAssignments() {
        Instance shard = startServing(A);
        assertThat(handle(new Stop())).containsExactly(new Unregister(shard));
        assertThat(assign(A, B)).isEmpty();
        assertThat(machine.shards()).isEmpty();
    }

    @Test
    void anIllegalTransitionThrows() {
        Instance shard = assign(A).getFirst().shard();
        assertThatThrownBy(() -> handle(new Loaded(shard)))
                .isInstanceOf(IllegalStateException.class)
                .hasMessageContaining("from FETCHING to LOADED");
    }

    @Test
    void aNewShardWaitsUntilAFailedOneIsReleased() {
        Instance failed = startServing(A);
        handle(new Failed(failed, "the stage crashed"));
        Instance next = assign(B).getLast().shard();
        assertThat(handle(new Fetched(next, SHARD_BYTES))).isEmpty();
        assertThat(handle(new Released(failed)))
                .containsExactly(new Discard(failed), new Load(next));
    }

    @Test
    void aFailedShardIsRetriedOnlyAfterItIsReleased() {
        Instance failed = startLoading(A);
        handle(new Failed(failed, "the file is truncated"));
        assertThat(machine.nextDeadlineMillis()).isEqualTo(Long.MAX_VALUE);
        nowMillis = 60_000;
        assertThat(assign(A)).isEmpty();
        assertThat(handle(new Released(failed)))
                .hasExactlyElementsOfTypes(Discard.class, Fetch.class);
    }
}
