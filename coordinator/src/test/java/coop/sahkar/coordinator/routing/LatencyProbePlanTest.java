package coop.sahkar.coordinator.routing;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.ShardStatusFixture;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.liveness.WorkerPresenceFixture;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Span;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import org.junit.jupiter.api.Test;

class LatencyProbePlanTest {
    private static final String MODEL = Fixtures.model("m", 6).id();
    private static final PoolState PUBLISHED =
            Transition.apply(
                            PoolState.EMPTY,
                            new LoggedCommand(
                                    new CommandId(1, 1),
                                    new PublishModel(
                                            Fixtures.model("m", 6),
                                            List.of("http://host/m.gguf"),
                                            0,
                                            1)))
                    .state();

    private final SortedMap<String, WorkerPresence> presence = new TreeMap<>();
    private final LatencyTable latencies = new LatencyTable();

    @Test
    void workersProbeTheNextStagesAndTailsProbeTheHeads() {
        serve("head", 0, 2);
        serve("middle", 2, 4);
        serve("other", 2, 6);
        serve("tail", 4, 6);
        assertThat(peers("head", 0)).containsExactly("middle", "other");
        assertThat(peers("middle", 0)).containsExactly("tail");
        assertThat(peers("other", 0)).containsExactly("head");
        assertThat(peers("tail", 0)).containsExactly("head");
        assertThat(peers("nobody", 0)).isEmpty();
    }

    @Test
    void relayedPeersAreListedOnlyForDirectLinks() {
        serve("head", 0, 2);
        serve("tail", 2, 6);
        relay("tail");
        assertThat(peers("head", 0)).isEmpty();
        assertThat(new LatencyProbePlan(PUBLISHED, presence, latencies, 1).peers("head", true, 0))
                .containsExactly("tail");
        assertThat(peers("tail", 0)).containsExactly("head");
    }

    @Test
    void withTooManyPeersKeepsTheNearestAndRotatesTheRest() {
        serve("head", 0, 2);
        TreeMap<String, Integer> known = new TreeMap<>();
        for (int i = 100; i < 300; i++) {
            serve("t" + i, 2, 6);
        }
        for (int i = 100; i < 132; i++) {
            known.put("t" + i, 10_000 - i);
        }
        latencies.onReport("head", known, Map.of(), _ -> false, 0);
        TreeSet<String> tried = new TreeSet<>();
        for (int round = 0; round < 60; round++) {
            List<String> peers = peers("head", round);
            assertThat(peers).hasSize(Limits.MAX_MEASURED_PEERS).doesNotHaveDuplicates();
            assertThat(peers).as("the nearest stay").contains("t131", "t120", "t116");
            tried.addAll(peers);
        }
        assertThat(tried).hasSizeGreaterThan(180);
        assertThat(peers("head", 3)).as("the same round").isEqualTo(peers("head", 3));
    }

    @Test
    void inALargePoolOnlyAFewRelayedPeersAreListed() {
        serve("head", 0, 2);
        for (int i = 100; i < 300; i++) {
            serve("t" + i, 2, 6);
            relay("t" + i);
        }
        LatencyProbePlan plan = new LatencyProbePlan(PUBLISHED, presence, latencies, 1);
        TreeSet<String> tried = new TreeSet<>();
        for (int round = 0; round < LatencyProbePlan.RELAYED_ROUNDS; round += 10) {
            tried.addAll(plan.peers("head", true, round));
        }
        assertThat(tried).as("one rotation").hasSizeBetween(7, 12);

        List<String> idle = plan.peers("head", true, 0);
        assertThat(idle).hasSize(LatencyProbePlan.MAX_IDLE_RELAYED_PEERS);

        presence.keySet().removeIf(id -> id.startsWith("t1") && !idle.contains(id));
        assertThat(new LatencyProbePlan(PUBLISHED, presence, latencies, 1).peers("head", true, 0))
                .as("after others have left")
                .isEqualTo(idle);
    }

    private void relay(String worker) {
        presence.computeIfPresent(
                worker,
                (id, direct) ->
                        WorkerPresenceFixture.of(
                                id,
                                State.CONNECTED,
                                1,
                                direct.shards(),
                                1,
                                Map.of(),
                                WorkerPresence.Reach.RELAYED,
                                "relay://c:1/" + id,
                                List.of(),
                                0));
    }

    private List<String> peers(String worker, long round) {
        return new LatencyProbePlan(PUBLISHED, presence, latencies, 1).peers(worker, false, round);
    }

    private void serve(String worker, int first, int end) {
        ShardStatus shard =
                ShardStatusFixture.of(
                        MODEL,
                        new Span(first, end),
                        Phase.SERVING,
                        1,
                        1,
                        "",
                        64,
                        0,
                        0,
                        0,
                        0,
                        0,
                        ShardStatus.TokenTimings.UNKNOWN);
        presence.put(
                worker,
                WorkerPresenceFixture.of(worker, State.CONNECTED, 1, List.of(shard), 1, Map.of()));
    }
}
