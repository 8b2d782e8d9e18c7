package coop.sahkar.worker.agent;

import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.ring.RingWarmup;
import java.security.GeneralSecurityException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Does what an answer needs between two batches, many times and for nobody, while the shards are
 * still being fetched. In a young JVM the first check of a signature and the first messages take a
 * hundred times as long as later ones, and a session that was saved from a lost worker would wait
 * for them.
 */
final class JitWarmUp {
    private static final Logger LOG = LoggerFactory.getLogger(JitWarmUp.class);

    private static final AtomicBoolean TAKEN = new AtomicBoolean();

    private JitWarmUp() {}

    /** Takes them on a thread of its own, once per JVM: all its workers share the compiled code. */
    static void take() {
        if (TAKEN.compareAndSet(false, true)) {
            var _ = Thread.ofPlatform().daemon().name("first-steps").start(JitWarmUp::rehearse);
        }
    }

    private static void rehearse() {
        try {
            long began = Time.system().nanoTime();
            int tokens = RingWarmup.run(Time.system()::nanoTime);
            long millis = TimeUnit.NANOSECONDS.toMillis(Time.system().nanoTime() - began);
            LOG.debug("rehearsed {} tokens in {} ms", tokens, millis);
        } catch (GeneralSecurityException | RuntimeException e) {
            LOG.warn("the first session here will be slow: {}", e.toString());
        }
    }
}
