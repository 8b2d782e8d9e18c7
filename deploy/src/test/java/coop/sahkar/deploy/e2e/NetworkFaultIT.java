package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.e2e.FaultedGeneration.Fault;
import coop.sahkar.deploy.server.network.LatencyProxy;
import coop.sahkar.deploy.server.network.NamespaceNetwork;
import coop.sahkar.proto.v1.RepairStatus;
import coop.sahkar.proto.v1.RepairsStatus;
import coop.sahkar.testing.CampaignOnly;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Injects faults during generation on workers in separate network namespaces: links go down,
 * packets are dropped in one direction or delayed, and processes are killed or stopped. The client
 * gets the whole completion, each token exactly once, after a bounded pause.
 */
@CampaignOnly
class NetworkFaultIT {
    /**
     * The stages whose network interface, and whose link to the next stage, each fault is applied
     * to.
     */
    private static final List<Integer> STAGES = List.of(0, 1, 2);

    private static final Layout LAYOUT = Layout.chains(2, 3);
    private static final long DELAY_MILLIS = 25;
    private static final int OTHER_CLIENTS = 3;

    /** Each request may discover one more broken link. */
    private static final int MAX_REQUESTS_WITH_REPAIRS = 3;

    private static final int FIRST_PORT = 7401;

    /**
     * Detection takes 300 ms of silence, a probe, a nudge and one more check: seconds on a busy
     * machine.
     */
    private static final Duration PAUSE_BOUND = Duration.ofSeconds(15);

    @TempDir private Path scratch = Path.of("");

    @BeforeEach
    void needsNetworks() {
        NamespaceSupport.orSkip("network faults");
    }

    @Test
    void generationSurvivesEveryNetworkFault() throws Exception {
        try (NamespaceNetwork internet = NamespaceNetwork.create();
                TestPool pool =
                        TestPool.embeddedWithDefaultTimeouts(scratch, internet.localAddress())) {
            for (String id : LAYOUT.workers()) {
                internet.addHost(id);
                pool.startWorkerOn(internet, id, 0);
            }
            pool.serve(LAYOUT);
            String baseline = FaultedGeneration.run(pool, _ -> {}).text();
            FaultSuite suite = new FaultSuite(pool, internet, baseline);
            suite.unplugEachStage();
            suite.dropOneDirection();
            suite.dropGatewayTraffic();
            suite.persistentFaults();
            suite.concurrentClients();
            suite.stopAndKillWorker();
        } catch (Exception | Error e) {
            System.err.println("the pool's folder was " + scratch);
            throw e;
        }
    }

    @Test
    void aDelayIsNoFault() throws Exception {
        List<LatencyProxy> proxies = new ArrayList<>();
        try (NamespaceNetwork internet = NamespaceNetwork.create();
                TestPool pool =
                        TestPool.embeddedWithDefaultTimeouts(scratch, internet.localAddress())) {
            for (int i = 1; i <= 3; i++) {
                String id = "worker-" + i;
                internet.addHost(id);
                int port = FIRST_PORT + i;
                proxies.add(
                        LatencyProxy.open(
                                internet.localAddress(),
                                new InetSocketAddress(internet.address(id), port)));
                pool.startWorkerOn(internet, id, port, "--advertise", internet.localAddress());
            }
            pool.serve(Layout.twoShardsEach(3));
            String baseline = FaultedGeneration.run(pool, _ -> {}).text();

            FaultedGeneration delayed =
                    FaultedGeneration.run(
                            pool,
                            _ -> proxies.forEach(proxy -> proxy.setDelayMillis(DELAY_MILLIS)));
            FaultedGeneration slow = FaultedGeneration.run(pool, _ -> {});
            // A busy machine can stall a worker long enough to trigger the failure detector.
            await("a completion without a repair")
                    .until(() -> {
                        long before = repairs(pool);
                        assertThat(FaultedGeneration.run(pool, _ -> {}).text()).isEqualTo(baseline);
                        return repairs(pool) == before;
                    });

            System.out.printf(
                    "delay of %d ms each way: longest pause %d ms, then a round trip of %d ms%n",
                    DELAY_MILLIS, delayed.longestPause().toMillis(), medianRoundTripMillis(slow));
            assertThat(delayed.text()).isEqualTo(baseline);
            assertThat(slow.text()).isEqualTo(baseline);
            assertThat(medianRoundTripMillis(slow)).isGreaterThanOrEqualTo(3 * DELAY_MILLIS);
        } finally {
            for (LatencyProxy proxy : proxies) {
                proxy.close();
            }
        }
    }

    /** Ignores short gaps, because accepted draft tokens arrive with the preceding token. */
    private static long medianRoundTripMillis(FaultedGeneration generation) {
        List<Long> gaps =
                generation.gapsAfterFault().stream()
                        .map(Duration::toMillis)
                        .filter(millis -> millis > DELAY_MILLIS)
                        .sorted()
                        .toList();
        return gaps.get(gaps.size() / 2);
    }

    private static long repairs(TestPool pool) {
        RepairsStatus repairs = pool.status().getRepairs();
        return repairs.getRunning() + repairs.getFinished() + repairs.getFailed();
    }

