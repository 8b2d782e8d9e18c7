package coop.sahkar.deploy.e2e;

import com.microsoft.playwright.Browser;
import com.microsoft.playwright.BrowserType;
import com.microsoft.playwright.Playwright;
import com.microsoft.playwright.options.ColorScheme;
import java.io.File;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assumptions;

/** The locally installed Chromium, with background network traffic disabled. */
record Chromium(Playwright playwright, Browser browser) implements AutoCloseable {
    /** Starts the browser, or skips the test class with a notice if none is installed. */
    static Chromium start() {
        return start(executableOrSkip());
    }

    /** Returns the browser's executable, or skips the test if the browser cannot be driven. */
    static Path executableOrSkip() {
        Optional<Path> chromium = findExecutable("chromium", "chromium-browser", "google-chrome");
        Assumptions.assumeTrue(
                chromium.isPresent() && findExecutable("node").isPresent(),
                "the browser pages need Chromium and Node.js");
        return chromium.get();
    }

    /** Starts the browser's executable, or a script that wraps it. */
    static Chromium start(Path executable) {
        Map<String, String> environment =
                Map.of(
                        "PLAYWRIGHT_NODEJS_PATH",
                        findExecutable("node").orElseThrow().toString(),
                        "PLAYWRIGHT_SKIP_BROWSER_DOWNLOAD",
                        "1");
        Playwright playwright =
                Playwright.create(new Playwright.CreateOptions().setEnv(environment));
        BrowserType.LaunchOptions options =
                new BrowserType.LaunchOptions()
                        .setExecutablePath(executable)
                        .setChromiumSandbox(!"root".equals(System.getProperty("user.name")))
                        .setArgs(
                                List.of(
                                        "--disable-gpu",
                                        "--disable-quic",
                                        "--disable-background-networking",
                                        "--disable-component-update",
                                        "--disable-sync"));
        return new Chromium(playwright, playwright.chromium().launch(options));
    }

    static Optional<Path> findExecutable(String... names) {
        String path = Optional.ofNullable(System.getenv("PATH")).orElse("");
        return Stream.of(names)
                .flatMap(name ->
                        Stream.of(path.split(File.pathSeparator, -1))
                                .map(folder -> Path.of(folder, name)))
                .filter(Files::isExecutable)
                .findFirst();
    }

    /** Returns a visitor with a fresh browser context. */
    Visitor visitor(Pool pool, int width, int height, ColorScheme colours) {
        return new Visitor(browser, "http://" + pool.address(), width, height, colours);
    }

    @Override
    public void close() {
        playwright.close();
    }
}
