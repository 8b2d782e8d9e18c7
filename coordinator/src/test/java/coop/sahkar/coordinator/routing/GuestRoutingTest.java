package coop.sahkar.coordinator.routing;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.PoolWithGuests;
import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.WorkerTraits;
import coop.sahkar.coordinator.replay.ReplaySchedule;
import coop.sahkar.coordinator.replay.ReplayVerdict;
import coop.sahkar.coordinator.replay.SuspectRouter;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.governance.Moderation.Report.Category;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.PoolClock;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Routes, repairs and waits in a pool with guests' workers, which need the caller's consent. */
class GuestRoutingTest {
    private static final Span ALL = PoolWithGuests.ALL;
    private static final Span FRONT = new Span(0, 3);
    private static final Span BACK = new Span(3, 6);
    private static final List<String> DEFAULT = List.of();
    private static final List<String> MEMBERS = List.of(WorkerStandings.MEMBERS);
    private static final List<String> ANYONE = List.of(WorkerStandings.ANYONE);

    private final PoolWithGuests pool = new PoolWithGuests();
    private final RecentLosses losses = new RecentLosses();
    private final Random random = new Random(1);
    private final TicketSealer sealer =
            ticket -> new SealedTicket(ticket, new byte[1], new byte[1], "key");
    private final OnDemandRoutes routes =
            new OnDemandRoutes(
                    pool.log,
                    pool.liveness,
                    new EnoughMemory(),
                    new PoolRouteSelector(
                            pool.log,
                            pool.liveness,
                            new LatencyTable(),
                            losses,
                            _ -> "",
                            sealer,
                            () -> new SessionId(1, random.nextLong()),
                            PoolClock.of(() -> pool.now)),
                    new PoolRouteRepairer(
                            pool.log,
                            pool.liveness,
                            new LatencyTable(),
                            losses,
                            _ -> "",
                            sealer,
                            () -> pool.now),
                    () -> pool.now);

    private static final class EnoughMemory implements PlanOutcome {
        @Override
        public String reason(String modelId) {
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
    }

    GuestRoutingTest() {
        pool.needConsent();
        pool.join("m1", "m2", "m3", "g1", "g2");
    }

    @Test
    void aModelThatOnlyGuestsCompleteIsAnErrorThatNamesTheChoice() {
        pool.serve("m1", FRONT);
        pool.assign("g1", BACK);
        assertThat(noRoute(ANYONE).outlook()).isEqualTo(RouteOutlook.LOADING);
        assertNeedsAnyone(noRoute(DEFAULT));

        pool.serve("g1", BACK);
        assertNeedsAnyone(noRoute(DEFAULT));
        assertNeedsAnyone(noRoute(MEMBERS));
        assertThat(workers(select(ANYONE))).containsExactly("m1", "g1");
        assertThat(workers(select(List.of("@members", "g1")))).containsExactly("m1", "g1");
        assertThat(routes.isServed(model())).isTrue();
    }

    @Test
    void aMemberWaitsForTheMembersLoadWhateverGuestsReport() {
        pool.report("g1", ALL, Phase.SERVING); // without an assignment
        for (List<String> list : List.of(DEFAULT, MEMBERS, ANYONE)) {
            assertThat(noRoute(list).outlook()).isEqualTo(RouteOutlook.LOADING);
        }

        pool.assign("m1", ALL);
        pool.report("m1", ALL, Phase.LOADING);
        pool.assign("g1", ALL);
        for (Phase phase : List.of(Phase.FAILED, Phase.SERVING)) {
            pool.report("g1", ALL, phase);
            assertThat(noRoute(DEFAULT).outlook()).isEqualTo(RouteOutlook.LOADING);
            assertThat(noRoute(DEFAULT).problem().message())
                    .endsWith("Worker m1 is loading layers 0 to 5.");
            assertThat(routes.isServed(model())).isFalse();
        }
    }

    @Test
    void aMembersSessionIsNotRepairedThroughAGuest() {
        pool.serve("m1", FRONT);
        pool.serve("m2", BACK);
        pool.serve("g1", BACK);
        Ticket ticket = ticket(select(DEFAULT));

        assertThat(repair(ticket, "m2")).isInstanceOf(RouteResult.NoRoute.class);
        assertThat(workers(repair(ticket(select(ANYONE)), "m2"))).containsExactly("m1", "g1");
    }

    @Test
    void aRepairUsesADoubtfulShardOnlyIfItMust() {
        pool.serve("m1", FRONT);
        pool.serve("m2", BACK);
        List<Ticket> tickets = Stream.generate(() -> ticket(select(ANYONE))).limit(10).toList();
        pool.serve("g1", BACK);
        pool.serve("m3", BACK);

        assertThat(tickets)
                .allSatisfy(ticket ->
                        assertThat(workers(repair(ticket, "m2"))).containsExactly("m1", "m3"));
        assertThat(workers(repair(tickets.getFirst(), "m2", "m3"))).containsExactly("m1", "g1");
    }

