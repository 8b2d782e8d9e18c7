package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.TextPiece;
import coop.sahkar.client.TokenStream;
import coop.sahkar.deploy.demo.Distribution;
import coop.sahkar.deploy.network.LatencyProxy;
import coop.sahkar.deploy.network.NamespaceNetwork;
import coop.sahkar.proto.RouteStage;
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
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Workers on machines of their own, whose network fails in the middle of an answer: cables are
 * pulled, packets vanish in one direction, bytes take their time; and processes are killed and
 * stopped there, too. The reader gets the whole answer, each token once, after a bounded pause.
 */
@CampaignOnly
class NetworkFaultIT {
    /** At whose cables, and on whose way to the next stage, each fault is tried. */
    private static final List<Integer> STAGES = List.of(0, 1, 2);

    private static final int PIECES_BEFORE = 10;
    private static final long DELAY_MILLIS = 25;
    private static final int OTHER_READERS = 3;

    /** Each may find one more way that does not work. */
    private static final int MOST_ANSWERS_THAT_NOTICE = 3;

    private static final int FIRST_PORT = 7401;

    /** Silence of 300 ms, a probe, a nudge and one more look: seconds on a busy machine. */
    private static final Duration PAUSE_BOUND = Duration.ofSeconds(15);

    @TempDir private Path scratch = Path.of("");

    /** An answer, and how it fared after the blow. */
    private record Answer(String before, String text, List<Long> atNanos, long struckNanos) {
        long pauseMillis() {
            long longest = 0;
            for (int i = 1; i < atNanos.size(); i++) {
                if (atNanos.get(i) > struckNanos) {
                    longest = Math.max(longest, atNanos.get(i) - atNanos.get(i - 1));
                }
            }
            return TimeUnit.NANOSECONDS.toMillis(longest);
        }

        /** Drafts that came true come together with the token before. */
        long perTripMillis() {
            List<Long> gaps = new ArrayList<>();
            for (int i = 1; i < atNanos.size(); i++) {
                long gap = atNanos.get(i) - atNanos.get(i - 1);
                if (gap > TimeUnit.MILLISECONDS.toNanos(DELAY_MILLIS)) {
                    gaps.add(gap);
                }
            }
            return TimeUnit.NANOSECONDS.toMillis(
                    gaps.stream().sorted().skip(gaps.size() / 2).findFirst().orElseThrow());
        }
    }

    private interface Blow {
        void fall(List<String> route) throws Exception;
    }

    @BeforeEach
    void needsNetworks() {
        NetworksHere.orSkip("network faults");
    }

    @Test
    void anAnswerOutlivesWhateverTheNetworkDoes() throws Exception {
        try (NamespaceNetwork internet = NamespaceNetwork.create();
                TestPool pool = TestPool.withDefaultTimeouts(scratch, internet.localAddress())) {
            for (int i = 1; i <= 6; i++) {
                internet.addHost("worker-" + i);
                start(pool, internet, "worker-" + i);
            }
            pool.awaitPresent(6);
            pool.publish(Distribution.bundledModel(), 3);
            awaitSix(pool);
            String unbroken = ask(pool, _ -> {}).text();
            Battery battery = new Battery(pool, internet, unbroken);
            battery.cables();
            battery.oneWay();
            battery.gateway();
            battery.lasting();
            battery.crowd();
            battery.processes();
        } catch (Exception | Error e) {
            System.err.println("the pool's folder was " + scratch);
            throw e;
        }
    }

