package coop.sahkar.deploy.e2e;

import com.microsoft.playwright.options.ColorScheme;
import coop.sahkar.testing.SystemStage;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;

/** Base class of tests that use a pool's pages in a browser. Skips without a browser. */
@SystemStage
abstract class InBrowser extends WithPool {
    private Chromium chromium;

    @BeforeAll
    void start() {
        chromium = Chromium.start();
    }

    @AfterAll
    void close() {
        if (chromium != null) {
            chromium.close();
        }
    }

    /** Opens a browser session with the given window size. */
    final Visitor visitor(int width, int height, ColorScheme colours) {
        return visitor(pool(), width, height, colours);
    }

    /** Like {@link #visitor(int, int, ColorScheme)}, for another pool. */
    final Visitor visitor(Pool other, int width, int height, ColorScheme colours) {
        return chromium.visitor(other, width, height, colours);
    }

    /** Like {@link #visitor(int, int, ColorScheme)}, for the pool at this origin. */
    final Visitor visitor(String origin, int width, int height, ColorScheme colours) {
        return new Visitor(chromium.browser(), origin, width, height, colours);
    }
}
