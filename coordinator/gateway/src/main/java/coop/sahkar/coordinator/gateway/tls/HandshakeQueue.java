package coop.sahkar.coordinator.gateway.tls;

import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.HalfOpen;
import coop.sahkar.proto.tls.NodeTls;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Lets nodes begin their TLS handshakes one after another. After a restart all workers connect at
 * once; if their handshakes shared the CPU, all would time out, and be repeated. A node that cannot
 * start in time is refused before any cryptography is done. Thread-safe.
 */
final class HandshakeQueue implements AutoCloseable {
    /** Leaves most of the port's pending connections to API clients, which never wait here. */
    static final int MAX_WAITING = HalfOpen.MOST / 4;

    private static final Logger LOG = LoggerFactory.getLogger(HandshakeQueue.class);

    private final Time time;
    private final ExecutorService starters;

    /** Creates a queue that starts this many handshakes at once. */
    HandshakeQueue(int parallelism, Time time) {
        this.time = time;
        this.starters =
                new ThreadPoolExecutor(
                        parallelism,
                        parallelism,
                        0,
                        TimeUnit.SECONDS,
                        new ArrayBlockingQueue<>(MAX_WAITING),
                        Thread.ofPlatform().daemon().name("sahkar-handshakes-", 0).factory());
    }

    /**
     * Runs exactly one of the two tasks. {@code start} runs on the connection's event loop, behind
     * the reports and the begun handshakes there, so a busy loop slows the queue.
     */
    void submit(ExecutorService eventLoop, Runnable start, Runnable refuse) {
        long deadline = time.monotonicMillis() + time.stretch(NodeTls.HANDSHAKE_MILLIS) / 2;
        try {
            starters.execute(() ->
                    runAndWait(eventLoop, time.monotonicMillis() < deadline ? start : refuse));
        } catch (RejectedExecutionException _) {
            refuse.run();
        }
    }

    private static void runAndWait(ExecutorService eventLoop, Runnable task) {
        try {
            eventLoop.submit(task).get();
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        } catch (ExecutionException | RejectedExecutionException e) {
            LOG.debug("a handshake was not started", e);
        }
    }

    @Override
    public void close() {
        starters.shutdownNow();
    }
}
