package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import com.microsoft.playwright.Locator;
import com.microsoft.playwright.Page;
import com.microsoft.playwright.options.ColorScheme;
import coop.sahkar.coordinator.accounts.HostKey;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.deploy.demo.Distribution;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** People talk with a pool and look at it in a browser. Skips, loudly, where there is none. */
class BrowserPagesIT extends InBrowser {
    private static final int PARTS = 3;
    private static final int MOST_TURNS = 10;
    private static final String QUESTION = "What is a worker?";
    private static final String WEIGHT =
            """
            [...performance.getEntriesByType("navigation"), ...performance.getEntriesByType("resource")]
                .reduce((sum, file) => sum + file.transferSize, 0)
            """;

    @Test
    void aQuestionIsAnsweredAndTheRingMendsWhenAMachineFallsSilent(@TempDir Path folder)
            throws Exception {
        try (TestPool pool = TestPool.withDefaultTimeouts(folder, Pool.LOOPBACK)) {
            chatThroughAFailure(TestPool.serving(pool, Distribution.bundledModel(), PARTS, PARTS));
        }
    }

    private void chatThroughAFailure(TestPool pool) throws Exception {
        pool.awaitTwoHolders(PARTS);
        String key = HostKey.read(pool.scratch().resolve("coordinator/coordinator")).orElseThrow();
        try (Visitor asha = visitor(pool, 1000, 640, ColorScheme.LIGHT)) {
            Page page = asha.page();
            asha.holds(key);
            asha.open("/");
            assertThat(page.locator(".welcome").textContent()).contains(pool.address());
            var field = page.locator(".composer textarea");
            field.fill("नमस्ते");
            field.dispatchEvent("keydown", Map.of("key", "Enter", "isComposing", true));
            assertThat(field.inputValue()).as("while an input method composes").isEqualTo("नमस्ते");
            asha.ask(QUESTION);
            assertThat(asha.answer().locator(".markdown").textContent()).isNotBlank();
            asha.picture("chat");
            asha.assertFine();

            mend(pool, asha);
            asha.picture("mended");
            int answers = page.locator("li.assistant").count();
            page.reload();
            page.locator(".shelf .title").click();
            assertThat(page.locator("li.assistant").count())
                    .as("saved in the browser")
                    .isEqualTo(answers);
            carryOver(page.waitForDownload(() -> page.getByText("Export").click()).path(), answers);
        }
    }

    /**
     * A chat's next turn goes to the machines of the last one, unless others are clearly faster. So
     * one of them computes no more before the next question, until an answer has lost it.
     */
    private void mend(TestPool pool, Visitor visitor) throws Exception {
        List<String> lost = List.of();
        for (int turn = 0; lost.isEmpty() && turn < MOST_TURNS; turn++) {
            Node silent =
                    pool.node(
                            visitor.answer()
                                    .locator(".stages .machine")
                                    .allTextContents()
                                    .getLast());
            silent.signal("STOP");
            try {
                visitor.ask(QUESTION);
                assertThat(visitor.answer().locator(".markdown").textContent()).isNotBlank();
                assertThat(visitor.answer().locator(".stages .machine").allTextContents())
                        .doesNotContain(silent.id());
                lost =
                        visitor.answer().locator(".mended").allTextContents().stream()
                                .filter(said -> said.startsWith("\u2068" + silent.id()))
                                .toList();
            } finally {
                silent.signal("CONT");
                pool.awaitPresent(PARTS);
            }
        }
        assertThat(lost).as("the note about the lost machine").isNotEmpty();
    }

    /** What one browser exported, another takes. */
    private void carryOver(Path chats, int answers) throws Exception {
        try (Visitor elsewhere = visitor(1000, 640, ColorScheme.LIGHT)) {
            elsewhere.open("/");
            Page page = elsewhere.page();
            page.locator("input[type=file]").setInputFiles(chats);
            page.locator(".shelf .title").click();
            assertThat(page.locator("li.assistant").count()).isEqualTo(answers);
            assertThat(page.locator("li.user").first().textContent()).contains(QUESTION);
            elsewhere.assertFine();
        }
    }

