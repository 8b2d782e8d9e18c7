package coop.sahkar.coordinator.routing;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.cost.StageTime;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RouterTest {
    @Test
    void tilesTheModel() {
        assertThat(route(6, offer("b", 2, 4), offer("c", 4, 6), offer("a", 0, 2)))
                .isEqualTo("a b c");
    }

    @Test
    void findsNoneWhenALayerIsMissing() {
        assertThat(route(6, offer("a", 0, 2), offer("c", 4, 6))).isEqualTo("none");
        assertThat(route(6, offer("a", 0, 3), offer("c", 2, 6))).isEqualTo("none");
    }

    @Test
    void prefersFewerHopsThenTheLessBusy() {
        assertThat(route(4, offer("a", 0, 2), offer("b", 2, 4), offer("c", 0, 4))).isEqualTo("c");
        StageOffer busy = new StageOffer("a", "a:1", new Span(0, 4), 1000, 64, 64, 9, 0);
        StageOffer idle = new StageOffer("b", "b:1", new Span(0, 4), 1000, 64, 64, 0, 0);
        assertThat(route(4, busy, idle)).isEqualTo("b");
    }

    @Test
    void usesAWorkerTwiceOnlyIfThereIsNoOtherChain() {
        StageOffer slow = new StageOffer("z", "z:1", new Span(2, 4), 90_000, 64, 64, 0, 0);
        assertThat(route(4, offer("a", 0, 2), offer("a", 2, 4), slow)).isEqualTo("a z");
        assertThat(route(4, offer("a", 0, 2), offer("a", 2, 4))).isEqualTo("a a");
    }

    @Test
    void usesOnlyWorkersWithFreeKvCache() {
        StageOffer full = new StageOffer("a", "a:1", new Span(0, 4), 1, 64, 9, 0, 0);
        StageOffer unknown =
                new StageOffer("b", "b:1", new Span(0, 4), 9000, 0, StageOffer.UNKNOWN, 0, 0);
        assertThat(names(cheapest(4, List.of(full, unknown), 10))).isEqualTo("b");
        assertThat(names(cheapest(4, List.of(full, unknown), 9))).isEqualTo("a");
        assertThat(names(cheapest(4, List.of(full), 10))).isEqualTo("none");
    }

    @Test
    void everyRouteOfRandomOffersTiles() {
        Random random = new Random(3);
        int found = 0;
        for (int round = 0; round < 500; round++) {
            List<StageOffer> offers = new ArrayList<>();
            for (int i = 0; i < 14; i++) {
                int first = random.nextInt(8);
                int end = first + 1 + random.nextInt(8 - first);
                offers.add(offer("w" + random.nextInt(8), first, end));
            }
            Optional<List<StageOffer>> route = cheapest(8, offers, 0);
            found += route.isPresent() ? 1 : 0;
            route.ifPresent(RouterTest::checkTiles);
        }
        assertThat(found).isGreaterThan(50);
    }

    @Test
    void prefersFastLinksAndCountsTheReturnLink() {
        List<StageOffer> offers =
                List.of(offer("h", 0, 2), offer("near", 2, 4), offer("far", 2, 4));
        assertThat(routeWith(offers, (from, to) -> latency(from, to, "h near", "near h")))
                .isEqualTo("h near");
        assertThat(routeWith(offers, (from, to) -> latency(from, to, "h near", "h far", "far h")))
                .as("the return link from near is slow")
                .isEqualTo("h far");
    }

    private static String routeWith(List<StageOffer> offers, LinkCosts linkCosts) {
        return names(
                Router.route(4, offers, RouteCriteria.capacityOnly(1), linkCosts)
                        .map(Router.Route::stages));
    }

    private static long latency(StageOffer from, StageOffer to, String... fastLinks) {
        return List.of(fastLinks).contains(from.workerId() + " " + to.workerId()) ? 100 : 50_000;
    }

    @Test
    void takesFewStagesOnlyWhereThatIsFast() {
        StageOffer slowWhole = new StageOffer("s", "s:1", new Span(0, 4), 90_000, 64, 64, 0, 0);
        List<StageOffer> offers = List.of(slowWhole, offer("a", 0, 2), offer("b", 2, 4));
        assertThat(routeWith(offers, (_, _) -> 10_000)).isEqualTo("a b");
        assertThat(routeWith(offers, (_, _) -> 60_000)).isEqualTo("s");
    }

    @Test
    void keepsAPreferredChainUnlessAnotherIsClearlyFaster() {
        StageOffer held = new StageOffer("held", "h:1", new Span(0, 4), 8_000, 64, 64, 8, 0);
        StageOffer idle = new StageOffer("idle", "i:1", new Span(0, 4), 8_000, 64, 64, 0, 0);
        List<StageOffer> offers = List.of(held, idle);
        assertThat(preferring(offers, 0)).isEqualTo("idle");
        assertThat(preferring(offers, 10_000)).isEqualTo("held");
        StageOffer swamped = new StageOffer("held", "h:1", new Span(0, 4), 8_000, 64, 64, 40, 0);
        assertThat(preferring(List.of(swamped, idle), 10_000)).isEqualTo("idle");
    }

    @Test
    void includesARequiredWorkerHoweverSlowOrFar() {
        List<StageOffer> offers =
                List.of(
                        offer("head", 0, 2),
                        offer("near", 2, 4),
                        new StageOffer("far", "f:1", new Span(2, 4), 900_000, 64, 64, 9, 0));
        List<PreferredStage> required = List.of(PreferredStage.required("far"));
        long bonus = RouteQuery.newSession("m", 1).withSharedPrefix(required).affinityBonusMicros();
        LinkCosts links = (_, to) -> to.workerId().equals("far") ? 300_000 : 100;

        Optional<Router.Route> route =
                Router.route(4, offers, RouteCriteria.of(1, required, bonus, 7), links);

        assertThat(names(route.map(Router.Route::stages))).isEqualTo("head far");
    }

    private static String preferring(List<StageOffer> offers, long affinityBonusMicros) {
        RouteCriteria criteria =
                RouteCriteria.of(
                        1, List.of(new PreferredStage("held", null, 0)), affinityBonusMicros, 7);
        return names(Router.route(4, offers, criteria, LinkCosts.NONE).map(Router.Route::stages));
    }

    @Test
    void simultaneousRequestsGoToDifferentReplicas() {
        List<StageOffer> offers = new ArrayList<>();
        for (int i = 0; i < 40; i++) {
            offers.add(offer("head" + i, 0, 2));
            offers.add(offer("tail" + i, 2, 4));
        }
        Map<String, Integer> taken = new TreeMap<>();
        for (int seed = 0; seed < 400; seed++) {
            RouteCriteria criteria = RouteCriteria.of(1, List.of(), 0, seed);
            Router.route(4, offers, criteria, LinkCosts.NONE)
                    .orElseThrow()
                    .stages()
                    .forEach(stage -> taken.merge(stage.workerId(), 1, Integer::sum));
        }
        assertThat(taken).as("all 80 replicas get something").hasSize(80);
        assertThat(taken.values()).allMatch(times -> times < 40);
    }

    @Test
    void noiseNeverSelectsAClearlyBusierReplica() {
        StageOffer busy = new StageOffer("b", "b:1", new Span(0, 4), 8_000, 64, 64, 2, 0);
        StageOffer idle = new StageOffer("i", "i:1", new Span(0, 4), 8_000, 64, 64, 0, 0);
        for (int seed = 0; seed < 200; seed++) {
            RouteCriteria criteria = RouteCriteria.of(1, List.of(), 0, seed);
            assertThat(
                            names(
                                    Router.route(4, List.of(busy, idle), criteria, LinkCosts.NONE)
                                            .map(Router.Route::stages)))
                    .isEqualTo("i");
        }
    }

    @Test
    void hundredsOfReplicasAreRoutedWithBoundedWork() {
        Random random = new Random(5);
        List<StageOffer> offers = new ArrayList<>();
        for (int i = 0; i < 1_600; i++) {
            int first = 5 * (i % 16);
            offers.add(
                    new StageOffer(
                            "w" + i,
                            "w:" + i,
                            new Span(first, first + 5),
                            5_000 + random.nextInt(5_000),
                            4096,
                            4096,
                            random.nextInt(4),
                            0));
        }
        AtomicLong links = new AtomicLong();
        LinkCosts linkCosts =
                (from, to) -> {
                    links.incrementAndGet();
                    return 500 + StageCost.noise(from.workerId(), to.span().first());
                };
        assertThat(Router.route(80, offers, RouteCriteria.capacityOnly(1), linkCosts)).isPresent();
        // For each head: the links between the cheapest replicas of 16 adjacent stages.
        long maxLinks =
                16L
                        * Router.MAX_REPLICAS_PER_SPAN
                        * Router.MAX_REPLICAS_PER_SPAN
                        * Router.MAX_REPLICAS_PER_SPAN;
        for (int seed = 0; seed < 20; seed++) {
            links.set(0);
            Router.route(80, offers, RouteCriteria.of(1, List.of(), 0, seed), linkCosts);
            assertThat(links)
                    .as("links priced with seed %s", seed)
                    .hasValueLessThanOrEqualTo(maxLinks);
        }
    }

    @Test
    void namesMissingLayers() {
        List<Span> missing = Coverage.missing(8, List.of(new Span(1, 3), new Span(4, 6)));
        assertThat(missing).containsExactly(new Span(0, 1), new Span(3, 4), new Span(6, 8));
        assertThat(Coverage.describe(missing)).isEqualTo("layer 0, layer 3 and layers 6 to 7");
    }

    private static void checkTiles(List<StageOffer> route) {
        int next = 0;
        for (StageOffer stage : route) {
            assertThat(stage.span().first()).isEqualTo(next);
            next = stage.span().end();
        }
        assertThat(next).isEqualTo(8);
    }

    private static StageOffer offer(String worker, int first, int end) {
        return new StageOffer(worker, worker + ":1", new Span(first, end), 1000, 64, 64, 0, 0);
    }

    private static String route(int blocks, StageOffer... offers) {
        return names(cheapest(blocks, List.of(offers), 1));
    }

    private static String names(Optional<List<StageOffer>> route) {
        return route.map(r -> String.join(" ", r.stream().map(StageOffer::workerId).toList()))
                .orElse("none");
    }

    @Test
    void aChatWithImagesStaysWithItsCacheUnderALoadThatMovesText() {
        Span span = new Span(0, 1);
        StageOffer cached = new StageOffer("cached", "a:1", span, 20_000, 64, 64, 40, 0);
        StageOffer idle = new StageOffer("idle", "b:1", span, 20_000, 64, 64, 0, 0);

        for (boolean images : List.of(false, true)) {
            long bonus =
                    RouteQuery.newSession("m", 1)
                            .withNeeds(images ? Set.of(Capability.IMAGE_ROWS) : Set.of())
                            .affinityBonusMicros();
            RouteCriteria terms =
                    RouteCriteria.of(1, List.of(new PreferredStage("cached", span, 0)), bonus, 1);
            assertThat(
                            StageCost.micros(cached, terms, false)
                                    < StageCost.micros(idle, terms, false))
                    .isEqualTo(images);
        }
    }

    private static Optional<List<StageOffer>> cheapest(
            int blockCount, List<StageOffer> offers, int positions) {
        return Router.route(
                        blockCount, offers, RouteCriteria.capacityOnly(positions), LinkCosts.NONE)
                .map(Router.Route::stages);
    }

    @ParameterizedTest
    @CsvSource({"50, 300, whole", "4000, 300, a b", "4000, 15000, whole"})
    void aLongPromptTakesAPipelineOnALan(int promptTokens, long linkMicros, String expected) {
        StageTime half = new StageTime(15e6, 0, 15e6, 0.8e6, 0, 512);
        StageTime all = new StageTime(27e6, 0, 27e6, 1.6e6, 0, 512);
        List<StageOffer> offers =
                List.of(
                        new StageOffer("whole", "w:1", new Span(0, 4), all, 64, 64, 0, 0),
                        new StageOffer("a", "a:1", new Span(0, 2), half, 64, 64, 0, 0),
                        new StageOffer("b", "b:1", new Span(2, 4), half, 64, 64, 0, 0));
        RouteCriteria terms = RouteCriteria.capacityOnly(1).withPrompt(promptTokens, 4096);

        assertThat(
                        names(
                                Router.route(4, offers, terms, (_, _) -> linkMicros)
                                        .map(Router.Route::stages)))
                .isEqualTo(expected);
    }

    @ParameterizedTest
    @CsvSource({"50, 1", "4000, 2"})
    void aShortChatStaysOnAWorkerThatHoldsBothHalves(int promptTokens, int workers) {
        StageTime half = new StageTime(15e6, 0, 15e6, 0.8e6, 0, 512);
        List<StageOffer> offers = new ArrayList<>();
        for (String id : List.of("a", "b")) {
            offers.add(new StageOffer(id, id + ":1", new Span(0, 2), half, 64, 64, 0, 0));
            offers.add(new StageOffer(id, id + ":1", new Span(2, 4), half, 64, 64, 0, 0));
        }
        RouteCriteria terms = RouteCriteria.capacityOnly(1).withPrompt(promptTokens, 4096);
        Router.Route route =
                Router.route(4, offers, terms.withOneWorker(true), (_, _) -> 300).orElseThrow();

        assertThat(route.stages().stream().map(StageOffer::workerId).distinct()).hasSize(workers);
    }
}
