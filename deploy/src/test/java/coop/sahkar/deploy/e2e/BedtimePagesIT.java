package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.microsoft.playwright.options.ColorScheme;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.model.capacity.Candidate;
import coop.sahkar.model.capacity.WellKnownModels;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What members see on a desktop and a phone, before and after the donor of a model goes to bed. */
class BedtimePagesIT extends InBrowser {
    private static final String MODEL = "sahkar-tiny-q8_0";
    private static final Candidate WANTED = WellKnownModels.ALL.getFirst();

    @Override
    void populate(InProcessPool empty) {
        // A pause needs a worker process.
    }

    @Test
    void thePagesNameThePausedMachineAndTheMissingMemory(@TempDir Path folder) throws Exception {
        try (TestPool pool = TestPool.start(folder)) {
            String key = pool.createKey("asha", "--role", "operator");
            serveAndPropose(pool, key);
            try (Visitor desktop = visitor(pool, 1100, 1300, ColorScheme.LIGHT);
                    Visitor phone = visitor(pool, 360, 1300, ColorScheme.DARK)) {
                Map<String, Visitor> screens = Map.of("desktop", desktop, "phone", phone);
                screens.values().forEach(screen -> screen.setApiKey(key));
                visit(
                        screens,
                        "healthy",
                        Map.of(
                                "/",
                                MODEL,
                                "/pool",
                                "Kitchen <b>PC (asha) serving",
                                "/operate",
                                "Getting started",
                                "/operate?models",
                                "Qwen3-8B",
                                "/join",
                                "would make possible",
                                "/together",
                                WANTED.licence(),
                                "/account",
                                "What you gave"));
                visitWorker(pool, "healthy", MODEL);

                Pool.succeeded(pool.asDonor("kitchen", "pause", "8h"));

                visit(
                        screens,
                        "bedtime",
                        Map.of(
                                "/",
                                "paused until",
                                "/pool",
                                "more memory",
                                "/operate",
                                MODEL,
                                "/operate?models",
                                "unavailable",
                                "/join",
                                MODEL,
                                "/together",
                                "needs",
                                "/account",
                                "What you gave"));
                visitWorker(pool, "bedtime", "cannot serve " + MODEL);
            }
        }
    }

    private static void serveAndPropose(TestPool pool, String key) throws Exception {
        String user = pool.createKey("bela");
        pool.startWorker(
                "kitchen", "--name", "Kitchen <b>PC", "--owner", "asha", "--hours", "always");
        pool.withWorkers("2M", Map.of())
                .startWorker("attic", "--name", "Attic", "--owner", "bela", "--hours", "Mon-Sun");
        pool.run("publish", Distribution.bundledModel().toString());
        pool.run("complete", "A worker", "--max-tokens", "8", "--key", user);
        pool.run(
                "vote",
                "propose",
                "--reason",
                "It is better at code",
                "--publish",
                WANTED.reference(),
                "--key",
                key);
    }

    /** Opens each path, and waits for its text. */
    private static void visit(Map<String, Visitor> screens, String time, Map<String, String> texts)
            throws IOException {
        for (Map.Entry<String, Visitor> screen : screens.entrySet()) {
            Visitor visitor = screen.getValue();
            for (Map.Entry<String, String> expected :
                    new TreeMap<>(texts).descendingMap().entrySet()) {
                visitor.open(expected.getKey());
                await().pollInSameThread()
                        .untilAsserted(() ->
                                assertThat(
                                                visitor.page()
                                                        .locator("body")
                                                        .innerText()
                                                        .replaceAll("\\s+", " "))
                                        .contains(expected.getValue()));
                visitor.screenshot(
                        "%s%s-%s"
                                .formatted(
                                        time,
                                        expected.getKey().replaceAll("\\W", "-"),
                                        screen.getKey()));
                visitor.assertNoProblems();
            }
        }
    }

    private void visitWorker(TestPool pool, String time, String text) throws IOException {
        String url =
                pool.asDonor("kitchen", "limits").err().replaceFirst("(?s).*page: (\\S+).*", "$1");
        for (int width : List.of(360, 1100)) {
            try (Visitor donor = visitor(url, width, 1300, ColorScheme.LIGHT)) {
                donor.page().navigate(url);
                donor.page().frameLocator("iframe").getByText(text).first().waitFor();
                donor.screenshot("%s-worker-%d".formatted(time, width));
                donor.assertNoProblems();
            }
        }
    }
}