    /** Runs all faults in sequence, each starting from six healthy workers. */
    private record FaultSuite(TestPool pool, NamespaceNetwork internet, String baseline) {
        void unplugEachStage() throws Exception {
            for (int victim : STAGES) {
                assertThat(
                                checkFault(
                                        "cable of stage " + victim,
                                        route -> internet.unplug(route.get(victim))))
                        .isPositive();
            }
        }

        void dropOneDirection() throws Exception {
            for (int from : STAGES) {
                int to = (from + 1) % 3;
                assertThat(
                                checkFault(
                                        "drop %d → %d".formatted(from, to),
                                        route -> internet.drop(route.get(from), route.get(to))))
                        .isPositive();
                checkFault(
                        "drop %d → %d".formatted(to, from),
                        route -> internet.drop(route.get(to), route.get(from)));
            }
        }

        /** The fault is not healed, so later requests start on a broken network. */
        void persistentFaults() throws Exception {
            checkPersistentFault(
                    "cable of stage 0 stays out", route -> internet.unplug(route.getFirst()));
            checkPersistentFault(
                    "drop 1 → 2 stays", route -> internet.drop(route.get(1), route.get(2)));
            checkPersistentFault(
                    "drop 2 → 1 stays", route -> internet.drop(route.get(2), route.get(1)));
        }

        /** Once a repair has located the fault, later routes avoid it. */
        private void checkPersistentFault(String what, Fault fault) throws Exception {
            awaitHealthy();
            FaultedGeneration faulted = FaultedGeneration.run(pool, fault);
            int repairs = report(what, faulted);
            assertMatchesBaseline(what, faulted);
            for (int i = 1; i == 1 || (repairs > 0 && i <= MAX_REQUESTS_WITH_REPAIRS); i++) {
                long began = System.nanoTime();
                FaultedGeneration next = FaultedGeneration.run(pool, _ -> {});
                Duration took = Duration.ofNanos(System.nanoTime() - began);
                String name = what + ", request " + i + " after it";
                repairs = report(name, next);
                assertMatchesBaseline(name, next);
                TimeLimit.check(name, took, PAUSE_BOUND);
            }
            internet.heal();
            assertThat(repairs).as("%s: the last request avoids the fault", what).isZero();
        }

        void concurrentClients() throws Exception {
            awaitHealthy();
            try (ExecutorService clients = Executors.newVirtualThreadPerTaskExecutor()) {
                List<Future<FaultedGeneration>> others = new ArrayList<>();
                for (int i = 0; i < OTHER_CLIENTS; i++) {
                    others.add(clients.submit(() -> FaultedGeneration.run(pool, _ -> {})));
                }
                FaultedGeneration faulted =
                        FaultedGeneration.run(pool, route -> internet.unplug(route.get(1)));
                for (Future<FaultedGeneration> other : others) {
                    assertThat(other.get().text()).isEqualTo(baseline);
                }
                internet.heal();
                report("cable of stage 1, %d clients".formatted(OTHER_CLIENTS + 1), faulted);
                assertMatchesBaseline("cable with concurrent clients", faulted);
            }
        }

        private void assertMatchesBaseline(String what, FaultedGeneration completion) {
            assertThat(completion.text()).as(what).isEqualTo(baseline);
        }

        private void awaitHealthy() {
            pool.place(LAYOUT);
            await().until(pool::idle);
        }

        void dropGatewayTraffic() throws Exception {
            assertThat(
                            checkFault(
                                    "drop 0 → gateway",
                                    route -> internet.dropToLocal(route.getFirst())))
                    .isPositive();
            checkFault("drop gateway → 0", route -> internet.dropFromLocal(route.getFirst()));
        }

        void stopAndKillWorker() throws Exception {
            List<String> stopped = new ArrayList<>();
            assertThat(
                            checkFault(
                                    "SIGSTOP of stage 1",
                                    route -> {
                                        stopped.add(route.get(1));
                                        pool.node(route.get(1)).signal("STOP");
                                    }))
                    .isPositive();
            pool.node(stopped.getFirst()).signal("CONT");
            assertThat(checkFault("kill -9 of stage 1", route -> pool.node(route.get(1)).kill()))
                    .isPositive();
        }

        /**
         * Injects a fault during generation, and returns the number of repairs. If only TCP
         * acknowledgements are dropped, the generation may finish before the fault is detected.
         */
        private int checkFault(String what, Fault fault) throws Exception {
            awaitHealthy();
            FaultedGeneration completion = FaultedGeneration.run(pool, fault);
            int repairs = report(what, completion);
            internet.heal();
            assertMatchesBaseline(what, completion);
            TimeLimit.check(what, completion.longestPause(), PAUSE_BOUND);
            return repairs;
        }

        private int report(String what, FaultedGeneration generation) {
            List<RepairStatus> repairs = generation.repairs();
            System.out.printf(
                    "%s: pause %d ms, repairs %s%n",
                    what,
                    generation.longestPause().toMillis(),
                    repairs.stream()
                            .map(repair -> repair.getLostWorkersList() + " " + repair.getCause())
                            .toList());
            return repairs.size();
        }
    }
}
