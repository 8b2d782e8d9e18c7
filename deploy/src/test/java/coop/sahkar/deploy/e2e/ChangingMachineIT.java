package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.FreePort;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.cli.support.ExitCode;
import coop.sahkar.deploy.demo.Distribution;
import coop.sahkar.deploy.network.NamespaceNetwork;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The machine changes under a worker, which recovers, or explains itself there and in doctor. */
@SystemStage
class ChangingMachineIT {
    private static final String DONOR = "donor";
    private static final long HOUR_SECONDS = 3_600;

    @TempDir private Path scratch = Path.of("");

    private static void assertServes(TestPool pool) {
        pool.awaitServed();
        assertThat(pool.client().complete(Questions.tiny(pool.model(), "What is a worker?")).text())
                .isNotBlank();
    }

    @Test
    void aWrongOrJumpingClockAndASleepFailNoRequest() throws Exception {
        SkewedClock clock = SkewedClock.of(scratch.resolve("clock"));
        clock.setOffset(HOUR_SECONDS);
        try (TestPool pool = TestPool.withDefaultTimeouts(scratch, Pool.LOOPBACK)) {
            Node donor = pool.startWorkerIn(clock::wrap, DONOR);
            pool.awaitPresent(1);
            pool.publish(Distribution.bundledModel(), 1);
            for (long hours : List.of(1L, -48L, 24 * 400L)) {
                clock.setOffset(hours * HOUR_SECONDS);
                assertServes(pool);
            }

            donor.signal("STOP");
            pool.awaitPresent(0);
            clock.setOffset(8 * HOUR_SECONDS);
            donor.signal("CONT");

            pool.awaitPresent(1);
            assertServes(pool);
        }
    }

    @Test
    void aWorkerFollowsItsMachineToANewAddress() throws Exception {
        NamespaceSupport.orSkip("a change of address");
        try (NamespaceNetwork network = NamespaceNetwork.create();
                TestPool pool = TestPool.withDefaultTimeouts(scratch, network.localAddress())) {
            network.addHost(DONOR);
            UnaryOperator<List<String>> inNetwork = command -> network.inNamespace(DONOR, command);
            String[] options = {
                "--listen", network.address(DONOR) + ":7400", "--expose-without-encryption"
            };
            Node donor = pool.startWorkerIn(inNetwork, DONOR, options);
            pool.awaitPresent(1);
            pool.publish(Distribution.bundledModel(), 1);

            String whileRunning = network.changeAddress(DONOR);
            await().until(() ->
                    pool.statusOf(DONOR).getHello().getEndpoint().equals(whileRunning + ":7400"));
            assertServes(pool);

            donor.close();
            String whileStopped = network.changeAddress(DONOR);
            pool.startWorkerIn(inNetwork, DONOR, options)
                    .awaitOutput("listens on " + whileStopped + " instead");
            await().until(() ->
                    pool.statusOf(DONOR).getHello().getEndpoint().equals(whileStopped + ":7400"));
            assertServes(pool);
        }
    }

    @Test
    void aDataFolderThatWasCleanedUpIsRestoredWithItsLimits() throws Exception {
        try (TestPool pool = TestPool.serving(scratch, Distribution.bundledModel(), 2, 1)) {
            pool.awaitSpares();
            Path folder = scratch.resolve("worker-1/worker");

            Files.move(folder, scratch.resolve("trash"));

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
    }

    @Test
    void ofTwoCopiesOfASystemOneStopsAndExplainsWhy() throws Exception {
        try (TestPool pool = TestPool.start(scratch)) {
            Node original = pool.startWorker(DONOR);
            pool.awaitPresent(1);
            Files.createDirectories(scratch.resolve("copy/worker"));
            Files.copy(
                    scratch.resolve("donor/worker/worker-id"),
                    scratch.resolve("copy/worker/worker-id"));

            Node copy = pool.restartWithoutLimits("copy");

            await().until(() -> !original.alive() || !copy.alive());
            Node stopped = original.alive() ? copy : original;
            String explanation = "Another machine runs worker donor too";
            assertThat(stopped.output()).contains(explanation);
            assertThat(stopped.exitCode())
                    .as("systemd must not restart it")
                    .isEqualTo(ExitCode.USAGE);
            InProcessCli.Run doctor =
                    pool.asDonor(
                            stopped.id(),
                            "doctor",
                            "--no-speed-report",
                            "--coordinator",
                            pool.address());
            assertThat(doctor.out()).contains(explanation);
            pool.awaitPresent(1);
        }
    }

    /** TLS needs the date to be about right before the worker can learn the pool's time. */
    @Test
    void aClockThatIsMonthsOffIsNamedUntilItIsSet() throws Exception {
        Distribution sahkar = new Distribution(scratch);
        SkewedClock clock = SkewedClock.of(scratch.resolve("clock"));
        String gateway = Pool.LOOPBACK + ":" + FreePort.pick();
        String server = scratch.resolve("server").toString();
        String home = scratch.resolve("home").toString();
        List<String> init =
                List.of(
                        "coordinator",
                        "init",
                        "--name",
                        "forest",
                        "--exit-with-parent",
                        "--listen",
                        gateway,
                        "--raft-listen",
                        Pool.LOOPBACK + ":" + FreePort.pick(),
                        "--data",
                        server);
        try (Node coordinator = Node.start(sahkar.command(init), "coordinator", scratch)) {
            coordinator.awaitOutput("is ready");
            join(gateway, server, home);
            clock.setOffset(90 * 24 * HOUR_SECONDS);
            ProcessBuilder command =
                    sahkar.command(
                            List.of(
                                    "worker",
                                    "--exit-with-parent",
                                    "--speed",
                                    "1000000",
                                    "--data",
                                    home));
            clock.applyTo(command);
            try (Node donor = Node.start(command, DONOR, scratch)) {
                String explanation = "this machine's date. Set its clock";
                donor.awaitOutput(explanation);
                await().until(() ->
                        run("doctor", "--no-speed-report", "-c", gateway, "--data", home)
                                .out()
                                .contains(explanation));

                clock.setOffset(0);

                donor.awaitOutput("Attached to coordinator");
                await().until(() ->
                        !run("doctor", "--no-speed-report", "-c", gateway, "--data", home)
                                .out()
                                .contains(explanation));
            }
        }
    }

    private void join(String gateway, String server, String home) throws IOException {
        String token =
                run("identity", "token", "--role", "worker", "-c", gateway, "--data", server).out();
        Path file = Files.writeString(scratch.resolve("token"), token);
        Pool.succeeded(run("worker", "--join-only", "--join", file.toString(), "--data", home));
    }

    private InProcessCli.Run run(String... arguments) {
        return InProcessCli.run(Map.of("HOME", scratch.toString()), arguments);
    }
}
