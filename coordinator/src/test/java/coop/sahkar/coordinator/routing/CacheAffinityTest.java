package coop.sahkar.coordinator.routing;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ShardKey;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.ShardStatus.TokenTimings;
import coop.sahkar.coordinator.liveness.ShardStatusFixture;
import coop.sahkar.coordinator.liveness.WorkerPresence.Reach;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolStateFixture;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.PoolClock;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

/** Where the next turn of a chat runs that is cached on the workers "head" and "tail". */
class CacheAffinityTest {
    private static final long NOW = 1_000;
    private static final int AGENT = 40_000;
    private static final int SHORT = 20;
    private static final int CELLS = 65_536;
    private static final int TOKEN_MICROS = 80_000;
    private static final Span FRONT = new Span(0, 3);
    private static final Span BACK = new Span(3, 6);

    private final ModelRecord model = new ModelRecord(Fixtures.model("m", 6), List.of(), 1, 0);
    private final TreeMap<String, WorkerRecord> workers = new TreeMap<>();
    private final Map<String, Long> attachments = new TreeMap<>();
    private final LeaseTable leases = new LeaseTable(0);
    private final RecentLosses losses = new RecentLosses();
    private final Liveness liveness = new Liveness(this::state, leases, () -> NOW);
    private final Ticket lastTurn =
            new Ticket(
                    new SessionId(1, 2),
                    1,
                    model.id(),
                    6,
                    List.of(
                            new RouteStage("head", "head.test:4000", FRONT),
                            new RouteStage("tail", "tail.test:4000", BACK)),
                    "",
                    100,
                    NOW + 60_000,
                    1);

    CacheAffinityTest() {
        report("head", idle(FRONT));
        report("tail", idle(BACK));
        report("spare", idle(BACK));
    }

    @Test
    void onlyAShortChatMovesToAFasterOrLessLoadedReplica() {
        report("tail", shard(BACK, Phase.SERVING, TOKEN_MICROS, 12, 4096, 0));
        report("spare", shard(BACK, Phase.SERVING, TOKEN_MICROS / 2, 0, 0, 0));

        assertThat(nextTurn(AGENT)).isEqualTo("head tail");
        assertThat(nextTurn(SHORT)).isEqualTo("head spare");
    }

    @Test
    void afterARestartOnlyAShortChatTakesASpareBeforeItsWorkerIsReachable() {
        leases.setProbedReach("tail", requireNonNull(attachments.get("tail")), Reach.TESTING);

        assertThat(nextTurn(AGENT)).contains("reconnecting");
        assertThat(nextTurn(SHORT)).isEqualTo("head spare");
    }

    @Test
    void leavingTheHeadCostsTheRowsOfEveryStage() {
        report("head", shard(FRONT, Phase.SERVING, TOKEN_MICROS, 16, 0, 0));
        report("gpu", shard(FRONT, Phase.SERVING, 1_000, 0, 0, 0));

        assertThat(nextTurn(4_000)).isEqualTo("head tail");
        assertThat(nextTurn(SHORT)).isEqualTo("gpu tail");
    }

    @Test
    void anAgentMovesToAReplicaThatRecomputesAndRespondsSooner() {
        report("tail", shard(BACK, Phase.SERVING, 400_000, 8, 0, 0));
        report("spare", shard(BACK, Phase.SERVING, 2_000, 0, 0, 0));

        assertThat(nextTurn(AGENT)).isEqualTo("head spare");
    }

    @Test
    void anAgentReturnsToAWorkerThatWasRecentlyLost() {
        report("spare", shard(BACK, Phase.SERVING, 4_000, 0, 0, 0));
        losses.recordLoss(lastTurn, "tail", _ -> false, NOW);

        assertThat(nextTurn(AGENT)).isEqualTo("head tail");
        assertThat(nextTurn(SHORT)).isEqualTo("head spare");
    }

