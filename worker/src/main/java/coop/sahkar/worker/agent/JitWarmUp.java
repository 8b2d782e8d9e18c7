package coop.sahkar.worker.agent;

import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.warmup.RingWarmup;
import java.security.GeneralSecurityException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Warms up the code that runs between two batches while the shards are still being fetched. In a
 * cold JVM the first signature check and the first messages are a hundred times slower than later
 * ones, which would delay a session that fails over to this worker.
 */
final class JitWarmUp {
    private static final Logger LOG = LoggerFactory.getLogger(JitWarmUp.class);

    private static final AtomicBoolean STARTED = new AtomicBoolean();

    private JitWarmUp() {}

    /**
     * Starts the warm-up on its own thread, once per JVM: all workers in it share the compiled
     * code.
     */
    static void startOnce() {
        if (STARTED.compareAndSet(false, true)) {
            var _ = Thread.ofPlatform().daemon().name("jit-warm-up").start(JitWarmUp::run);
        }
    }

    private static void run() {
        try {
            long startNanos = Time.system().nanoTime();
            int tokens = RingWarmup.run(Time.system()::nanoTime);
            long millis = TimeUnit.NANOSECONDS.toMillis(Time.system().nanoTime() - startNanos);
            LOG.debug("warmed up with {} tokens in {} ms", tokens, millis);
        } catch (GeneralSecurityException | RuntimeException e) {
            LOG.warn("warm-up failed, so the first session will be slow: {}", e.toString());
        }
    }
}
