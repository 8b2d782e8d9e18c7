package coop.sahkar.coordinator.usage;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.PoolWithGuests;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.usage.SparePay.ReadyShard;
import coop.sahkar.governance.ledger.Ledger;
import coop.sahkar.governance.ledger.LedgerPolicy;
import coop.sahkar.governance.ledger.UsageBatch;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Span;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class SparePayTest {
    private static final Span ALL = new Span(0, 6);

    private static UsageBatch batch(List<ReadyShard> ready) {
        UsageBuffer buffer = new UsageBuffer("c1", 1, _ -> ready);
        buffer.record(
                new UsageEvent(
                        "asha",
                        "m",
                        6,
                        1,
                        List.of(
                                new RouteStage("busy", "h:1", new Span(0, 2)),
                                new RouteStage("other", "h:2", new Span(2, 4)),
                                new RouteStage("busy", "h:1", new Span(4, 6))),
                        10_000,
                        1_000));
        return buffer.nextBatch(0, 1).orElseThrow();
    }

    private static List<ReadyShard> spares(int count) {
        return IntStream.range(0, count).mapToObj(i -> new ReadyShard("s" + i, ALL)).toList();
    }

    @Test
    void theCommonsPaysASpareATenthOfTheWorkOfItsLayers() {
        UsageBatch batch =
                batch(
                        List.of(
                                new ReadyShard("busy", ALL),
                                new ReadyShard("spare", new Span(1, 6))));

        assertThat(batch.workers())
                .containsEntry("spare", new Work(5_000, 500))
                .containsEntry("busy", new Work(40_000, 4_000));
        assertThat(batch.payers())
                .containsEntry("commons", new Work(5_000, 500))
                .containsEntry("asha", new Work(60_000, 6_000));
        assertThat(batch.completionTokens()).isEqualTo(Map.of("busy", 1_000L, "other", 1_000L));
        assertThat(Ledger.EMPTY.post(batch, id -> id, LedgerPolicy.DEFAULT))
                .isInstanceOfSatisfying(
                        Ledger.Result.Posted.class,
                        posted -> assertThat(posted.next().sumMicros()).isZero());
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2, 50, 5_000})
    void moreSparesEarnNoMore(int count) {
        UsageBatch batch = batch(spares(count));

        assertThat(batch.payers().getOrDefault("commons", Work.NONE).promptTokenBlocks())
                .isBetween(5_900L, 6_000L);
        assertThat(batch.workers()).hasSize(2 + Math.min(count, SparePay.MAX_PAID_SHARDS));
    }

    @Test
    void manySparesTakeTurns() {
        List<ReadyShard> spares = spares(3 * SparePay.MAX_PAID_SHARDS);

        assertThat(
                        IntStream.range(0, 3)
                                .boxed()
                                .flatMap(turn ->
                                        SparePay.of(spares, new Work(0, 1_000), turn)
                                                .keySet()
                                                .stream()))
                .doesNotHaveDuplicates()
                .hasSameSizeAs(spares);
    }

    @Test
    void onlyAssignedServingAndCheckedShardsAreReady() {
        PoolWithGuests pool = new PoolWithGuests();
        pool.join("ready", "unassigned", "loading", "quarantined", "g-unchecked");
        List.of("ready", "quarantined", "g-unchecked").forEach(id -> pool.serve(id, ALL));
        pool.report("unassigned", ALL, ShardStatus.Phase.SERVING);
        pool.assign("loading", ALL);
        pool.report("loading", ALL, ShardStatus.Phase.LOADING);
        pool.apply(new Command.ExcludeWorker(Exclusion.quarantine("quarantined", "a test", 1)));

        assertThat(SparePay.readyShards(pool.log.state(), pool.liveness, pool.model.id()))
                .containsExactly(new ReadyShard("ready", ALL));
    }
}
