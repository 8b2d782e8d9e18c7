package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import com.microsoft.playwright.Locator;
import com.microsoft.playwright.Page;
import com.microsoft.playwright.options.ColorScheme;
import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.limits.QuotaRequest;
import coop.sahkar.coordinator.limits.Settlement;
import coop.sahkar.coordinator.limits.Workload;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.deploy.server.demo.Distribution;
import java.net.InetAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Uses a pool's web pages in a browser. Skipped, with a notice, if no browser is installed. */
class BrowserPagesIT extends InBrowser {
    private static final int PARTS = 3;
    private static final int MAX_TURNS = 10;
    private static final int GUIDES = 7;
    private static final String QUESTION = "What is a worker?";
    private static final String PAGE_BYTES_SCRIPT =
            """
            [...performance.getEntriesByType("navigation"), ...performance.getEntriesByType("resource")]
                .reduce((sum, file) => sum + file.transferSize, 0)
            """;

    @Test
    void chatWorksAndTheRouteIsRepairedWhenAWorkerHangs(@TempDir Path folder) throws Exception {
        try (TestPool pool = TestPool.withDefaultTimeouts(folder, Pool.LOOPBACK)) {
            chatThroughAFailure(TestPool.serving(pool, Distribution.bundledModel(), PARTS, PARTS));
        }
    }

    private void chatThroughAFailure(TestPool pool) throws Exception {
        pool.awaitTwoReplicas(PARTS);
        String key = HostKey.read(pool.scratch().resolve("coordinator/coordinator")).orElseThrow();
        try (Visitor asha = visitor(pool, 1000, 640, ColorScheme.LIGHT)) {
            Page page = asha.page();
            asha.setApiKey(key);
            asha.open("/");
            assertThat(page.locator(".welcome").textContent()).contains(pool.address());
            var field = page.locator(".composer textarea");
            field.fill("नमस्ते");
            field.dispatchEvent("keydown", Map.of("key", "Enter", "isComposing", true));
            assertThat(field.inputValue()).as("while an input method composes").isEqualTo("नमस्ते");
            asha.ask(QUESTION);
            assertThat(asha.awaitReply().locator(".markdown").textContent()).isNotBlank();
            assertThat(page.locator(".attach").count()).as("for a model of text only").isZero();
            asha.screenshot("chat");
            asha.assertNoProblems();

            provokeRepair(pool, asha);
            asha.screenshot("failover");
            int answers = page.locator("li.assistant").count();
            page.reload();
            page.locator(".sidebar .title").click();
            assertThat(page.locator("li.assistant").count())
                    .as("saved in the browser")
                    .isEqualTo(answers);
            importElsewhere(
                    page.waitForDownload(() -> page.getByText("Export").click()).path(), answers);
        }
    }

    /**
     * Pauses a worker of the last route before each prompt, until a response reports a repair. This
     * works because a chat's next turn reuses the previous route unless another is clearly faster.
     */
    private void provokeRepair(TestPool pool, Visitor visitor) throws Exception {
        List<String> lost = List.of();
        for (int turn = 0; lost.isEmpty() && turn < MAX_TURNS; turn++) {
            Node paused =
                    pool.node(
                            visitor.awaitReply()
                                    .locator(".stages .machine")
                                    .allTextContents()
                                    .getLast());
            paused.signal("STOP");
            try {
                visitor.ask(QUESTION);
                assertThat(visitor.awaitReply().locator(".markdown").textContent()).isNotBlank();
                assertThat(visitor.awaitReply().locator(".stages .machine").allTextContents())
                        .doesNotContain(paused.id());
                lost =
                        visitor.awaitReply().locator(".failover").allTextContents().stream()
                                .filter(note -> note.startsWith("\u2068" + paused.id()))
                                .toList();
            } finally {
                paused.signal("CONT");
                pool.awaitPresent(PARTS);
            }
        }
        assertThat(lost).as("the note about the lost machine").isNotEmpty();
    }

