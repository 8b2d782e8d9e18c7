package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.microsoft.playwright.Locator;
import com.microsoft.playwright.Page;
import com.microsoft.playwright.options.ColorScheme;
import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.client.Completion;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.deploy.server.judge.Verdict;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;

/**
 * Workers serve a real model in three shards with two replicas each. Completions match those of the
 * unsplit model in one process, even if a worker is killed during generation.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SystemStage
@UsesBrowser
class RealModelIT {
    private static final int STAGES = 3;
    private static final int MAX_TOKENS = 32;

    private static final List<String> QUESTIONS =
            List.of(
                    "What is the capital of France?",
                    "Why is the sky blue?",
                    "How do I boil an egg?",
                    "What is 7 times 8?",
                    "Who wrote Romeo and Juliet?",
                    "Explain photosynthesis in one sentence.",
                    "Translate 'good morning' into Spanish.",
                    "What should I cook for dinner tonight?",
                    "Write a short poem about rivers.",
                    "Give me three tips for sleeping well.");

    private static final String ANSWER = "li.assistant .markdown";
    private static final int MIN_NEW_CHARS = 60;

    /** Makes the page's generation greedy, and keeps it from ending before a worker is killed. */
    private static final String ENDLESS =
            """
            const send = fetch;
            const more = (body) => JSON.stringify({ ...JSON.parse(body), temperature: 0, ignore_eos: true });
            window.fetch = (url, how) =>
                send(url, `${url}`.endsWith("/chat/completions") ? { ...how, body: more(how.body) } : how);
            """;

    @TempDir private static Path scratch = Path.of("");

    private Path file;
    private TestPool pool;

    @BeforeAll
    void start() throws Exception {
        file = RealModel.orSkip("completions of a real model");
        pool = TestPool.serving(TestPool.start(scratch).withProxies(), file, STAGES, STAGES);
    }

    @BeforeEach
    void restartKilledWorkers() throws Exception {
        for (int i = 1; i <= STAGES; i++) {
            if (!pool.node("worker-" + i).alive()) {
                pool.awaitPresent(STAGES - 1);
                pool.startWorker("worker-" + i);
            }
        }
        pool.awaitPresent(STAGES);
        pool.awaitSpares();
    }

    @AfterAll
    void closePool() {
        if (pool != null) {
            pool.close();
        }
    }

    @Test
    void completionsMatchTheUnsplitModel() throws Exception {
        try (WholeModel whole = new WholeModel(file, scratch)) {
            for (String question : QUESTIONS) {
                Completion completion =
                        question.equals(QUESTIONS.getLast())
                                ? completeWithWorkerKilled(pool, greedy(pool, whole, question))
                                : pool.client().complete(greedy(pool, whole, question));
                Verdict verdict = whole.judge(question, completion, MAX_TOKENS);
                System.out.println(question + " " + verdict);
                assertThat(verdict.isPlausible()).as("%s %s", question, completion.text()).isTrue();
            }
        }
    }

    @Test
    void theChatPageShowsTheRepairAndTheTextContinues() throws Exception {
        try (WholeModel whole = new WholeModel(file, scratch)) {
            assumeTrue(whole.hasChatTemplate(), "the model has no chat template");
        }
        try (Chromium chromium = Chromium.start();
                Visitor asha = chromium.visitor(pool, 1000, 640, ColorScheme.LIGHT)) {
            Page page = asha.page();
            asha.setApiKey(HostKey.read(scratch.resolve("coordinator/coordinator")).orElseThrow());
            page.addInitScript(ENDLESS);
            asha.open("/");
            asha.ask(QUESTIONS.getLast());
            awaitMoreThan(page, 0);

            Locator machines = page.locator(".stages .machine");
            String lost = machines.last().textContent();
            pool.node(lost).kill();
            // The route is folded, and moves while the text grows.
            page.locator("details:has(.failover) > summary").dispatchEvent("click");
            page.locator(".failover").first().waitFor();
            page.waitForCondition(() -> !machines.allTextContents().contains(lost));
            awaitMoreThan(page, page.locator(ANSWER).textContent().length());
            page.locator(".composer").getByText("Stop").click();

            assertThat(asha.awaitReply().textContent()).contains("was lost during the answer");
            asha.screenshot("real-chat");
            asha.assertNoProblems();

            page.setViewportSize(1000, 1460);
            asha.open("/pool");
            page.locator(".machines .machine").getByText(lost).waitFor();
            asha.screenshot("real-pool");
        }
    }

    /** Waits until the response is a few words longer than the given number of characters. */
    private static void awaitMoreThan(Page page, int chars) {
        page.waitForCondition(() ->
                String.join("", page.locator(ANSWER).allTextContents()).length()
                        > chars + MIN_NEW_CHARS);
    }

    private static InferenceRequest greedy(TestPool pool, WholeModel whole, String question) {
        InferenceRequest request =
                whole.hasChatTemplate()
                        ? InferenceRequest.ask(pool.model(), question)
                        : InferenceRequest.prompt(pool.model(), question);
        return request.with(
                GenerationOptions.builder().temperature(0).maxTokens(MAX_TOKENS).build());
    }

    /** Kills a worker of the route during generation. */
    private static Completion completeWithWorkerKilled(TestPool pool, InferenceRequest request)
            throws Exception {
        FaultedGeneration generation =
                FaultedGeneration.runOnSlowLinks(
                        pool, request, route -> pool.node(middle(route)).kill());
        generation.assertRepairedWithout(middle(generation.route()));
        return generation.completion();
    }

    private static String middle(List<String> route) {
        return route.get(route.size() / 2);
    }
}