    @Test
    void aLossOnARouteWithAGuestPenalizesOnlyTheGuestsLinks() {
        pool.serve("g1", new Span(0, 2));
        pool.serve("m1", new Span(2, 4));
        pool.serve("m2", new Span(4, 6));
        var _ = repair(ticket(select(ANYONE)), "m1");

        List<StageOffer> offers =
                StageOffers.of(pool.log.state(), model(), pool.liveness.snapshot(), Phase.SERVING);
        assertThat(losses.penaltyMicros(offers.get(1), offers.get(2), pool.now)).isZero();
        assertThat(losses.penaltyMicros(offers.get(2), offers.get(1), pool.now)).isZero();
        assertThat(losses.penaltyMicros(offers.get(0), offers.get(1), pool.now))
                .isEqualTo(RecentLosses.LINK_PENALTY_MICROS);
    }

    @Test
    void aSilentGuestIsNoOutageForMembers() {
        pool.serve("g1", ALL);
        pool.silence("g1");
        pool.advance(30_000);

        assertThat(noRoute(ANYONE).outlook()).isEqualTo(RouteOutlook.LOADING);
        assertNeedsAnyone(noRoute(DEFAULT));
        assertThat(pool.liveness.modelsInOutage(60_000)).isEmpty();
    }

    @Test
    void aLargePoolHasAShortlistForMembersAndOneForAnyone() {
        pool.serve("m1", ALL);
        for (int i = 10; !pool.liveness.scale().isLarge(); i++) {
            pool.join("g" + i);
            pool.serve("g" + i, ALL);
        }
        Shortlist shortlist = new Shortlist(pool.liveness);
        Function<List<String>, Set<String>> listed =
                list ->
                        shortlist
                                .of(
                                        AllowedWorkers.of(
                                                pool.liveness, pool.log.state(), model(), list),
                                        RouteQuery.newSession("m", 1))
                                .keySet();

        assertThat(listed.apply(ANYONE)).hasSize(Router.MAX_REPLICAS_PER_SPAN);
        assertThat(listed.apply(DEFAULT)).containsExactly("m1");
        assertThat(listed.apply(MEMBERS)).containsExactly("m1");
        assertThat(workers(select(DEFAULT))).containsExactly("m1");
    }

    @Test
    void aGuestsOlderTailIsTheLastResortAndStopsNoOthersGumbelSampling() {
        pool.join("g-old", WorkerTraits.of());
        pool.serve("g-old", ALL);
        pool.serve("m1", ALL);

        assertThat(ticket(select(ANYONE)).required()).containsExactly(Capability.GUMBEL_SAMPLING);
        assertThat(workers(select(ANYONE))).containsExactly("m1");
        assertThat(ticket(select(List.of("g-old"))).required()).isEmpty();
    }

    @Test
    void aSuspectIsRoutedApartFromOtherGuestsIfTheMembersLayersFit() {
        pool.apply(
                new Command.ChangePolicy(
                        List.of(new Command.Setting("pool.audit_interval_millis", "0")),
                        List.of()));
        pool.join("g-head", "g-tail", "m-tail");
        pool.serve("g-head", FRONT);
        pool.serve("g-tail", BACK);
        RouteQuery query = RouteQuery.newSession("m", 10).withServedBy(ANYONE);
        SignedRoute shared = ((RouteResult.Found) routes.select(query)).route();
        ReplaySchedule schedule = new ReplaySchedule(random);
        ReplaySchedule.Size size = new ReplaySchedule.Size("m", 10, 0, 0);
        PoolState state = pool.log.state();
        SuspectRouter router =
                new SuspectRouter(schedule, routes, state, new WorkerStandings(state));
        schedule.onVerdict(new ReplayVerdict(Optional.of(Category.FAILED), List.of("id-g-head")));
        pool.serve("m1", ALL);
        assertThat(router.isolate(query, shared, size)).isEmpty();

        pool.serve("m-tail", BACK);
        assertThat(
                        router.isolate(query, shared, size)
                                .orElseThrow()
                                .route()
                                .ticket()
                                .ticket()
                                .stages())
                .map(RouteStage::workerId)
                .containsExactly("g-head", "m-tail");
    }

    private void assertNeedsAnyone(RouteResult.NoRoute result) {
        assertThat(result.outlook()).isEqualTo(RouteOutlook.NONE);
        assertThat(result.problem().message())
                .contains(
                        "Only guests' machines complete m",
                        "served_by @anyone",
                        "read the prompt and alter");
    }

    private ModelRecord model() {
        return pool.log.state().modelsNamed("m").getFirst();
    }

    private RouteResult select(List<String> servedBy) {
        return routes.select(RouteQuery.newSession("m", 10).withServedBy(servedBy));
    }

    private RouteResult.NoRoute noRoute(List<String> servedBy) {
        return (RouteResult.NoRoute) select(servedBy);
    }

    private RouteResult repair(Ticket ticket, String... lost) {
        return routes.repair(new RepairQuery(ticket, Set.of(lost), 2, RepairQuery.HeadPolicy.KEEP));
    }

    private static Ticket ticket(RouteResult result) {
        return ((RouteResult.Found) result).route().ticket().ticket();
    }

    private static List<String> workers(RouteResult result) {
        return ticket(result).stages().stream().map(RouteStage::workerId).toList();
    }
}