    /** Imports one browser's exported chats into another. */
    private void importElsewhere(Path chats, int answers) throws Exception {
        try (Visitor elsewhere = visitor(1000, 640, ColorScheme.LIGHT)) {
            elsewhere.open("/");
            Page page = elsewhere.page();
            page.locator("input[type=file]").setInputFiles(chats);
            page.locator(".sidebar .title").click();
            assertThat(page.locator("li.assistant").count()).isEqualTo(answers);
            assertThat(page.locator("li.user").first().textContent()).contains(QUESTION);
            elsewhere.assertNoProblems();
        }
    }

    @Test
    void theChatShowsItsPlaceInTheAccountsQueue() throws Exception {
        pool().run("policy", "set", "tiers.single.concurrent_sessions=1");
        String key = pool().run("keys", "create", "--account", "farid", "--tier", "single").strip();
        AccessControl access = pool().coordinators().getFirst().accessControl();
        var farid =
                (ApiKeyAuthenticator.Result.Accepted)
                        access.authenticator()
                                .authenticate(
                                        "Bearer " + key, null, InetAddress.getLoopbackAddress());
        QuotaRequest otherChat =
                QuotaRequest.forSlot("other", farid.caller().account(), Workload.INTERACTIVE);
        try (Visitor visitor = visitor(1000, 640, ColorScheme.LIGHT);
                ScheduledExecutorService renewals = Executors.newSingleThreadScheduledExecutor()) {
            access.allowances().acquire(otherChat).join();
            var renewal =
                    renewals.scheduleWithFixedDelay(
                            () -> access.allowances().acquire(otherChat).join(),
                            1,
                            1,
                            TimeUnit.SECONDS);
            visitor.setApiKey(key);
            visitor.open("/");
            visitor.ask(QUESTION);
            visitor.page().getByText("number 1 in your queue").waitFor();
            visitor.screenshot("queued");
            renewal.cancel(false);
            access.allowances().settle(new Settlement("other", otherChat.account(), false, 0));
            assertThat(visitor.awaitReply().locator(".markdown").textContent()).isNotBlank();
            visitor.assertNoProblems();
        }
    }

    @ParameterizedTest
    @ValueSource(ints = {360, 1000})
    void aVisitorReadsTheGuidesAndFollowsTheirLinks(int width) throws Exception {
        try (Visitor ravi = visitor(width, 900, ColorScheme.LIGHT)) {
            Page page = ravi.page();
            ravi.open("/join");
            page.getByText("Read the guide").click();
            assertThat(page.locator("article h1").textContent()).isEqualTo("Lend a computer");
            ravi.screenshot(width + "-guide-lend");

            page.locator("header").getByText("Help").click();
            page.locator("article h1").getByText("Use a pool").waitFor();
            assertThat(page.locator("article").textContent())
                    .contains(pool().address() + "/v1/chat/completions")
                    .doesNotContain("pool.example.org", "<!--");
            ravi.screenshot(width + "-guide-use");
            ravi.assertNoProblems();

            page.locator("article a[href$='page=clients#timeouts']").click();
            page.locator("article h2#timeouts").waitFor();
            Locator guides = page.locator(".contents > ul > li > a");
            assertThat(guides.count()).isEqualTo(GUIDES);
            for (int guide = 0; guide < GUIDES; guide++) {
                page.navigate(guides.nth(guide).getAttribute("href"));
                page.locator("article h1").waitFor();
                assertThat(page.locator("article a[href*='.md'], article a:not([href])").count())
                        .isZero();
                ravi.assertNoProblems();
            }

            ravi.open("/help?page=internals/overview");
            page.getByText("could not be loaded").waitFor();
        }
    }