    @Test
    void aDelayIsNoFault() throws Exception {
        List<LatencyProxy> ways = new ArrayList<>();
        try (NamespaceNetwork internet = NamespaceNetwork.create();
                TestPool pool = TestPool.withDefaultTimeouts(scratch, internet.localAddress())) {
            for (int i = 1; i <= 3; i++) {
                String id = "worker-" + i;
                internet.addHost(id);
                int port = FIRST_PORT + i;
                ways.add(
                        LatencyProxy.open(
                                internet.localAddress(),
                                new InetSocketAddress(internet.address(id), port)));
                start(pool, internet, id, port, "--advertise", internet.localAddress());
            }
            pool.awaitPresent(3);
            pool.publish(Distribution.bundledModel(), 3);
            String unbroken = ask(pool, _ -> {}).text();

            Answer delayed = ask(pool, _ -> ways.forEach(way -> way.setDelayMillis(DELAY_MILLIS)));
            Answer slow = ask(pool, _ -> {});
            // A busy machine can hold up a worker as long as a lost one is silent.
            await("a completion without a repair")
                    .until(() -> {
                        long before = repairs(pool);
                        assertThat(ask(pool, _ -> {}).text()).isEqualTo(unbroken);
                        return repairs(pool) == before;
                    });

            System.out.printf(
                    "delay of %d ms each way: longest pause %d ms, then a round trip of %d ms%n",
                    DELAY_MILLIS, delayed.pauseMillis(), slow.perTripMillis());
            assertThat(delayed.text()).isEqualTo(unbroken);
            assertThat(slow.text()).isEqualTo(unbroken);
            assertThat(slow.perTripMillis()).isGreaterThanOrEqualTo(3 * DELAY_MILLIS);
        } finally {
            for (LatencyProxy way : ways) {
                way.close();
            }
        }
    }

    private static long repairs(TestPool pool) {
        RepairsStatus repairs = pool.status().getRepairs();
        return repairs.getRunning() + repairs.getFinished() + repairs.getFailed();
    }

    /** All faults, one after the other, each with all six workers well. */
    private record Battery(TestPool pool, NamespaceNetwork internet, String unbroken) {
        void cables() throws Exception {
            for (int victim : STAGES) {
                assertThat(
                                strike(
                                        "cable of stage " + victim,
                                        route -> internet.unplug(route.get(victim))))
                        .isPositive();
            }
        }

        void oneWay() throws Exception {
            for (int from : STAGES) {
                int to = (from + 1) % 3;
                assertThat(
                                strike(
                                        "drop %d → %d".formatted(from, to),
                                        route -> internet.drop(route.get(from), route.get(to))))
                        .isPositive();
                strike(
                        "drop %d → %d".formatted(to, from),
                        route -> internet.drop(route.get(to), route.get(from)));
            }
        }

        /** What is broken stays so: the next answers begin in a broken network. */
        void lasting() throws Exception {
            lasts("cable of stage 0 stays out", route -> internet.unplug(route.getFirst()));
            lasts("drop 1 → 2 stays", route -> internet.drop(route.get(1), route.get(2)));
            lasts("drop 2 → 1 stays", route -> internet.drop(route.get(2), route.get(1)));
        }

        /** Once a repair has told where the network is broken, answers keep away from there. */
        private void lasts(String what, Blow blow) throws Exception {
            calm();
            Answer struck = ask(pool, blow);
            int repairs = report(what, struck, struck.struckNanos(), 0);
            assertWhole(what, struck);
            for (int i = 1; i == 1 || (repairs > 0 && i <= MOST_ANSWERS_THAT_NOTICE); i++) {
                long began = System.nanoTime();
                Answer next = ask(pool, _ -> {});
                Duration took = Duration.ofNanos(System.nanoTime() - began);
                String name = what + ", request " + i + " after it";
                repairs = report(name, next, began, 0);
                assertWhole(name, next);
                TimeLimit.check(name, took, PAUSE_BOUND);
            }
            internet.heal();
            assertThat(repairs).as("%s: the last request avoids the fault", what).isZero();
        }

        /** Several readers at once. */
        void crowd() throws Exception {
            calm();
            try (ExecutorService readers = Executors.newVirtualThreadPerTaskExecutor()) {
                List<Future<Answer>> others = new ArrayList<>();
                for (int i = 0; i < OTHER_READERS; i++) {
                    others.add(readers.submit(() -> ask(pool, _ -> {})));
                }
                Answer struck = ask(pool, route -> internet.unplug(route.get(1)));
                for (Future<Answer> other : others) {
                    assertThat(other.get().text()).isEqualTo(unbroken);
                }
                internet.heal();
                report(
                        "cable of stage 1, %d clients".formatted(OTHER_READERS + 1),
                        struck,
                        struck.struckNanos(),
                        0);
                assertWhole("cable with concurrent clients", struck);
            }
        }

