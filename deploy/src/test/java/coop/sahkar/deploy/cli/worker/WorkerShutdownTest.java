package coop.sahkar.deploy.cli.worker;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.base.process.WatchdogLink.Signal;
import coop.sahkar.donor.DrainProgressFile;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.agent.WorkerDrain;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Signals that arrive while the worker is still starting. */
class WorkerShutdownTest {
    private static final int HANG_SECONDS = Math.toIntExact(TestDefaults.HANG_SECONDS);

    @TempDir private Path folder;
    private final List<String> lines = new CopyOnWriteArrayList<>();
    private final AtomicInteger halts = new AtomicInteger();

    private WorkerShutdown shutdown(@Nullable Integer timeoutSeconds) {
        return new WorkerShutdown(
                timeoutSeconds,
                new DrainProgressFile(folder, 7),
                0,
                lines::add,
                halts::incrementAndGet);
    }

    private Thread sendFirstSignal(WorkerShutdown shutdown) {
        Thread signal = Thread.ofVirtual().start(shutdown::onSignal);
        await().until(() -> lines.stream().anyMatch(line -> line.startsWith("Leaving once")));
        return signal;
    }

    @Test
    void theFirstSignalWaitsForTheStart() throws Exception {
        try (WorkerShutdown shutdown = shutdown(HANG_SECONDS)) {
            Thread signal = sendFirstSignal(shutdown);
            assertThat(shutdown.await(0)).isFalse();
            shutdown.setWorker(Optional::empty);
            assertThat(shutdown.await(TimeUnit.SECONDS.toMillis(TestDefaults.HANG_SECONDS)))
                    .isTrue();
            signal.join();
            assertThat(halts).hasValue(0);
        }
    }

    @Test
    void theSecondSignalDoesNotWait() {
        try (WorkerShutdown shutdown = shutdown(HANG_SECONDS)) {
            var _ = sendFirstSignal(shutdown);
            shutdown.onSignal();
            assertThat(halts).hasValue(1);
        }
    }

    @Test
    void aSignalThatTheWatchdogAlsoForwardsCountsOnce() {
        try (WorkerShutdown shutdown = shutdown(HANG_SECONDS)) {
            shutdown.setWorker(Optional::empty);
            shutdown.receive(Signal.INT, false);
            shutdown.receive(Signal.INT, true);
            assertThat(lines).doesNotContain("Leaving immediately");

            shutdown.receive(Signal.INT, true);
            shutdown.receive(Signal.INT, false);
            assertThat(lines).containsOnlyOnce("Leaving immediately");
        }
    }

    @Test
    void aDrainTimeoutOfZeroDoesNotWait() {
        try (WorkerShutdown shutdown = shutdown(0)) {
            shutdown.onSignal();
            assertThat(halts).hasValue(1);
        }
    }

    @Test
    void onlyADrainThatTheDonorAsksForFollowsItsProgress() {
        try (WorkerShutdown shutdown = shutdown(null)) {
            assertThat(shutdown.limitSeconds()).as("a service manager's stop").isEqualTo(60);
            new DrainProgressFile(folder, 7).write("");
            assertThat(shutdown.limitSeconds()).isEqualTo(WorkerDrain.MAX_DRAIN_SECONDS);
            assertThat(shutdown(90).limitSeconds()).as("an explicit timeout").isEqualTo(90);
        }
        assertThat(folder).isEmptyDirectory();
        try (WorkerShutdown shutdown = shutdown(null)) {
            shutdown.setWorker(Optional::empty);
            shutdown.onInterrupt();
            assertThat(shutdown.limitSeconds()).isEqualTo(WorkerDrain.MAX_DRAIN_SECONDS);
        }
    }
}
