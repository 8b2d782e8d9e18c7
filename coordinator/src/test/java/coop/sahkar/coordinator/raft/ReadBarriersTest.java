package coop.sahkar.coordinator.raft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.testing.TestDefaults;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/**
 * Tests that concurrent readers share one barrier entry in the log, but never one that was sent
 * before they arrived.
 */
class ReadBarriersTest {
    private static final int READERS = 20;

    private final AtomicInteger sent = new AtomicInteger();
    private final Semaphore written = new Semaphore(0);
    private final ReadBarriers barriers = new ReadBarriers(this::write);

    private void write() {
        sent.incrementAndGet();
        written.acquireUninterruptibly();
    }

    @Test
    void readersArrivingDuringABarrierShareTheNextOne() {
        CompletableFuture<Void> first = awaitAsync();
        await().until(() -> sent.get() == 1);
        List<CompletableFuture<Void>> others = new ArrayList<>();
        for (int i = 0; i < READERS; i++) {
            others.add(awaitAsync());
        }
        await().until(() -> barriers.queueLength() == READERS);
        written.release();
        first.join();
        await().until(() -> sent.get() == 2);
        assertThat(others).noneMatch(CompletableFuture::isDone);
        written.release();
        others.forEach(CompletableFuture::join);
        assertThat(sent).hasValue(2);
    }

    @Test
    void aFailedBarrierIsNotReused() {
        ReadBarriers failing =
                new ReadBarriers(() -> {
                    if (sent.incrementAndGet() == 1) {
                        throw new LogUnavailableException("no majority");
                    }
                });
        assertThatThrownBy(() -> failing.await(TestDefaults.HANG.toMillis()))
                .hasMessage("no majority");
        failing.await(TestDefaults.HANG.toMillis());
        assertThat(sent).hasValue(2);
    }

    @Test
    void waitingTimesOut() {
        CompletableFuture<Void> first = awaitAsync();
        await().until(() -> sent.get() == 1);
        assertThatThrownBy(() -> barriers.await(1)).isInstanceOf(LogUnavailableException.class);
        written.release();
        first.join();
    }

    private CompletableFuture<Void> awaitAsync() {
        CompletableFuture<Void> passed = new CompletableFuture<>();
        Thread.ofVirtual()
                .start(() -> {
                    barriers.await(TestDefaults.HANG.toMillis());
                    passed.complete(null);
                });
        return passed;
    }
}