    @Test
    void membersProposeAChangeAndVote() throws Exception {
        String key = key("asha", "member");
        key("bela", "member");
        key("chen", "member");
        String why = "so that <b>more</b> can ask";
        try (Visitor asha = visitor(1000, 760, ColorScheme.LIGHT)) {
            Page page = asha.page();
            asha.open("/together");
            page.getByText("Enter my key").click();
            page.locator(".keydesk input").fill(key);
            page.locator(".keydesk .main").click();
            page.getByText("You are \u2068asha\u2069.").waitFor();

            page.getByText("All settings, and how to change one").click();
            page.getByText("Access and rate limits").click();
            page.getByLabel("Members, requests a minute").fill("6000");
            page.getByPlaceholder("Why?").fill(why);
            page.getByText("Put 1 change to the vote").click();
            Locator proposal =
                    page.locator(".card").filter(new Locator.FilterOptions().setHasText(why));
            proposal.getByText("no limit → 6,000").waitFor();
            proposal.getByText("Yes").click();
            proposal.locator("[aria-pressed=true]").waitFor();
            proposal.getByText("For it: 1. Against: 0.").waitFor();
            assertThat(pool().run("vote")).contains(why);
            page.locator("header").scrollIntoViewIfNeeded();
            asha.picture("together");
            asha.assertFine();
        }
    }

    @Test
    void anOperatorMakesAKeyAndEndsIt() throws Exception {
        String operator = key("dara", "operator");
        try (Visitor dara = visitor(360, 740, ColorScheme.DARK)) {
            Page page = dara.page();
            dara.holds(operator);
            dara.open("/operate");
            page.getByLabel("Owner").fill("emil");
            page.getByText("Make a key").click();
            String made = page.locator("[role=status] code").textContent();
            assertThat(status("/v1/account", made)).isEqualTo(200);

            Locator row =
                    page.locator(".keys tr").filter(new Locator.FilterOptions().setHasText("emil"));
            row.getByText("Revoke").click();
            row.getByText("Yes, I am sure").click();
            row.getByText("revoked").waitFor();
            assertThat(status("/v1/account", made)).isEqualTo(401);
            page.locator(".machines:not(.keys) tbody tr").first().waitFor();
            dara.assertFine();
            dara.picture("operate");
            Path backup =
                    page.waitForDownload(() -> page.getByText("Download a backup").click()).path();
            assertThat(PoolBackup.read(Files.readAllBytes(backup)).models()).isNotEmpty();
        }
    }

    private String key(String account, String role) throws Exception {
        return pool().run("keys", "create", "--account", account, "--role", role).strip();
    }

    private int status(String path, String key) throws Exception {
        HttpRequest request =
                HttpRequest.newBuilder(URI.create("http://" + pool().address() + path))
                        .header("authorization", "Bearer " + key)
                        .build();
        try (HttpClient client = HttpClient.newHttpClient()) {
            return client.send(request, HttpResponse.BodyHandlers.discarding()).statusCode();
        }
    }

    @Test
    void everyPageSuitsAPhoneAndALargeScreenInBothLanguages() throws Exception {
        for (int width : new int[] {320, 3840}) {
            try (Visitor chen = visitor(width, 900, ColorScheme.DARK)) {
                Page page = chen.page();
                chen.open("/");
                page.locator("h1:visible").waitFor();
                assertThat(((Number) page.evaluate(WEIGHT)).intValue())
                        .as("bytes of the first page")
                        .isBetween(10_000, 150_000);
                for (String path : List.of("/", "/pool", "/join", "/together", "/operate")) {
                    chen.open(path);
                    page.locator("h1:visible").waitFor();
                    if (path.equals("/pool")) {
                        page.locator(".machines tbody tr").first().waitFor();
                        assertThat(page.locator("#content").textContent())
                                .as("names and addresses")
                                .doesNotContain("worker-", "127.0.0.1");
                    }
                    chen.assertFine();
                    page.locator("header select").selectOption("hi");
                    assertThat(page.locator("h1:visible").textContent()).matches("[^A-Za-z]+");
                    chen.picture(width + path.replace('/', '-'));
                    chen.assertFine();
                    page.locator("header select").selectOption("en");
                }
            }
        }
        assertThat(new Http(pool().address()).get("/").body()).startsWith("This is a Sahkar");
    }
}
