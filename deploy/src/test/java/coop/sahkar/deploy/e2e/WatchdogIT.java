package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.FreePort;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.donor.WorkerFolder;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A worker of a donor's installation, started as a donor starts it. */
@SystemStage
class WatchdogIT {
    @TempDir private Path scratch = Path.of("");

    @Test
    void anAbortedWorkerRestartsWithoutItsTokenAndKeepsChangedLimits() throws Exception {
        String address = "127.0.0.1:" + FreePort.pick();
        String server = "--data=" + scratch.resolve("server");
        Distribution full = new Distribution(scratch);
        List<String> init =
                List.of(
                        "coordinator",
                        "init",
                        "--name=forest",
                        "--listen=" + address,
                        "--raft-listen=127.0.0.1:" + FreePort.pick(),
                        server);
        try (Node coordinator = Node.start(full.command(init), "coordinator", scratch)) {
            PublicPool.awaitOutput(coordinator, "https://" + address);
            Distribution.Run issued =
                    await().until(
                                    () -> full.run("identity", "token", "-c", address, server),
                                    run -> run.exitCode() == 0);
            Path token = Files.writeString(scratch.resolve("token"), issued.out());
            try (Node watchdog =
                    start("first", "worker", "--join=" + token, "--memory=1G", "--speed=1000000")) {
                PublicPool.awaitOutput(watchdog, "Attached");
                Files.delete(token);
                assertThat(exitCode("limits", "--memory=300M")).isZero();
                assertThat(exitCode("worker")).as("the folder is in use").isOne();
                assertThat(exitCode("worker", "--memory=lots")).isEqualTo(2);

                new ProcessBuilder("kill", "-ABRT", "" + lockHolder()).start().waitFor();
                await().untilAsserted(() ->
                        assertThat(watchdog.output())
                                .containsSubsequence(
                                        "exit code 134, and restarts in 1 s",
                                        "memory 300",
                                        "Attached"));

                watchdog.signal("TERM");
                assertThat(TestInternet.awaitExit(watchdog)).isZero();
                assertThat(watchdog.output()).contains("Bye").containsOnlyOnce("restarts in");
            }
        }
    }

    @Test
    void aKilledWatchdogLeavesNoWorker() throws Exception {
        try (Node watchdog = startWithoutPool()) {
            assertThat(lockHolder()).isNotIn(0L, watchdog.pid());
            watchdog.signal("KILL");
            await().until(() -> lockHolder() == 0);
        }
    }

    @Test
    void aDrainBetweenTwoStartsEndsTheWatchdog() throws Exception {
        try (Node watchdog = startWithoutPool()) {
            ProcessHandle process = ProcessHandle.of(watchdog.pid()).orElseThrow();
            await().ignoreExceptions()
                    .until(() -> {
                        process.children().forEach(ProcessHandle::destroyForcibly);
                        return lockHolder() == watchdog.pid();
                    });
            folder().requestDrain(process);
            assertThat(TestInternet.awaitExit(watchdog))
                    .as("143 if the next start has begun")
                    .isIn(0, 143);
            assertThat(lockHolder()).isZero();
        }
    }

    private Node startWithoutPool() throws IOException {
        Node watchdog =
                start("first", "worker", "--speed=1000000", "-c", "127.0.0.1:" + FreePort.pick());
        PublicPool.awaitOutput(watchdog, "is ready at");
        return watchdog;
    }

    private int exitCode(String... arguments) throws IOException {
        try (Node command = start("command", arguments)) {
            return TestInternet.awaitExit(command);
        }
    }

    private Node start(String id, String... arguments) throws IOException {
        ProcessBuilder command =
                new Distribution(scratch).asInstalledByDonor().command(List.of(arguments));
        command.command().add("--data=" + scratch.resolve("donor"));
        return Node.start(command.directory(scratch.toFile()), id, scratch);
    }

    private WorkerFolder folder() {
        return new WorkerFolder(scratch.resolve("donor/worker"));
    }

    private long lockHolder() {
        return folder().workerPid().orElse(0L);
    }
}
