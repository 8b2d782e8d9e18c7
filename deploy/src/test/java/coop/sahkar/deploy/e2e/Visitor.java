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

/**
 * Somebody who looks at a coordinator's pages, with a browser of his own that remembers nothing. He
 * notices whatever a page should not do.
 */
final class Visitor implements AutoCloseable {
    /** What a browser lacks on a page that came unencrypted from another machine. */
    private static final String INSECURE =
            """
            delete Crypto.prototype.randomUUID;
            Object.defineProperty(Navigator.prototype, "clipboard", { value: undefined });
            """;

    private static final Path PICTURES = Path.of("target", "pages");
    private static final String BARRIERS =
            """
            async () => (await axe.run({ resultTypes: ["violations"] })).violations
                .map((fault) => `${fault.id}: ${fault.nodes.map((node) => node.html).join(" ")}`)
            """;

    private final BrowserContext context;
    private final Page page;
    private final String origin;
    private final List<String> faults = new CopyOnWriteArrayList<>();

    Visitor(Browser browser, String address, int width, int height, ColorScheme colours) {
        this.origin = "http://" + address;
        this.context =
                browser.newContext(
                        new Browser.NewContextOptions()
                                .setViewportSize(width, height)
                                .setColorScheme(colours));
        context.setDefaultTimeout((double) TestDefaults.HANG.toMillis());
        context.addInitScript(INSECURE);
        this.page = context.newPage();
        page.onConsoleMessage(message -> {
            if (message.type().equals("error") || message.type().equals("warning")) {
                faults.add(message.text());
            }
        });
        page.onPageError(faults::add);
        page.onDialog(dialog -> faults.add("a dialog: " + dialog.message()));
        page.onRequest(request -> {
            if (!request.url().startsWith(origin) && !request.url().startsWith("data:")) {
                faults.add("a request to " + request.url());
            }
        });
    }

    Page page() {
        return page;
    }

    /** Has entered that API key on an earlier visit. */
    void holds(String key) {
        page.addInitScript("localStorage.setItem('sahkar.key', '" + key + "')");
    }

    /** Opens a page, which must not be wider than the screen. */
    void open(String path) {
        page.navigate(origin + path);
        page.locator("header").waitFor();
    }

    /** Types a question and sends it. */
    void ask(String question) {
        Locator field = page.locator(".composer textarea");
        field.fill(question);
        page.locator(".composer button.main:enabled").waitFor();
        Locator asked = page.locator("li.user");
        int before = asked.count();
        field.press("Enter");
        asked.nth(before).waitFor();
    }

    /** Waits until the last answer is complete. */
    Locator answer() {
        page.locator("li.assistant:last-child .reply[aria-busy=false]").waitFor();
        return page.locator("li.assistant:last-child");
    }

    /** Takes a picture of what is seen, for people. */
    void picture(String name) {
        page.screenshot(new Page.ScreenshotOptions().setPath(PICTURES.resolve(name + ".png")));
    }

    /** Nothing went wrong, nothing hangs over, and nothing keeps people with other senses out. */
    void assertFine() throws IOException {
        assertThat(faults).as("at " + page.url()).isEmpty();
        assertThat(page.evaluate("document.documentElement.scrollWidth - innerWidth"))
                .as("pixels of horizontal overflow at " + page.url())
                .isEqualTo(0);
        try (InputStream script =
                Objects.requireNonNull(Visitor.class.getResourceAsStream("/axe.min.js"))) {
            page.evaluate(new String(script.readAllBytes(), StandardCharsets.UTF_8));
        }
        assertThat((List<?>) page.evaluate(BARRIERS)).as("at " + page.url()).isEmpty();
    }

    /** Leaves the page first: Playwright throws if one asks for something while it is closed. */
    @Override
    public void close() {
        page.navigate("about:blank");
        context.close();
    }
}
