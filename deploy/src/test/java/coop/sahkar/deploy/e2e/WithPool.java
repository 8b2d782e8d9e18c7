package coop.sahkar.deploy.e2e;

import coop.sahkar.testing.ManualTime;
import java.nio.file.Path;
import java.time.Instant;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;

/** Base class of tests that share one {@link InProcessPool} per class. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
abstract class WithPool {
    /** The number of workers, and of stages, by default. */
    static final int STAGES = 3;

    private InProcessPool pool;

    @BeforeAll
    final void startPool(@TempDir Path folder) throws Exception {
        pool = InProcessPool.start(folder, startTime());
        populate(pool);
    }

    /** The wall-clock time at which the pool starts. */
    Instant startTime() {
        return ManualTime.START;
    }

    /** Adds nodes and a model to a pool that has only its first coordinator. */
    void populate(InProcessPool empty) throws Exception {
        empty.serve(STAGES);
    }

    @AfterAll
    final void closePool() {
        if (pool != null) {
            pool.close();
        }
    }

    final InProcessPool pool() {
        return pool;
    }
}
