package coop.sahkar.worker.agent.reconcile;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.Span;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ReconcilerTest {
    private static final long LENT = 100_000_000;
    private static final long NOW = 10_000;
    private static final ShardKey A = key(0, 2);
    private static final ShardKey B = key(2, 4);

    private static ShardKey key(int first, int end) {
        return new ShardKey("m@" + "0".repeat(64), new Span(first, end));
    }

    private static DesiredShard desiredShard(ShardKey key, int cells) {
        return new DesiredShard(key, cells, List.of("sahkar://h:1"));
    }

    private static ObservedShard observedShard(ShardKey key, ShardPhase phase, long megabytes) {
        return new ObservedShard(key, 512, phase, megabytes * 1_000_000, NOW);
    }

    private static DesiredState want(ShardKey... keys) {
        return new DesiredState(1, Arrays.stream(keys).map(key -> desiredShard(key, 512)).toList());
    }

    private static List<Action> next(DesiredState desired, ObservedShard... observed) {
        return Reconciler.next(desired, List.of(observed), LENT, 0, 0, NOW);
    }

    /**
     * Tests one shard in every phase: assigned, unassigned, and assigned with another KV cache
     * size.
     */
    @ParameterizedTest
    @CsvSource({
        "FETCHING, , Drop, Drop",
        "FETCHED, Load, Drop, Drop",
        "LOADING, , , ",
        "LOADED, Serve, Drop, Drop",
        "SERVING, , Drain, Drain",
        "DRAINING, , , ",
        "DRAINED, Drop, Drop, Drop",
        "FAILED, Drop+Fetch, Drop, Drop",
    })
    void everyPhase(
            ShardPhase phase,
            @Nullable String wanted,
            @Nullable String unwanted,
            @Nullable String otherCells) {
        ObservedShard shard = observedShard(A, phase, phase == ShardPhase.FAILED ? 0 : 10);
        assertThat(names(next(want(A), shard))).isEqualTo(text(wanted));
        assertThat(names(next(DesiredState.EMPTY, shard))).isEqualTo(text(unwanted));
        DesiredState other = new DesiredState(2, List.of(desiredShard(A, 1024)));
        assertThat(names(next(other, shard))).isEqualTo(text(otherCells));
    }

    private static String text(@Nullable String cell) {
        return cell == null ? "" : cell;
    }

    private static String names(List<Action> actions) {
        return String.join("+", actions.stream().map(a -> a.getClass().getSimpleName()).toList());
    }

    @Test
    void fetchesMissingShards() {
        assertThat(next(want(A, B)))
                .containsExactly(
                        new Action.Fetch(desiredShard(A, 512)),
                        new Action.Fetch(desiredShard(B, 512)));
        assertThat(next(want(A, B), observedShard(A, ShardPhase.SERVING, 10)))
                .containsExactly(new Action.Fetch(desiredShard(B, 512)));
    }

    @Test
    void retriesOnlyAfterTheBackoff() {
        ObservedShard backingOff = new ObservedShard(A, 512, ShardPhase.FAILED, 0, NOW + 1);
        assertThat(next(want(A), backingOff)).isEmpty();
    }

    @Test
    void loadsTwoAtOnceOnlyIfBothFit() {
        assertThat(
                        next(
                                want(A, B),
                                observedShard(A, ShardPhase.FETCHED, 50),
                                observedShard(B, ShardPhase.FETCHED, 50)))
                .containsExactly(new Action.Load(A), new Action.Load(B));
        assertThat(
                        next(
                                want(A, B),
                                observedShard(A, ShardPhase.FETCHED, 51),
                                observedShard(B, ShardPhase.FETCHED, 50)))
                .satisfiesExactly(
                        one -> assertThat(one).isEqualTo(new Action.Load(A)),
                        two -> assertThat(two).isInstanceOf(Action.Fail.class));
    }

    @Test
    void waitsForMemoryThatIsAboutToBeFree() {
        assertThat(
                        next(
                                want(B),
                                observedShard(A, ShardPhase.DRAINING, 80),
                                observedShard(B, ShardPhase.FETCHED, 50)))
                .isEmpty();
        assertThat(
                        next(
                                want(B),
                                observedShard(A, ShardPhase.SERVING, 80),
                                observedShard(B, ShardPhase.FETCHED, 50)))
                .containsExactly(new Action.Drain(A));
    }

    @Test
    void reportsHowMuchMemoryIsMissing() {
        List<Action> actions =
                next(
                        want(A, B),
                        observedShard(A, ShardPhase.SERVING, 80),
                        observedShard(B, ShardPhase.FETCHED, 50));
        assertThat(actions).singleElement().isInstanceOf(Action.Fail.class);
        assertThat(((Action.Fail) actions.getFirst()).reason())
                .contains("layers 2 to 3 of m")
                .contains("needs 47.7 MiB")
                .contains("95.4 MiB lent")
                .contains("19.1 MiB of it free");
    }

    @Test
    void refusesAnOlderGeneration() {
        DesiredState newer = new DesiredState(7, List.of(desiredShard(A, 512)));
        DesiredState older = new DesiredState(6, List.of(desiredShard(B, 512)));
        DesiredState same = new DesiredState(7, List.of(desiredShard(B, 512)));
        assertThat(newer.newest(older)).isSameAs(newer);
        assertThat(older.newest(newer)).isSameAs(newer);
        assertThat(newer.newest(same)).isSameAs(same);
    }

    @ParameterizedTest
    @CsvSource({"0, Load", "50, ''", "60, Load"})
    void aShardWaitsForTheGpuMemoryOfADrainingOne(long gpuMegabytes, String actions) {
        List<ObservedShard> shards =
                List.of(
                        observedShard(A, ShardPhase.DRAINING, 40),
                        observedShard(B, ShardPhase.FETCHED, 20));

        assertThat(names(Reconciler.next(want(B), shards, LENT, gpuMegabytes * 1_000_000, 0, NOW)))
                .isEqualTo(actions);
    }
}
