package coop.sahkar.coordinator.routing;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.PacedScan;
import coop.sahkar.coordinator.liveness.PoolScale;
import coop.sahkar.coordinator.liveness.ScanCache;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.ShardStatus.TokenTimings;
import coop.sahkar.coordinator.liveness.ShardStatusFixture;
import coop.sahkar.coordinator.liveness.WorkerPresence.Reach;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.state.AssignedShard;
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
import java.util.OptionalInt;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A coordinator that has just started, with 150 heads and 150 tails. Lower numbers are faster. */
class LargePoolTest {
    private static final int WORKERS = 300;
    private static final int CELLS = 100;

    private final ModelRecord model = new ModelRecord(Fixtures.model("m", 6), List.of(), 1, 0);
    private PoolState state = state(WORKERS, Map.of(model.id(), model));
    private long now;
    private final AtomicInteger count = new AtomicInteger();
    private final LeaseTable leases = new LeaseTable(0);
    private final Liveness liveness = new Liveness(() -> state, leases, () -> now);
    private final RouteSelector selector =
            new PoolRouteSelector(
                    () -> state,
                    liveness,
                    new LatencyTable(),
                    new RecentLosses(),
                    _ -> "",
                    ticket -> new SealedTicket(ticket, new byte[0], new byte[0], ""),
                    () -> new SessionId(1, count.incrementAndGet()),
                    PoolClock.of(() -> now));
    private final RouteQuery chat = RouteQuery.newSession("m", CELLS);

    @Test
    void aRequestConsidersTheFastestReplicasAndItsOwn() {
        attach(WORKERS);
        assertThat(
                        new Shortlist(liveness)
                                .of(AllowedWorkers.of(liveness, state, model, List.of()), chat))
                .hasSize(2 * Router.MAX_REPLICAS_PER_SPAN);
        assertThat(route(chat)).containsExactly("w0", "w1");

        List<PreferredStage> cached =
                List.of(
                        new PreferredStage("w200", span(200), 40_000),
                        new PreferredStage("w201", span(201), 40_000));
        assertThat(route(chat.resuming(new SessionId(2, 2), 1, cached)))
                .containsExactly("w200", "w201");
    }

    @Test
    void aNewChatAvoidsAnUnsteadyStage() {
        attach(WORKERS);
        liveness.availability()
                .restore(
                        new TreeMap<>(
                                Map.of(
                                        "seen/w0",
                                        0L,
                                        "online/w0",
                                        3_600_000L,
                                        "departures/w0",
                                        10L)));
        liveness.availability().observe(liveness.snapshot().values(), now);
        assertThat(route(chat)).containsExactly("w2", "w1");
    }

    @Test
    void theLimitsFollowThePoolAndTheHeap() {
        long heap = 1L << 30;
        assertThat(
                        IntStream.of(5, 300, 3000)
                                .map(workers ->
                                        new PoolScale(workers).maxRunning(Policy.DEFAULT, heap)))
                .containsExactly(64, 600, 2048);
        assertThat(new PoolScale(5).maxWaiting(Policy.DEFAULT, heap)).isEqualTo(128);
    }

    @Test
    void aBurstBetweenTwoScansFillsEveryWorker() {
        attach(WORKERS);
        Set<String> used = new TreeSet<>();
        for (int i = 0; i < WORKERS / 2; i++) {
            used.addAll(route(chat));
        }

        assertThat(used).hasSize(WORKERS);
        assertThat(selector.select(chat)).isInstanceOf(RouteResult.NoRoute.class);
    }

    @Test
    void placementWaitsUntilNearlyAllWorkersAreBack() {
        liveness.awaitWorkers();
        now = 60_000;
        attach(250);
        assertThat(liveness.isPoolReconnecting()).isTrue();

        attach(290);
        assertThat(liveness.isPoolReconnecting()).isFalse();
        assertThat(liveness.of("w299").keepsAssignment()).isTrue();
    }

    @ParameterizedTest
    @CsvSource({"8, 0, false", "10, 20, true", "30, 20, true", "30, 30, false", "3000, 400, true"})
    void theWaitForWorkersFollowsThePool(int workers, int seconds, boolean waits) {
        state = state(workers, Map.of(model.id(), model));
        liveness.awaitWorkers();
        now = seconds * 1_000L;
        attach(workers / 2);

        assertThat(liveness.isPoolReconnecting()).isEqualTo(waits);
    }

    @Test
    void theWaitForWorkersEnds() {
        liveness.awaitWorkers();
        now = 100_000;

        assertThat(liveness.isPoolReconnecting()).isFalse();
        assertThat(liveness.of("w0").state()).isEqualTo(State.GONE);
    }