    @Test
    void membersProposeAChangeAndVote() throws Exception {
        String key = key("asha", "member");
        key("bela", "member");
        key("chen", "member");
        String reason = "Keep one script from filling the queue";
        try (Visitor asha = visitor(1000, 760, ColorScheme.LIGHT)) {
            Page page = asha.page();
            asha.open("/together");
            page.locator("main button").getByText("Sign in").click();
            page.locator(".key-prompt input").fill(key);
            page.locator(".key-prompt .primary").click();
            page.getByText("You are \u2068asha\u2069.").waitFor();

            selectTab(page, "Rules");
            page.getByText("All settings, and how to change one").click();
            page.getByText("Access and rate limits").click();
            page.getByLabel("Members, requests per minute").fill("6000");
            page.getByPlaceholder("Why?").fill(reason);
            page.getByText("Put 1 change to the vote").click();
            Locator proposal =
                    page.locator(".card").filter(new Locator.FilterOptions().setHasText(reason));
            proposal.getByText("no limit → 6,000").waitFor();
            proposal.getByText("Yes").click();
            proposal.locator("[aria-pressed=true]").waitFor();
            proposal.getByText("For it: 1. Against: 0.").waitFor();
            assertThat(pool().run("vote")).contains(reason);
            proposal.getByText("It is unsigned").waitFor();

            selectTab(page, "Rules");
            page.getByLabel("Members, requests per minute").fill("60");
            page.getByPlaceholder("Why?").fill("so that <b>more</b> can ask");
            page.getByText("Put 1 change to the vote").click();
            page.locator(".card").getByText("<b>more</b>").waitFor();
            asha.assertNoProblems();
        }
    }

    @Test
    void anOperatorCreatesAndRevokesAKey() throws Exception {
        String operator = key("dara", "operator");
        try (Visitor dara = visitor(360, 740, ColorScheme.DARK)) {
            Page page = dara.page();
            dara.setApiKey(operator);
            dara.open("/operate");
            page.locator(".tabs").getByText("People").press("Enter");
            page.getByLabel("Owner").fill("emil");
            page.getByText("Make a key").click();
            String created = page.locator("[role=status] code").textContent();
            assertThat(status("/v1/account", created)).isEqualTo(200);

            Locator row =
                    page.locator(".keys tr").filter(new Locator.FilterOptions().setHasText("emil"));
            row.getByText("Revoke").click();
            row.getByText("Yes, I am sure").click();
            row.getByText("revoked").waitFor();
            assertThat(status("/v1/account", created)).isEqualTo(401);
            dara.assertNoProblems();
            dara.screenshot("operate");
            page.locator(".tabs").getByText("Machines").click();
            page.reload();
            page.locator("[aria-labelledby=machines] tbody tr").first().waitFor();
            assertThat(page.getByLabel("Owner").isVisible()).as("another section").isFalse();
            dara.assertNoProblems();
            page.locator(".tabs").getByText("Backup").click();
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
                assertThat(((Number) page.evaluate(PAGE_BYTES_SCRIPT)).intValue())
                        .as("bytes of the first page")
                        .isBetween(10_000, 150_000);
                for (String path :
                        List.of("/", "/pool", "/join", "/together", "/operate", "/account")) {
                    chen.open(path);
                    page.locator("h1:visible").waitFor();
                    if (path.equals("/pool")) {
                        page.locator(".machines tbody tr").first().waitFor();
                        assertThat(page.locator("#content").textContent())
                                .as("names and addresses")
                                .doesNotContain("worker-", "127.0.0.1");
                    }
                    chen.assertNoProblems();
                    page.locator("header select").selectOption("hi");
                    assertThat(page.locator("h1:visible").textContent()).matches("[^A-Za-z]+");
                    chen.screenshot(width + path.replace('/', '-'));
                    chen.assertNoProblems();
                    page.locator("header select").selectOption("en");
                }
            }
        }
        assertThat(new Http(pool().address()).get("/").body()).startsWith("This is a Sahkar");
    }
}
