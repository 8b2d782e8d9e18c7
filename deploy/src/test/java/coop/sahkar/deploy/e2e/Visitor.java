package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import com.microsoft.playwright.Browser;
import com.microsoft.playwright.BrowserContext;
import com.microsoft.playwright.Locator;
import com.microsoft.playwright.Page;
import com.microsoft.playwright.options.ColorScheme;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Predicate;

/**
 * A fresh browser session on a coordinator's web pages. Records console errors, dialogs and
 * requests to other origins.
 */
final class Visitor implements AutoCloseable {
    /** Removes the browser APIs that are unavailable on a plain HTTP page from another machine. */
    private static final String INSECURE =
            """
            delete Crypto.prototype.randomUUID;
            Object.defineProperty(Navigator.prototype, "clipboard", { value: undefined });
            """;

    private static final Path SCREENSHOTS = Path.of("target", "pages");
    private static final String ACCESSIBILITY_CHECK =
            """
            async () => (await axe.run({ resultTypes: ["violations"] })).violations
                .map((fault) => `${fault.id}: ${fault.nodes.map((node) => node.html).join(" ")}`)
            """;

    private final BrowserContext context;
    private final Page page;
    private final String origin;
    private final List<String> problems = new CopyOnWriteArrayList<>();

    /** Certificate errors are ignored only on loopback, where a test pool has its own CA. */
    Visitor(Browser browser, String origin, int width, int height, ColorScheme colours) {
        this.origin = origin;
        this.context =
                browser.newContext(
                        new Browser.NewContextOptions()
                                .setIgnoreHTTPSErrors(origin.startsWith("https://" + Pool.LOOPBACK))
                                .setViewportSize(width, height)
                                .setColorScheme(colours));
        context.setDefaultTimeout((double) TestDefaults.HANG.toMillis());
        context.addInitScript(INSECURE);
        this.page = context.newPage();
        page.onConsoleMessage(message -> {
            if (message.type().equals("error") || message.type().equals("warning")) {
                problems.add(message.text());
            }
        });
        page.onPageError(problems::add);
        page.onDialog(dialog -> problems.add("a dialog: " + dialog.message()));
        page.onRequest(request -> {
            if (!request.url().startsWith(origin) && !request.url().startsWith("data:")) {
                problems.add("a request to " + request.url());
            }
        });
    }

    Page page() {
        return page;
    }

    /** Stores an API key as if it had been entered on an earlier visit. */
    void setApiKey(String key) {
        page.addInitScript("if (location.host) localStorage.setItem('sahkar.key', '" + key + "')");
    }

    /** Opens a page, which must not be wider than the screen. */
    void open(String path) {
        page.navigate(origin + path);
        page.locator("header:visible, .chat-bar:visible").first().waitFor();
    }

    /** Types a question and sends it. */
    void ask(String question) {
        Locator field = page.locator(".composer textarea");
        field.fill(question);
        page.locator(".composer button.primary:enabled").waitFor();
        Locator userMessages = page.locator("li.user");
        int before = userMessages.count();
        field.press("Enter");
        userMessages.nth(before).waitFor();
    }

    /** Opens the chat's settings, unless they are open. */
    void openSettings() {
        if (!page.locator(".chat-settings").isVisible()) {
            page.locator(".settings-toggle").click();
        }
    }

    /** Waits until the last reply is complete. */
    Locator awaitReply() {
        page.locator("li.assistant:last-child .reply[aria-busy=false]").waitFor();
        return page.locator("li.assistant:last-child");
    }

    /**
     * Waits for the browser's console message about a response with this status, and accepts it.
     */
    void expectStatus(int status) {
        Predicate<String> expected = text -> text.contains("status of " + status);
        page.waitForCondition(() -> problems.stream().anyMatch(expected));
        problems.removeIf(expected);
    }

    /** Saves a screenshot for manual review. */
    void screenshot(String name) {
        page.screenshot(new Page.ScreenshotOptions().setPath(SCREENSHOTS.resolve(name + ".png")));
    }

    /**
     * Asserts that there were no errors, no horizontal overflow and no accessibility violations.
     */
    void assertNoProblems() throws IOException {
        assertThat(problems).as("at " + page.url()).isEmpty();
        assertThat(page.evaluate("document.documentElement.scrollWidth - innerWidth"))
                .as("pixels of horizontal overflow at " + page.url())
                .isEqualTo(0);
        try (InputStream script =
                Objects.requireNonNull(Visitor.class.getResourceAsStream("/axe.min.js"))) {
            page.evaluate(new String(script.readAllBytes(), StandardCharsets.UTF_8));
        }
        assertThat((List<?>) page.evaluate(ACCESSIBILITY_CHECK)).as("at " + page.url()).isEmpty();
    }

    /**
     * Leaves the page first, because Playwright throws if a page sends a request while it is being
     * closed.
     */
    @Override
    public void close() {
        page.navigate("about:blank");
        context.close();
    }
}
