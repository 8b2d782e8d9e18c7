package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.base.process.ExitCode;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.io.TempDir;

/** The machine changes under a worker, which recovers, or explains itself there and in doctor. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@SystemStage
class ChangingMachineIT {
    private static final String DONOR = "donor";
    private static final String ATTACHED = "Attached to coordinator";
    private static final long HOUR_SECONDS = 3_600;
    private static final long DAY_SECONDS = 24 * HOUR_SECONDS;

    /** Certificates are valid for 30 days. */
    private static final long DOWNTIME_DAYS = 40;

    private TestPool pool;
    private SkewedClock donorClock;
    private String baseline;

    @BeforeAll
    void start(@TempDir Path scratch) throws Exception {
        donorClock = SkewedClock.of(scratch.resolve("clock"));
        donorClock.setOffset(HOUR_SECONDS);
        pool = TestPool.withDefaultTimeouts(scratch, Pool.LOOPBACK);
        pool.startWorkerIn(donorClock::wrap, DONOR);
        baseline = Questions.steadyText(scratch);
        pool.awaitPresent(1);
        pool.publish(Distribution.bundledModel(), 1);
    }

    @AfterAll
    void closePool() {
        if (pool != null) {
            pool.close();
        }
    }

    @Test
    @Order(1)
    void aWrongOrJumpingClockAndASleepFailNoRequest() throws Exception {
        for (long hours : List.of(1L, -48L, 24 * 400L)) {
            donorClock.setOffset(hours * HOUR_SECONDS);
            pool.assertServes(baseline);
        }

        pool.node(DONOR).signal("STOP");
        pool.awaitPresent(0);
        donorClock.setOffset(8 * HOUR_SECONDS);
        pool.node(DONOR).signal("CONT");

        pool.awaitPresent(1);
        pool.assertServes(baseline);
    }

    @Test
    @Order(2)
    void aDataFolderThatWasCleanedUpIsRestoredWithItsLimits() throws Exception {
        pool.startWorker("worker-1");
        pool.awaitSpares();
        Path folder = pool.scratch().resolve("worker-1/worker");

        Files.move(folder, pool.scratch().resolve("trash"));

        pool.node("worker-1").awaitOutput("were deleted; the worker restores them");
        await("the layers to be downloaded again")
                .until(() ->
                        Files.isDirectory(folder.resolve("shards").resolve(pool.model()))
                                && pool.statusOf("worker-1").getShardsList().stream()
                                        .anyMatch(shard ->
                                                shard.getState()
                                                        == ShardState.SHARD_STATE_SERVING));
        assertThat(Pool.succeeded(pool.asDonor("worker-1", "limits")))
                .containsPattern("--memory +2.0 GiB");
        assertThat(Pool.succeeded(pool.asDonor("worker-1", "pause")))
                .contains("Its memory is free");
    }

    @Test
    @Order(3)
    void ofTwoCopiesOfASystemOneStopsAndExplainsWhy() throws Exception {
        Node original = pool.node(DONOR);
        Files.createDirectories(pool.scratch().resolve("copy/worker"));
        Files.copy(
                pool.scratch().resolve("donor/worker/worker-id"),
                pool.scratch().resolve("copy/worker/worker-id"));

        Node copy = pool.restartWithoutLimits("copy");

        await().until(() -> !original.alive() || !copy.alive());
        Node stopped = original.alive() ? copy : original;
        String explanation = "Another machine runs worker donor too";
        assertThat(stopped.output()).contains(explanation);
        assertThat(stopped.exitCode()).as("systemd must not restart it").isEqualTo(ExitCode.USAGE);
        InProcessCli.Run doctor =
                pool.asDonor(
                        stopped.id(),
                        "doctor",
                        "--no-speed-report",
                        "--coordinator",
                        pool.address());
        assertThat(doctor.out()).contains(explanation);
        await().until(() -> pool.statusOf(DONOR).getPresent());
    }

    /** Runs on a pool with TLS, since these cases concern the validity periods of certificates. */
    @Test
    void aPoolRecoversFromWrongDatesAndExpiredCertificates(@TempDir Path scratch) throws Exception {
        TlsPool tls = new TlsPool(scratch);
        try (Node coordinator = tls.startCoordinator("init", "--name", "forest")) {
            coordinator.awaitOutput("is ready");
            tls.joinDonor();
            assertAWrongDateIsNamedUntilItIsSet(tls);
        }

        // Both certificates have expired while the machines were off.
        assertRestartsAt(tls, DOWNTIME_DAYS);

        // That date was wrong, so the renewed certificates are not valid yet.
        assertRestartsAt(tls, 0);
    }

    /** TLS needs the date to be about right before the worker can learn the pool's time. */
    private static void assertAWrongDateIsNamedUntilItIsSet(TlsPool tls) throws Exception {
        tls.donorClock.setOffset(90 * DAY_SECONDS);
        try (Node donor = tls.startDonor()) {
            String explanation = "this machine's date. Set its clock";
            donor.awaitOutput(explanation);
            await().until(() -> tls.doctor().contains(explanation));

            tls.donorClock.setOffset(0);

            donor.awaitOutput(ATTACHED);
            await().until(() -> !tls.doctor().contains(explanation));
        }
    }

    private static void assertRestartsAt(TlsPool tls, long daysFromNow) throws Exception {
        tls.coordinatorClock.setOffset(daysFromNow * DAY_SECONDS);
        tls.donorClock.setOffset(daysFromNow * DAY_SECONDS);
        try (Node coordinator = tls.startCoordinator();
                Node donor = tls.startDonor()) {
            coordinator.awaitOutput("is ready");
            donor.awaitOutput(ATTACHED);
        }
    }

    /** A coordinator and a donor with TLS, each with its own clock. */
    private static final class TlsPool {
        final SkewedClock coordinatorClock;
        final SkewedClock donorClock;
        private final Path scratch;
        private final String gateway = Pool.LOOPBACK + ":" + FreePort.pick();
        private final String raft = Pool.LOOPBACK + ":" + FreePort.pick();
        private final String server;
        private final String home;
        private int starts;

        TlsPool(Path scratch) throws IOException, InterruptedException {
            this.scratch = scratch;
            coordinatorClock = SkewedClock.of(scratch.resolve("coordinator-clock"));
            donorClock = SkewedClock.of(scratch.resolve("donor-clock"));
            server = scratch.resolve("server").toString();
            home = scratch.resolve("home").toString();
        }

        Node startCoordinator(String... subcommand) throws IOException {
            List<String> arguments = new ArrayList<>(List.of("coordinator"));
            arguments.addAll(List.of(subcommand));
            arguments.addAll(List.of("--listen", gateway, "--raft-listen", raft, "--data", server));
            return start(coordinatorClock, arguments);
        }

        Node startDonor() throws IOException {
            return start(donorClock, List.of("worker", "--speed", "1000000", "--data", home));
        }

        /** Gives each process a new log. */
        private Node start(SkewedClock clock, List<String> arguments) throws IOException {
            ProcessBuilder command = new Distribution(scratch).command(arguments);
            command.command().add("--exit-with-parent");
            clock.applyTo(command);
            return Node.start(command, arguments.getFirst() + "-" + ++starts, scratch);
        }

        void joinDonor() throws IOException {
            String token =
                    run("identity", "token", "--role", "worker", "-c", gateway, "--data", server)
                            .out();
            Path file = Files.writeString(scratch.resolve("token"), token);
            Pool.succeeded(run("worker", "--join-only", "--join", file.toString(), "--data", home));
        }

        String doctor() {
            return run("doctor", "--no-speed-report", "-c", gateway, "--data", home).out();
        }

        private InProcessCli.Run run(String... arguments) {
            return InProcessCli.run(Map.of("HOME", scratch.toString()), arguments);
        }
    }
}
