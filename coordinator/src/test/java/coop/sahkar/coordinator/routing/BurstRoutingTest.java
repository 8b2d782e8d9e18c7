package coop.sahkar.coordinator.routing;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.ShardStatus.TokenTimings;
import coop.sahkar.coordinator.liveness.ShardStatusFixture;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolStateFixture;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.KvTerms;
import coop.sahkar.proto.PoolClock;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests the routing of sixteen sessions that are requested almost simultaneously. */
class BurstRoutingTest {
    private static final int SESSIONS = 16;
    private static final int POSITIONS = 100;
    private static final Span FRONT = new Span(0, 2);
    private static final Span MIDDLE = new Span(2, 4);
    private static final Span BACK = new Span(4, 6);

    private final ModelRecord model = new ModelRecord(Fixtures.model("m", 6), List.of(), 1, 0);
    private final SortedMap<String, WorkerRecord> workers = new TreeMap<>();
    private final LeaseTable table = new LeaseTable(0);

    /** Three workers, each with its own span and a spare replica of another's. */
    @BeforeEach
    void ring() {
        serves("a", FRONT, MIDDLE);
        serves("b", MIDDLE, BACK);
        serves("c", BACK, FRONT);
    }

    @Test
    void sessionsShareOneRouteToBatchIfRoutesShareWorkers() {
        assertThat(heads()).as("heads of %d sessions", SESSIONS).hasSize(1);
    }

    @Test
    void sessionsSpreadOverIdleWorkers() {
        serves("d", FRONT);
        serves("e", MIDDLE);
        serves("f", BACK);
        assertThat(heads()).hasSize(2);
    }

    /** The chat's workers also hold other shards, which have none of its KV cache. */
    @Test
    void aChatContinuesOnTheShardsThatCacheIt() {
        List<PreferredStage> one =
                List.of(
                        new PreferredStage("a", FRONT, 0),
                        new PreferredStage("b", MIDDLE, 0),
                        new PreferredStage("c", BACK, 0));
        List<PreferredStage> other =
                List.of(
                        new PreferredStage("c", FRONT, 0),
                        new PreferredStage("a", MIDDLE, 0),
                        new PreferredStage("b", BACK, 0));
        for (int seed = 0; seed < SESSIONS; seed++) {
            for (List<PreferredStage> cached : List.of(one, other)) {
                assertThat(route(seed, cached))
                        .extracting(stage -> new PreferredStage(stage.workerId(), stage.span(), 0))
                        .isEqualTo(cached);
            }
        }
    }

    @Test
    void twoWholeCopiesShareTheChatsOfOneSystemPrompt() {
        Span whole = new Span(0, 6);
        workers.clear();
        serves("x", whole);
        serves("y", whole);
        RouteSelector selector = selector();
        RouteQuery query =
                RouteQuery.newSession("m", POSITIONS)
                        .withSharedPrefix(List.of(new PreferredStage("x", whole, 80)));

        List<String> heads = new ArrayList<>();
        for (int i = 0; i < SESSIONS; i++) {
            if (selector.select(query) instanceof RouteResult.Found(var found)) {
                heads.add(found.ticket().ticket().stages().getFirst().workerId());
            }
        }

        assertThat(heads).hasSize(SESSIONS).startsWith("x");
        assertThat(Collections.frequency(heads, "y")).isBetween(7, 9);
    }

    @Test
    void flexFillsIdleWorkersAndOtherSessionsDoNotSeeIt() {
        workers.clear();
        serves("x", new Span(0, 6));
        RouteSelector selector = selector();
        RouteQuery chat = RouteQuery.newSession("m", 256).withKv(new KvTerms(250, 1, 0));
        RouteQuery flex = chat.withKv(new KvTerms(250, 1, 0, true));

        List<Ticket> job =
                Stream.generate(() -> ticket(selector.select(flex))).limit(4096 / 256).toList();
        assertThat(selector.select(flex)).isInstanceOf(RouteResult.NoRoute.class);
        Ticket running = ticket(selector.select(chat));
        job.forEach(selector::release);
        assertThat(selector.select(flex)).isInstanceOf(RouteResult.NoRoute.class);
        selector.release(running);
        assertThat(ticket(selector.select(flex)).kv().flex()).isTrue();
    }

    private static Ticket ticket(RouteResult result) {
        return ((RouteResult.Found) result).route().ticket().ticket();
    }

    private RouteSelector selector() {
        AtomicLong ids = new AtomicLong();
        return new PoolRouteSelector(
                this::state,
                new Liveness(this::state, table, () -> 1),
                new LatencyTable(),
                new RecentLosses(),
                _ -> "",
                ticket -> new SealedTicket(ticket, new byte[0], new byte[0], ""),
                () -> new SessionId(1, ids.incrementAndGet()),
                PoolClock.of(() -> 1));
    }

    private void serves(String id, Span... spans) {
        workers.put(id, Fixtures.worker(id, 1L << 30, 1_000_000_000));
        List<ShardStatus> shards = Arrays.stream(spans).map(this::shard).toList();
        table.onReport(id, table.attached(id, 0), 1, shards, 0);
    }

    private ShardStatus shard(Span span) {
        TokenTimings timings = new TokenTimings(5_000, 0, 0, 0);
        return ShardStatusFixture.of(
                model.id(), span, Phase.SERVING, 0, 0, "", 4096, 0, 0, 0, 0, 0, timings);
    }

    private Set<String> heads() {
        Set<String> heads = new TreeSet<>();
        for (int i = 1; i <= SESSIONS; i++) {
            List<RouteStage> stages = route(i, List.of());
            heads.add(stages.getFirst().workerId());
            SessionId session = new SessionId(1, i);
            table.onRouted(
                    new Ticket(session, 1, model.id(), 6, stages, "", POSITIONS, Long.MAX_VALUE, 1),
                    i);
        }
        return heads;
    }

    private List<RouteStage> route(int seed, List<PreferredStage> prefer) {
        PoolState state = state();
        SortedMap<String, WorkerPresence> presence =
                table.presence(workers.keySet(), 10_000, 1_000, seed);
        RouteCriteria criteria =
                RouteCriteria.of(POSITIONS, prefer, RouteQuery.AFFINITY_BONUS_MICROS, seed);
        return Router.route(
                        6,
                        StageOffers.of(state, model, presence, Phase.SERVING),
                        criteria,
                        LinkCosts.NONE)
                .orElseThrow()
                .stages()
                .stream()
                .map(o -> new RouteStage(o.workerId(), o.endpoint(), o.span()))
                .toList();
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
}
