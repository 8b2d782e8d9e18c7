package coop.sahkar.coordinator.control.status;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.control.assignment.WorkerAdapter;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresenceFixture;
import coop.sahkar.coordinator.placement.Replica;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.model.capacity.ModelLayouts;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.WorkerReport;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LayoutBuilderTest {
    private static final ModelRecord MODEL =
            new ModelRecord(Fixtures.model("m", 6), List.of(), 1, 0);

    /** A shard is written as its worker, its first layer and its end. Only m has answered. */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    a03 b36         | a03 b36 |   | Split over a and b, since it and its context fit on no single machine; it stops without a or b.
                    a03 a36 b03 b36 | a03 b36 |   | Split over a and b, since one machine alone would not be faster; any one machine may leave.
                    a06 b06         | b06     | a | Runs whole on b, since a split would not be clearly faster; it stops without a.
                    a06 b36         | a03 b36 |   | Runs on a for now; it stops without a.
                    a06 m06         | a06     |   | Runs whole on m, since a split would not be clearly faster; any one machine may leave. 50.0 tokens/s: 20.0 ms computing, 0.0 ms on links.
                    a03 b46         | a03 b36 |   |
                    """)
    void saysWhyAModelIsSplitAndWhichMachinesItNeeds(
            String serving, String planned, @Nullable String host, @Nullable String expected) {
        List<WorkerPresence> workers =
                replicas(serving).stream().map(LayoutBuilderTest::worker).toList();

        assertThat(
                        new LayoutBuilder(PoolState.EMPTY, MODEL, workers, replicas(planned))
                                .build(false, Optional.ofNullable(host))
                                .map(layout -> ModelLayouts.describe(layout, id -> id)))
                .isEqualTo(Optional.ofNullable(expected));
    }

    @Test
    void aDistantChainShowsItsTokensPerRoundTripAndWhatWouldRaiseThem() {
        List<Replica> chain = replicas("d03 b36");
        var builder =
                new LayoutBuilder(
                        PoolState.EMPTY,
                        MODEL,
                        chain.stream().map(LayoutBuilderTest::worker).toList(),
                        chain);

        assertThat(
                        ModelLayouts.describe(
                                builder.build(false, Optional.empty()).orElseThrow(), id -> id))
                .endsWith(
                        "got 1.2 tokens per round trip. A small chat model in the pool would draft for it, and make it faster.");
    }

    private static List<Replica> replicas(String shards) {
        return Stream.of(shards.split(" "))
                .map(text ->
                        new Replica(
                                text.substring(0, 1),
                                new AssignedShard(
                                        MODEL.id(),
                                        new Span(text.charAt(1) - '0', text.charAt(2) - '0'),
                                        64)))
                .toList();
    }

    private static WorkerPresence worker(Replica replica) {
        WorkerReport.Builder report = WorkerReport.newBuilder();
        report.addShardsBuilder()
                .setModelId(MODEL.id())
                .setSpan(Wire.toWire(replica.span()))
                .setLoneDecodeMicros(replica.workerId().equals("m") ? 20_000 : 0)
                .setLoneOutsideMicros(replica.workerId().equals("d") ? 90_000 : 0)
                .setTokensPerTrip(replica.workerId().equals("d") ? 1.2f : 0)
                .setState(ShardState.SHARD_STATE_SERVING);
        return WorkerPresenceFixture.of(
                replica.workerId(),
                WorkerPresence.State.CONNECTED,
                0,
                WorkerAdapter.shards(report.build()),
                1,
                Map.of());
    }
}
