package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.client.TextPiece;
import coop.sahkar.client.TokenStream;
import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.v1.ReachState;
import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;

/** Workers that cannot accept connections serve through the coordinator's relay. */
@SystemStage
@Isolated("its failure detectors have their default timeouts")
class RelayedWorkerIT {
    /** Every address 127.x.y.z is this machine, but the worker listens on 127.0.0.1 only. */
    private static final List<String> UNREACHABLE = List.of("--advertise", "127.0.0.2");

    private static final int PIECES_BEFORE_FAULT = 10;
    private static final int RELAYED_STAGES = 3;

    /** Calls to a head stay on the relay, whereas links between stages may become direct. */
    private static final Layout ONE_CHAIN = Layout.of(3, "hidden", "worker-1", "worker-2");

    private static final Layout TWO_CHAINS =
            Layout.of(3, "hidden", "worker-1", "worker-2", "worker-3", "worker-4", "worker-5");

    /**
     * The router may pick the spare or the worker in the private network, so several requests may
     * be needed.
     */
    private static final int MAX_REQUESTS = 60;

    @TempDir private Path scratch = Path.of("");
    private @Nullable TestPool running;

    /** A completion, its route, and the median time between its tokens. */
    private record TimedCompletion(String text, List<RouteStage> route, long medianMicros) {
        List<String> relayed() {
            return route.stream()
                    .filter(stage -> RelayEndpoint.relayed(stage.endpoint()))
                    .map(RouteStage::workerId)
                    .toList();
        }
    }

    @AfterEach
    void closePool() {
        pool().close();
    }

    @Test
    @CampaignOnly
    void anUnreachableWorkerIsRelayedAndAvoidedWhenPossible() throws Exception {
        running = TestPool.withEmbeddedCoordinator(scratch).withDonorCopy();
        // The second request must not return to the first route for its cached prefix.
        pool().run("policy", "set", "pool.resting_session_millis=0");
        start("hidden", UNREACHABLE);
        pool().serve(ONE_CHAIN);

        assertThat(reach("worker-1")).isEqualTo(ReachState.REACH_STATE_DIRECT);
        assertThat(reach("hidden")).isEqualTo(ReachState.REACH_STATE_RELAYED);
        TimedCompletion relayed = generate(_ -> {});
        assertThat(relayed.relayed()).containsExactly("hidden");
        assertThat(pool().statusOf("hidden").getRelayedBytes()).isPositive();
        assertThat(pool().statusOf("worker-1").getRelayedBytes()).isZero();

        // The router adds a relay's detour only until the link is measured, and on one machine it
        // is then as fast as any. With --relay always, no peer opens a link before a route uses it.
        pool().node("hidden").kill();
        pool().awaitPresent(2);
        start("hidden", List.of("--relay", "always"));
        pool().serve(TWO_CHAINS);
        assertThat(reach("hidden")).isEqualTo(ReachState.REACH_STATE_RELAYED);
        await("the old link to be forgotten").until(() -> !isMeasured("hidden"));
        TimedCompletion direct = generate(_ -> {});
        assertThat(direct.relayed()).isEmpty();
        assertThat(direct.text()).isEqualTo(relayed.text());
        System.out.printf(
                "median time of a token: %d µs on a direct ring, %d µs with one of three relayed%n",
                direct.medianMicros(), relayed.medianMicros());
    }

    private boolean isMeasured(String id) {
        return pool().status().getWorkersList().stream()
                .flatMap(worker -> worker.getLatenciesList().stream())
                .anyMatch(latency -> latency.getWorkerId().equals(id));
    }

    @Test
    @CampaignOnly
    void relayedWorkersServeAllStagesAndASpareTakesOverFromEach() throws Exception {
        running = TestPool.withEmbeddedCoordinator(scratch).withDonorCopy();
        pool().serve(Layout.chains(2, RELAYED_STAGES), "--relay", "always");

        TimedCompletion baseline = generate(_ -> {});
        assertThat(baseline.relayed()).hasSize(RELAYED_STAGES);
        System.out.printf("median time of a token: %d µs, all relayed%n", baseline.medianMicros());
        for (int stage = 0; stage < RELAYED_STAGES; stage++) {
            int victim = stage;
            TimedCompletion faulted =
                    generate(stream -> kill(stream.answering().orElseThrow().route(), victim));
            assertThat(faulted.text()).as("stage %d killed", stage).isEqualTo(baseline.text());
        }
    }

