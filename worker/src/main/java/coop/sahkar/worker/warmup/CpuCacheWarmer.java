package coop.sahkar.worker.warmup;

import java.security.GeneralSecurityException;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the code that runs between two batches in the CPU caches while a stage waits. A batch reads
 * all weights of the shard and evicts everything else. The next token would then hit cold code at
 * every step through the worker, which costs more than a LAN hop. A polling stage uses its idle
 * time to load that code again.
 */
public final class CpuCacheWarmer {
    private static final Logger log = LoggerFactory.getLogger(CpuCacheWarmer.class);

    /** The first token loads the code; the second reloads what the first one's misses evicted. */
    private static final int TOKENS_PER_PASS = 2;

    private final Executor setupExecutor;
    private final LongSupplier nanoClock;
    private final AtomicBoolean setupStarted = new AtomicBoolean();
    private final ReentrantLock lock = new ReentrantLock();
    private volatile @Nullable RingWarmup warmup;

    /**
     * Creates a warmer that is set up on first use.
     *
     * @param setupExecutor runs the setup, which takes a few milliseconds
     */
    public CpuCacheWarmer(Executor setupExecutor, LongSupplier nanoClock) {
        this.setupExecutor = setupExecutor;
        this.nanoClock = nanoClock;
    }

    /**
     * Runs the code path on the caller's thread, which takes tens of microseconds. Does nothing
     * while another thread is running it or until the setup, triggered by the first call, is
     * complete.
     *
     * @return the number of warm-up tokens generated so far
     */
    public int warm() {
        RingWarmup ready = warmup;
        if (ready == null) {
            prepareOnce();
            return 0;
        }
        if (!lock.tryLock()) {
            return 0;
        }
        try {
            int tokens = 0;
            for (int i = 0; i < TOKENS_PER_PASS; i++) {
                tokens = ready.generateToken();
            }
            return tokens;
        } catch (GeneralSecurityException | RuntimeException e) {
            disable(e);
            return 0;
        } finally {
            lock.unlock();
        }
    }

    private void prepareOnce() {
        if (setupStarted.compareAndSet(false, true)) {
            try {
                setupExecutor.execute(this::prepare);
            } catch (RejectedExecutionException e) {
                log.debug("This worker is closing; skipping the CPU cache warm-up");
            }
        }
    }

    private void prepare() {
        try {
            RingWarmup created = RingWarmup.onDemand(nanoClock);
            created.generateToken();
            warmup = created;
        } catch (GeneralSecurityException | RuntimeException e) {
            disable(e);
        }
    }

    /** Turns warming off, which only increases latency. */
    private void disable(Exception cause) {
        log.warn(
                "CPU cache warm-up is disabled, so token latency will be higher: {}",
                cause.toString());
        warmup = null;
    }
}