    @Test
    void anAgentStaysOnAStageWhoseReportStillCountsItsLastTurn() {
        RouteQuery turn =
                newChat()
                        .resuming(lastTurn.session(), 1, PreferredStage.fromRoute(lastTurn, AGENT));
        assertThat(select(turn)).isEqualTo("head tail");
        report("tail", shard(BACK, Phase.SERVING, TOKEN_MICROS, 1, 0, CELLS));
        assertThat(select(turn)).isEqualTo("head tail");

        for (int i = 0; i < 4; i++) {
            report("tail", shard(BACK, Phase.SERVING, TOKEN_MICROS, 1, 0, CELLS));
        }
        assertThat(select(turn)).as("another session fills the stage").isEqualTo("head spare");
    }

    @Test
    void anAgentThatFillsALeavingStageStaysThereWhileItsSuccessorReplays() {
        leases.onRouted(lastTurn, NOW);
        leases.onLeaving("tail", requireNonNull(attachments.get("tail")));
        assertThat(repair(Set.of("tail"), Set.of())).isEqualTo("head spare");
        for (int i = 0; i < 10; i++) {
            report("tail", shard(BACK, Phase.DRAINING, TOKEN_MICROS, 1, 0, CELLS));
        }
        leases.onReleased(lastTurn);

        assertThat(nextTurn(AGENT)).isEqualTo("head tail");
    }

    @Test
    void anAgentThatFillsAStageStaysThereAfterARoundOfAStandbyHead() {
        leases.onRouted(lastTurn, NOW);
        Ticket round =
                lastTurn.withRoute(
                        2,
                        List.of(
                                new RouteStage("standby", "standby.test:4000", FRONT),
                                lastTurn.stages().getLast()));
        leases.onRerouted(lastTurn, round, NOW);
        leases.onReleased(round);
        for (int i = 0; i < 10; i++) {
            report("tail", shard(BACK, Phase.SERVING, TOKEN_MICROS, 1, 0, CELLS));
        }
        leases.onReleased(lastTurn);

        assertThat(nextTurn(AGENT)).isEqualTo("head tail");
    }

    @Test
    void anAgentReturnsToAShardThatWasUnloadedAndLoadedAgain() {
        report("tail");
        assertThat(nextTurn(AGENT)).isEqualTo("head spare");

        report("tail", idle(BACK));
        assertThat(nextTurn(AGENT)).isEqualTo("head tail");
    }

    @Test
    void aNewChatTakesAnOutgoingShardOnlyIfThereIsNoOther() {
        report("spare", shard(BACK, Phase.SERVING, 2 * TOKEN_MICROS, 0, 0, 0));
        assertThat(select(newChat())).isEqualTo("head tail");

        liveness.setOutgoing(Map.of("tail", List.of(new ShardKey(model.id(), BACK))));
        assertThat(select(newChat())).isEqualTo("head spare");
        assertThat(nextTurn(SHORT)).isEqualTo("head tail");

        report("spare");
        assertThat(select(newChat())).isEqualTo("head tail");
    }

    @Test
    void onlyALongCachedChatStaysOnALeavingWorker() {
        leases.onLeaving("tail", requireNonNull(attachments.get("tail")));

        assertOnlyAnAgentKeepsItsTail();
    }

    @Test
    void onlyALongCachedChatStaysOnADrainingShard() {
        report("tail", shard(BACK, Phase.DRAINING, TOKEN_MICROS, 0, 0, 0));

        assertOnlyAnAgentKeepsItsTail();
    }

    private void assertOnlyAnAgentKeepsItsTail() {
        assertThat(nextTurn(AGENT)).isEqualTo("head tail");
        assertThat(nextTurn(SHORT)).isEqualTo("head spare");
        assertThat(select(newChat().withSharedPrefix(PreferredStage.fromRoute(lastTurn, AGENT))))
                .isEqualTo("head spare");
        assertThat(repair(Set.of("tail"), Set.of())).as("after a refusal").isEqualTo("head spare");

        report("head");
        report("other", idle(FRONT));
        assertThat(nextTurn(AGENT)).as("without its head").isEqualTo("other spare");
    }

