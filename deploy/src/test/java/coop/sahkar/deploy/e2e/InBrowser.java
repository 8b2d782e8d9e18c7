package coop.sahkar.deploy.e2e;

import com.microsoft.playwright.options.ColorScheme;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestInstance.Lifecycle;
import org.junit.jupiter.api.parallel.ResourceAccessMode;
import org.junit.jupiter.api.parallel.ResourceLock;

/** What people do in a browser with the pool that tests share. Skips, loudly, without a browser. */
@SharedPool.User
@TestInstance(Lifecycle.PER_CLASS)
@ResourceLock(value = NetworksHere.ADDRESSES, mode = ResourceAccessMode.READ)
abstract class InBrowser {
    private TestPool pool;
    private Chromium chromium;

    @BeforeAll
    void start(TestPool shared) {
        pool = shared;
        chromium = Chromium.start();
    }

    @AfterAll
    void close() {
        if (chromium != null) {
            chromium.close();
        }
    }

    /** The pool whose pages are looked at. */
    final TestPool pool() {
        return pool;
    }

    /** Somebody with a window of that size. */
    final Visitor visitor(int width, int height, ColorScheme colours) {
        return chromium.visitor(pool, width, height, colours);
    }
}