    @Test
    void aWorkerInAPrivateNetworkServesAndItsLinkFailureIsRepaired() throws Exception {
        assumeTrue(
                PrivateNetwork.isSupported(),
                "a private network needs root and iproute2 (ip netns)");
        try (PrivateNetwork network = PrivateNetwork.create()) {
            running =
                    TestPool.embeddedWithDefaultTimeouts(scratch, PrivateNetwork.outside())
                            .withDonorCopy();
            List<String> listenOptions =
                    List.of(
                            "--listen",
                            PrivateNetwork.outside() + ":0",
                            "--expose-without-encryption");
            start("worker-1", listenOptions);
            start("worker-2", listenOptions);
            pool().startWorkerIn(network::inside, "hidden");
            pool().serve(ONE_CHAIN);
            assertThat(reach("hidden")).isEqualTo(ReachState.REACH_STATE_RELAYED);
            TimedCompletion baseline = generate(_ -> {});
            assertThat(baseline.relayed()).containsExactly("hidden");

            List<String> spare = new ArrayList<>(listenOptions);
            spare.addAll(List.of("--relay", "always"));
            pool().serve(TWO_CHAINS, spare.toArray(String[]::new));
            AtomicLong faultNanos = new AtomicLong();
            for (int i = 0; i < MAX_REQUESTS && faultNanos.get() == 0; i++) {
                TimedCompletion completion =
                        generate(stream -> disconnectIfUsed(network, stream, faultNanos));
                assertThat(completion.text()).isEqualTo(baseline.text());
            }
            assertThat(faultNanos.get()).as("a generation used the private network").isPositive();
            System.out.printf(
                    "cable pulled: the generation finished %d ms later%n",
                    (System.nanoTime() - faultNanos.get()) / 1_000_000);
        }
    }

    private static void disconnectIfUsed(
            PrivateNetwork network, TokenStream stream, AtomicLong faultNanos) {
        boolean used =
                stream.answering().orElseThrow().route().stream()
                        .anyMatch(stage -> stage.workerId().equals("hidden"));
        if (used) {
            faultNanos.set(System.nanoTime());
            disconnect(network);
        }
    }

    private static void disconnect(PrivateNetwork network) {
        try {
            network.disconnect();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private void kill(List<RouteStage> route, int stage) {
        try {
            pool().node(route.get(stage).workerId()).kill();
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    private void start(String id, List<String> more) throws Exception {
        pool().startWorker(id, more.toArray(String[]::new));
    }

    private TimedCompletion generate(Consumer<TokenStream> midway) {
        StringBuilder text = new StringBuilder();
        List<Long> times = new ArrayList<>();
        List<RouteStage> route = List.of();
        int next = -1;
        try (TokenStream stream = pool().client().stream(Questions.steady(pool().model()))) {
            while (stream.hasNext()) {
                TextPiece piece = stream.next();
                assertThat(next < 0 || piece.position() == next).as("no token twice").isTrue();
                next = piece.position() + piece.tokens();
                text.append(piece.text());
                times.add(System.nanoTime());
                if (times.size() == PIECES_BEFORE_FAULT) {
                    route = stream.answering().orElseThrow().route();
                    midway.accept(stream);
                }
            }
        }
        return new TimedCompletion(text.toString(), route, medianMicros(times));
    }

    private static long medianMicros(List<Long> times) {
        long[] gaps = new long[times.size() - 1];
        Arrays.setAll(gaps, i -> times.get(i + 1) - times.get(i));
        Arrays.sort(gaps);
        return gaps[gaps.length / 2] / 1000;
    }

    private ReachState reach(String worker) {
        return pool().statusOf(worker).getReach();
    }

    private TestPool pool() {
        return Objects.requireNonNull(running);
    }
}
