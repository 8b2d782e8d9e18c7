package coop.sahkar.coordinator.routing;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.ShardStatus.TokenTimings;
import coop.sahkar.coordinator.liveness.ShardStatusFixture;
import coop.sahkar.coordinator.liveness.WorkerPresence.Reach;
import coop.sahkar.coordinator.liveness.WorkerTraits;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolStateFixture;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.KvTerms;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/**
 * Tests repairs for a model of two spans with one replica each, after a session lost the second.
 */
class PoolRouteRepairerTest {
    private static final long NOW = 1_000;

    private final ModelRecord model = model();
    private final TreeMap<String, WorkerRecord> workers = new TreeMap<>();
    private final LeaseTable leases = new LeaseTable(0);
    private final long tailAttachment;
    private Set<Capability> required = Set.of();
    private KvTerms kv = KvTerms.FIXED;
    private Placement placement = new Placement(1, 0, new TreeMap<>());

    PoolRouteRepairerTest() {
        addWorker("a", new Span(0, 3));
        tailAttachment = addWorker("b", new Span(3, 6));
    }

    private static ModelRecord model() {
        ModelManifest manifest = Fixtures.model("m", 6);
        return new ModelRecord(manifest, List.of(), 1, 0);
    }

    private long addWorker(String id, Span span) {
        return addWorker(id, span, 512);
    }

    private long addWorker(String id, Span span, int kvCells) {
        return addWorker(id, span, kvCells, 0);
    }

    private long addWorker(String id, Span span, int kvCells, int reserved) {
        workers.put(id, Fixtures.worker(id, 1L << 30, 1_000_000_000));
        long attachment = leases.attached(id, NOW);
        leases.setProbedReach(id, attachment, Reach.DIRECT);
        ShardStatus shard =
                ShardStatusFixture.of(
                        model.id(),
                        span,
                        Phase.SERVING,
                        0,
                        0,
                        "",
                        kvCells,
                        reserved,
                        0,
                        0,
                        0,
                        0,
                        TokenTimings.UNKNOWN);
        leases.onReport(id, attachment, 1, List.of(shard), NOW);
        return attachment;
    }

    private RouteResult repair(Set<String> lost, RepairQuery.HeadPolicy head) {
        TreeMap<String, ModelRecord> models = new TreeMap<>();
        models.put(model.id(), model);
        PoolState state =
                PoolStateFixture.of(
                        Policy.DEFAULT, workers, models, placement, new TreeMap<>(), List.of());
        PoolRouteRepairer repairs =
                new PoolRouteRepairer(
                        () -> state,
                        new Liveness(() -> state, leases, () -> NOW),
                        new LatencyTable(),
                        new RecentLosses(),
                        _ -> "",
                        ticket -> new SealedTicket(ticket, new byte[1], new byte[1], "key"),
                        () -> NOW);
        Ticket current =
                new Ticket(
                        new SessionId(1, 2),
                        1,
                        model.id(),
                        6,
                        List.of(
                                new RouteStage("a", "a.test:4000", new Span(0, 3)),
                                new RouteStage("b", "b.test:4000", new Span(3, 6))),
                        "",
                        100,
                        NOW + 60_000,
                        1,
                        required,
                        ByteString.EMPTY,
                        List.of(),
                        kv);
        return repairs.repair(new RepairQuery(current, lost, 17, head));
    }

    @Test
    void aGrowingSessionNeedsRoomOnlyForItsPresentLength() {
        kv = new KvTerms(10, 1, 0); // reserves 42 of its 100 positions
        addWorker("a", new Span(0, 3), 512, 0);

        addWorker("too-small", new Span(3, 6), 99, 0);
        addWorker("too-busy", new Span(3, 6), 512, 471);
        assertThat(repair(Set.of("b"), RepairQuery.HeadPolicy.KEEP))
                .isInstanceOf(RouteResult.NoRoute.class);

        addWorker("busy", new Span(3, 6), 512, 470);
        assertThat(repairedTicket())
                .extracting(t -> t.tail().workerId(), Ticket::kv)
                .containsExactly("busy", kv);
    }

    @Test
    void aSessionKeepsGumbelNoiseWhileAnyTailHasIt() {
        required = Set.of(Capability.GUMBEL_SAMPLING);
        addWorker("an-old-one", new Span(3, 6));
        assertThat(repairedTicket().tail().workerId()).isEqualTo("an-old-one");

        leases.setTraits(
                "upgraded",
                addWorker("upgraded", new Span(3, 6), 512, 400),
                WorkerTraits.of(Capability.GUMBEL_SAMPLING));
        assertThat(repairedTicket())
                .extracting(ticket -> ticket.tail().workerId(), Ticket::required)
                .containsExactly("upgraded", required);
    }

    private Ticket repairedTicket() {
        RouteResult result = repair(Set.of("b"), RepairQuery.HeadPolicy.KEEP);
        return ((RouteResult.Found) result).route().ticket().ticket();
    }

    @Test
    void waitsForABlamedWorkerThatStillReports() {
        assertThat(repair(Set.of("b"), RepairQuery.HeadPolicy.MAY_REPLACE))
                .isInstanceOfSatisfying(
                        RouteResult.NoRoute.class,
                        none -> assertThat(none.outlook()).isEqualTo(RouteOutlook.HEALING));
        assertThat(repair(Set.of(), RepairQuery.HeadPolicy.MAY_REPLACE))
                .isInstanceOf(RouteResult.Found.class);
    }

