package coop.sahkar.coordinator.gateway.tls;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class HandshakeQueueTest {
    private final AtomicInteger started = new AtomicInteger();
    private final Semaphore refused = new Semaphore(0);

    @Test
    void nodesThatCannotStartInTimeAreRefusedWithoutAHandshake() throws Exception {
        CompletableFuture<Boolean> begun = new CompletableFuture<>();
        CompletableFuture<Boolean> finished = new CompletableFuture<>();
        try (ManualTime time = new ManualTime(ManualTime.START, 1);
                ExecutorService loops = Executors.newVirtualThreadPerTaskExecutor();
                HandshakeQueue queue = new HandshakeQueue(1, time)) {
            queue.submit(
                    loops,
                    () -> {
                        begun.complete(true);
                        finished.join();
                    },
                    refused::release);
            begun.get(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS);
            for (int i = 0; i < HandshakeQueue.MAX_WAITING + 5; i++) {
                queue.submit(loops, started::incrementAndGet, refused::release);
            }
            int refusedAtOnce = refused.drainPermits();
            time.advance(Duration.ofSeconds(3));
            finished.complete(true);

            assertThat(refusedAtOnce).isEqualTo(5);
            assertThat(
                            refused.tryAcquire(
                                    HandshakeQueue.MAX_WAITING,
                                    TestDefaults.HANG_SECONDS,
                                    TimeUnit.SECONDS))
                    .isTrue();
            assertThat(started).hasValue(0);
        }
    }
}