    @Test
    void aNewcomerGetsLayersOnceItHasReportedAndIsReachable() {
        long stream = leases.attached("new", now);
        leases.awaitReport("new", stream);
        leases.setProbedReach("new", stream, Reach.UNREACHABLE);
        assertThat(liveness.of("new").state()).isEqualTo(State.AWAITED);

        leases.onReport("new", stream, 0, List.of(), now);
        assertThat(liveness.of("new").state()).isEqualTo(State.CONNECTED);
        assertThat(liveness.barred(state, List.of(liveness.of("new")))).containsExactly("new");

        leases.setRelayEndpoint("new", "relay://c:1/new");
        assertThat(liveness.barred(state, List.of(liveness.of("new")))).isEmpty();
    }

    @Test
    void requestsShareAScanUntilItExpiresOrTheModelsChange() {
        ScanCache<String, Integer> cache = new ScanCache<>(liveness);
        assertThat(cache.get("", count::incrementAndGet)).isEqualTo(1);
        now = 299;
        assertThat(cache.get("", count::incrementAndGet)).isEqualTo(1);
        now = 300;
        assertThat(cache.get("", count::incrementAndGet)).isEqualTo(2);
        state = state(WORKERS, Map.of());
        assertThat(cache.get("", count::incrementAndGet)).isEqualTo(3);
        state = state(64, Map.of());
        assertThat(cache.get("", count::incrementAndGet)).as("a small pool").isEqualTo(4);
    }

    @Test
    void queuedRequestsShareOneScanForTheLoadProgress() {
        PlanOutcome counting =
                new PlanOutcome() {
                    @Override
                    public String reason(String modelId) {
                        count.incrementAndGet();
                        return "";
                    }

                    @Override
                    public boolean isDraining(String modelId) {
                        return false;
                    }

                    @Override
                    public boolean isFrozen() {
                        return false;
                    }
                };
        OnDemandRoutes routes =
                new OnDemandRoutes(
                        () -> state,
                        liveness,
                        counting,
                        selector,
                        _ -> {
                            throw new AssertionError();
                        },
                        () -> now);
        OptionalInt first = routes.loadPercent(model.id());
        assertThat(count.getAndSet(0)).isPositive();

        assertThat(routes.loadPercent(model.id())).isEqualTo(first);
        assertThat(count).hasValue(0);
    }

    @Test
    void tenTimesTheWorkersAreScannedATenthAsOften() {
        assertThat(IntStream.of(30, 300, 3000).map(this::scansInAMinute))
                .containsExactly(600, 200, 20);
    }

    @Test
    void reportsSlowDownToFourPerLease() {
        assertThat(
                        IntStream.of(30, 1000, 2000, 12_000)
                                .map(workers ->
                                        new PoolScale(workers).reportMillis(Policy.DEFAULT)))
                .containsExactly(1000, 1000, 2000, 2500);
    }

    private int scansInAMinute(int workers) {
        state = state(workers, Map.of());
        PacedScan scan = new PacedScan(liveness, 1, count::incrementAndGet);
        for (now = 0; now < 60_000; now += 100) {
            scan.run();
        }
        return count.getAndSet(0);
    }

    private List<String> route(RouteQuery query) {
        Ticket ticket = ((RouteResult.Found) selector.select(query)).route().ticket().ticket();
        return ticket.stages().stream().map(RouteStage::workerId).toList();
    }

    private void attach(int workers) {
        for (int i = 0; i < workers; i++) {
            TokenTimings timings = new TokenTimings(100 * (1 + i), 0, 0, 0);
            ShardStatus shard =
                    ShardStatusFixture.of(
                            model.id(),
                            span(i),
                            Phase.SERVING,
                            0,
                            0,
                            "",
                            CELLS,
                            0,
                            0,
                            0,
                            0,
                            0,
                            timings);
            leases.onReport("w" + i, leases.attached("w" + i, now), 1, List.of(shard), now);
        }
    }

    private static Span span(int worker) {
        return worker % 2 == 0 ? new Span(0, 3) : new Span(3, 6);
    }

    private PoolState state(int size, Map<String, ModelRecord> models) {
        TreeMap<String, WorkerRecord> workers = new TreeMap<>();
        TreeMap<String, List<AssignedShard>> shards = new TreeMap<>();
        for (int i = 0; i < size; i++) {
            workers.put("w" + i, Fixtures.worker("w" + i, 1L << 30, 1_000_000_000));
            shards.put("w" + i, List.of(new AssignedShard(model.id(), span(i), CELLS)));
        }
        return PoolStateFixture.of(
                Policy.DEFAULT,
                workers,
                new TreeMap<>(models),
                new Placement(1, 0, shards),
                new TreeMap<>(),
                List.of());
    }
}