    @Test
    void aRepairKeepsTheRequiredCapabilities() {
        WorkerTraits capable = WorkerTraits.of(Capability.ENCODERS);
        leases.setTraits("a", addWorker("a", new Span(0, 3)), capable);
        leases.setTraits("b", tailAttachment, capable);
        addWorker("old", new Span(3, 6));
        assertThat(repair(Set.of("b"), RepairQuery.HeadPolicy.KEEP))
                .isInstanceOf(RouteResult.Found.class);

        required = Set.of(Capability.ENCODERS);
        assertThat(repair(Set.of("b"), RepairQuery.HeadPolicy.KEEP))
                .isInstanceOfSatisfying(
                        RouteResult.NoRoute.class,
                        none ->
                                assertThat(none.problem().message())
                                        .endsWith(
                                                "Worker old: it is too old for encoder models; upgrade it, and let it use the bundled llama.cpp."));

        leases.setTraits("new", addWorker("new", new Span(3, 6)), capable);
        addWorker("b", new Span(3, 6)); // restarted with an older release
        assertThat(repair(Set.of(), RepairQuery.HeadPolicy.KEEP))
                .isInstanceOfSatisfying(
                        RouteResult.Found.class,
                        found -> {
                            Ticket next = found.route().ticket().ticket();
                            assertThat(next.tail().workerId()).isEqualTo("new");
                            assertThat(next.required()).isEqualTo(required);
                        });
    }

    private void addImageWorker(String id, Span span, ShardStatus.Projector projector) {
        long attachment = addWorker(id, span);
        leases.setTraits(id, attachment, WorkerTraits.of(Capability.IMAGE_ROWS));
        ShardStatus shard =
                ShardStatusFixture.serving(model.id(), span, projector, ShardStatus.Engine.NONE);
        leases.onReport(id, attachment, 1, List.of(shard), NOW);
    }

    @Test
    void aSessionWithImagesNeedsCapableStagesAndAHeadWithTheProjector() {
        addImageWorker("no-mtmd", new Span(0, 3), new ShardStatus.Projector(false, "run it"));
        Set<String> lost = Set.of("a");
        assertThat(repair(lost, RepairQuery.HeadPolicy.MAY_REPLACE))
                .isInstanceOf(RouteResult.Found.class);

        required = Set.of(Capability.IMAGE_ROWS);
        assertThat(repair(lost, RepairQuery.HeadPolicy.MAY_REPLACE))
                .isInstanceOfSatisfying(
                        RouteResult.NoRoute.class,
                        none ->
                                assertThat(none.problem().message())
                                        .contains(
                                                "Worker b: it is too old for images",
                                                "Worker no-mtmd: run it."));

        addImageWorker("head", new Span(0, 3), new ShardStatus.Projector(true, ""));
        addImageWorker("tail", new Span(3, 6), ShardStatus.Projector.NONE);
        Ticket next =
                ((RouteResult.Found) repair(lost, RepairQuery.HeadPolicy.MAY_REPLACE))
                        .route()
                        .ticket()
                        .ticket();
        assertThat(next.stages()).extracting(RouteStage::workerId).containsExactly("head", "tail");
        assertThat(next.images()).isTrue();
    }

    @Test
    void doesNotWaitForADisconnectedWorker() {
        leases.onStreamClosed("b", tailAttachment, NOW);
        assertThat(repair(Set.of("b"), RepairQuery.HeadPolicy.MAY_REPLACE))
                .isInstanceOfSatisfying(
                        RouteResult.NoRoute.class,
                        none -> assertThat(none.outlook()).isEqualTo(RouteOutlook.NONE));
    }

    @Test
    void theErrorNamesTheMissingWorker() {
        AssignedShard lost = new AssignedShard(model.id(), new Span(3, 6), 512);
        placement = new Placement(1, 0, new TreeMap<>(Map.of("b", List.of(lost))));
        leases.onStreamClosed("b", tailAttachment, NOW);
        assertThat(errorMessage(repair(Set.of("b"), RepairQuery.HeadPolicy.MAY_REPLACE)))
                .isEqualTo(
                        "No other worker serves layers 3 to 5 of m now. Worker b, which is assigned layers 3 to 5, is offline.");
    }

    @Test
    void everyWorkerInAnErrorIsMarked() {
        AssignedShard lost = new AssignedShard(model.id(), new Span(3, 6), 512);
        placement = new Placement(1, 0, new TreeMap<>(Map.of("b", List.of(lost))));
        leases.onStreamClosed("b", tailAttachment, NOW);
        addImageWorker("no-mtmd", new Span(0, 3), new ShardStatus.Projector(false, "see /home/x"));
        required = Set.of(Capability.IMAGE_ROWS);

        var none = (RouteResult.NoRoute) repair(Set.of("b"), RepairQuery.HeadPolicy.MAY_REPLACE);

        assertThat(none.problem().message()).contains("Worker b, ", "no-mtmd", "/home/x");
        assertThat(none.problem().marked().anonymized(_ -> "label"))
                .doesNotContainPattern("Worker (?!label)|/home/x");
    }

    @Test
    void theErrorSaysThatTheRemainingKvCacheIsTooSmall() {
        addWorker("c", new Span(3, 6), 64);
        assertThat(errorMessage(repair(Set.of("b"), RepairQuery.HeadPolicy.MAY_REPLACE)))
                .isEqualTo(
                        "The workers that are left for layers 3 to 5 of m have less KV cache than the 100 tokens that this session may need.");
    }

    private static String errorMessage(RouteResult result) {
        return result instanceof RouteResult.NoRoute(var problem, var _) ? problem.message() : "";
    }

    @Test
    void aHeadGetsNoOutlookBecauseItRetriesByItself() {
        assertThat(repair(Set.of("b"), RepairQuery.HeadPolicy.KEEP))
                .isInstanceOfSatisfying(
                        RouteResult.NoRoute.class,
                        none -> assertThat(none.outlook()).isEqualTo(RouteOutlook.NONE));
    }
}
