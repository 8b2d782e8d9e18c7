package coop.sahkar.deploy.e2e;

import com.microsoft.playwright.Page;
import com.microsoft.playwright.options.ColorScheme;
import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.testing.SystemStage;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import tools.jackson.databind.ObjectMapper;

/** Base class of tests that use a pool's pages in a browser. Skips without a browser. */
@SystemStage
@UsesBrowser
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

    static void selectTab(Page page, String label) {
        page.locator(".tabs").getByText(label).click();
    }

    static void signUp(Page page, String name) {
        page.locator("#signup-name").fill(name);
        page.locator("#signup-name").press("Enter");
    }

    /** Creates an invitation, and returns the secret part of its link. */
    static String invite(Pool pool) throws Exception {
        String key = HostKey.read(pool.scratch().resolve("coordinator/coordinator")).orElseThrow();
        String body =
                new Http(pool.address(), "authorization", "Bearer " + key)
                        .post("/v1/invitations", "{}")
                        .body();
        return fragment(new ObjectMapper().readTree(body).get("link").asString());
    }

    static String fragment(String link) {
        return link.substring(link.indexOf('#') + 1);
    }
}