    @Test
    void aRepairTakesThePreferredWorkerThoughItIsSlowAndTheSessionFillsIt() {
        report("standby", shard(BACK, Phase.SERVING, 400_000, 1, 0, CELLS - 10));

        assertThat(repair(Set.of("tail"), Set.of())).isEqualTo("head spare");
        assertThat(repair(Set.of("tail"), Set.of("standby"))).isEqualTo("head standby");
        assertThat(repair(Set.of("tail", "standby"), Set.of("standby"))).isEqualTo("head spare");
        assertThat(repair(Set.of("tail"), Set.of("unknown"))).isEqualTo("head spare");
        assertThat(repair(Set.of("spare"), Set.of("standby"))).isEqualTo("head tail");
    }

    private ShardStatus idle(Span span) {
        return shard(span, Phase.SERVING, TOKEN_MICROS, 0, 0, 0);
    }

    private ShardStatus shard(
            Span span, Phase phase, int micros, int sessions, int queuedRows, int reserved) {
        TokenTimings timings = new TokenTimings(micros, 0, 0, 0);
        return ShardStatusFixture.of(
                model.id(),
                span,
                phase,
                0,
                0,
                "",
                CELLS,
                reserved,
                sessions,
                queuedRows,
                0,
                0,
                timings);
    }

    private void report(String id, ShardStatus... shards) {
        workers.put(id, Fixtures.worker(id, 1L << 30, 1_000_000_000));
        long attachment = attachments.computeIfAbsent(id, _ -> leases.attached(id, NOW));
        leases.setProbedReach(id, attachment, Reach.DIRECT);
        leases.onReport(id, attachment, 1, List.of(shards), NOW);
    }

    private PoolState state() {
        return PoolStateFixture.of(
                Policy.DEFAULT,
                workers,
                new TreeMap<>(Map.of(model.id(), model)),
                new Placement(1, 0, new TreeMap<>()),
                new TreeMap<>(),
                List.of());
    }

    private RouteQuery newChat() {
        return RouteQuery.newSession(model.id(), 100);
    }

    private String nextTurn(int cachedTokens) {
        List<PreferredStage> holders = PreferredStage.fromRoute(lastTurn, cachedTokens);
        return select(newChat().resuming(lastTurn.session(), 1, holders));
    }

    private String select(RouteQuery query) {
        return workers(
                new PoolRouteSelector(
                                this::state,
                                liveness,
                                new LatencyTable(),
                                losses,
                                _ -> "",
                                CacheAffinityTest::seal,
                                () -> new SessionId(3, 4),
                                PoolClock.of(() -> NOW))
                        .select(query));
    }

    private String repair(Set<String> lost, Set<String> preferred) {
        RepairQuery query =
                new RepairQuery(
                        lastTurn,
                        lost,
                        2,
                        RepairQuery.HeadPolicy.KEEP,
                        preferred,
                        EngineCriteria.NONE);
        return workers(
                new PoolRouteRepairer(
                                this::state,
                                liveness,
                                new LatencyTable(),
                                new RecentLosses(),
                                _ -> "",
                                CacheAffinityTest::seal,
                                () -> NOW)
                        .repair(query));
    }

    private static SealedTicket seal(Ticket ticket) {
        return new SealedTicket(ticket, new byte[1], new byte[1], "key");
    }

    private String workers(RouteResult result) {
        if (result instanceof RouteResult.NoRoute none) {
            return none.problem().message();
        }
        Ticket ticket = ((RouteResult.Found) result).route().ticket().ticket();
        leases.onReleased(ticket);
        return ticket.stages().stream().map(RouteStage::workerId).collect(Collectors.joining(" "));
    }
}
