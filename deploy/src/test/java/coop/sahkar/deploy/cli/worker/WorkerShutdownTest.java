package coop.sahkar.deploy.cli.worker;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.testing.TestDefaults;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** Signals that arrive while the worker is still starting. */
class WorkerShutdownTest {
    private final List<String> lines = new CopyOnWriteArrayList<>();
    private final AtomicInteger halts = new AtomicInteger();

    private WorkerShutdown shutdown(long timeoutSeconds) {
        return new WorkerShutdown(timeoutSeconds, 0, lines::add, halts::incrementAndGet);
    }

    private Thread sendFirstSignal(WorkerShutdown shutdown) {
        Thread signal = Thread.ofVirtual().start(shutdown::onSignal);
        await().until(() -> lines.stream().anyMatch(line -> line.startsWith("Leaving once")));
        return signal;
    }

    @Test
    void theFirstSignalWaitsForTheStart() throws Exception {
        try (WorkerShutdown shutdown = shutdown(TestDefaults.HANG_SECONDS)) {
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
        try (WorkerShutdown shutdown = shutdown(TestDefaults.HANG_SECONDS)) {
            var _ = sendFirstSignal(shutdown);
            shutdown.onSignal();
            assertThat(halts).hasValue(1);
        }
    }

    @Test
    void aDrainTimeoutOfZeroDoesNotWait() {
        try (WorkerShutdown shutdown = shutdown(0)) {
            shutdown.onSignal();
            assertThat(halts).hasValue(1);
        }
    }
}