        private void assertWhole(String what, Answer answer) {
            assertThat(unbroken).as(what).startsWith(answer.before());
            assertThat(answer.text()).as(what).isEqualTo(unbroken);
        }

        private void calm() {
            awaitSix(pool);
            await().until(pool::idle);
        }

        void gateway() throws Exception {
            assertThat(strike("drop 0 → gateway", route -> internet.dropToLocal(route.getFirst())))
                    .isPositive();
            strike("drop gateway → 0", route -> internet.dropFromLocal(route.getFirst()));
        }

        void processes() throws Exception {
            List<String> stopped = new ArrayList<>();
            assertThat(
                            strike(
                                    "SIGSTOP of stage 1",
                                    route -> {
                                        stopped.add(route.get(1));
                                        pool.node(route.get(1)).signal("STOP");
                                    }))
                    .isPositive();
            pool.node(stopped.getFirst()).signal("CONT");
            assertThat(strike("kill -9 of stage 1", route -> pool.node(route.get(1)).kill()))
                    .isPositive();
        }

        /**
         * Strikes in the middle of an answer. Gives how many repairs were asked for: where only
         * what TCP sends back vanishes, an answer may end before anybody notices.
         */
        private int strike(String what, Blow blow) throws Exception {
            long began = System.nanoTime();
            calm();
            long calm = System.nanoTime();
            Answer answer = ask(pool, blow);
            int repairs =
                    report(
                            what,
                            answer,
                            answer.struckNanos(),
                            TimeUnit.NANOSECONDS.toMillis(calm - began));
            internet.heal();
            assertWhole(what, answer);
            TimeLimit.check(what, Duration.ofMillis(answer.pauseMillis()), PAUSE_BOUND);
            return repairs;
        }

        private int report(String what, Answer answer, long sinceNanos, long calmMillis) {
            List<RepairStatus> repairs = pool.status().getRepairs().getLastList();
            long sinceMillis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - sinceNanos);
            StringBuilder found = new StringBuilder();
            int count = 0;
            for (RepairStatus repair : repairs.reversed()) {
                if (repair.getAgoMillis() < sinceMillis) {
                    count++;
                    found.append(
                            "; found after %d ms: %s %s"
                                    .formatted(
                                            sinceMillis - repair.getAgoMillis(),
                                            repair.getLostWorkersList(),
                                            repair.getCause()));
                }
            }
            System.out.printf(
                    "%s: pause %d ms%s (healthy after %d ms)%n",
                    what, answer.pauseMillis(), found, calmMillis);
            return count;
        }
    }

    private static void awaitSix(TestPool pool) {
        pool.awaitOnePartEach(6);
    }

    private static void start(TestPool pool, NamespaceNetwork internet, String id)
            throws Exception {
        start(pool, internet, id, 0);
    }

    private static void start(
            TestPool pool, NamespaceNetwork internet, String id, int port, String... more)
            throws Exception {
        List<String> arguments = new ArrayList<>();
        arguments.addAll(List.of("--listen", internet.address(id) + ":" + port));
        arguments.add("--expose-without-encryption");
        arguments.addAll(List.of(more));
        pool.startWorkerIn(
                command -> internet.inNamespace(id, command), id, arguments.toArray(String[]::new));
    }

    private static Answer ask(TestPool pool, Blow blow) throws Exception {
        StringBuilder text = new StringBuilder();
        List<Long> times = new ArrayList<>();
        int next = -1;
        String before = "";
        long struck = System.nanoTime();
        try (TokenStream stream = pool.client().stream(Questions.steady(pool.model()))) {
            while (stream.hasNext()) {
                TextPiece piece = stream.next();
                assertThat(next < 0 || piece.position() == next).as("each token once").isTrue();
                next = piece.position() + piece.tokens();
                text.append(piece.text());
                times.add(System.nanoTime());
                if (times.size() == PIECES_BEFORE) {
                    struck = System.nanoTime();
                    before = text.toString();
                    blow.fall(
                            stream.answering().orElseThrow().route().stream()
                                    .map(RouteStage::workerId)
                                    .toList());
                }
            }
        }
        return new Answer(before, text.toString(), times, struck);
    }
}
