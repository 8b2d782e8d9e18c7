package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import com.microsoft.playwright.Locator;
import com.microsoft.playwright.Page;
import com.microsoft.playwright.Route;
import com.microsoft.playwright.options.ColorScheme;
import com.microsoft.playwright.options.WaitForSelectorState;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;

/** The chat page with many chats, long messages, and an unreliable network. */
class ChatsPageIT extends InBrowser {
    private static final String MANY_CHATS =
            """
            async () => {
              const { chats } = await import(
                new URL("chats.js", document.querySelector("script[type=module]").src).href);
              for (let at = 0; at < 50; at++) {
                const messages = [{ role: "user", text: `question ${at}` },
                                  { role: "assistant", text: `Answer ${at}.` }];
                chats.put({ id: `${at}`, title: `chat ${at}`, model: "", system: "",
                            changed: 1e12 - at, messages });
              }
            }
            """;

    /** Stubs {@code fetch} with a response that starts and then stalls forever. */
    private static final String STALLED_NETWORK =
            """
            const real = fetch;
            globalThis.fetch = (path, options) => {
              if (!path.includes("completions")) {
                return real(path, options);
              }
              const begun = 'data: {"choices":[{"delta":{"content":"It begins"}}]}\\n\\n';
              return Promise.resolve(new Response(new ReadableStream({
                start: (stream) => stream.enqueue(new TextEncoder().encode(begun)) })));
            };
            """;

    /** Makes IndexedDB writes fail while {@code full} is set. */
    private static final String FULL_DISK =
            """
            const put = IDBObjectStore.prototype.put;
            IDBObjectStore.prototype.put = function (chat) {
              const { transaction } = this;
              if (globalThis.full) {
                transaction.commit = () => queueMicrotask(() => transaction.abort());
              }
              return put.call(this, chat);
            };
            """;

    @Test
    void theChosenAccountsAreRememberedAndSentUntilTheFieldIsCleared() throws Exception {
        try (Visitor ila = visitor(1000, 720, ColorScheme.LIGHT)) {
            Page page = ila.page();
            ila.open("/");
            Locator summary = page.locator(".served-by summary");
            Locator field = page.locator(".served-by input[type=text]");
            ila.openSettings();
            summary.click();
            field.fill("asha, bela");
            page.getByText("server still sees it").waitFor();
            ila.assertNoProblems();
            ila.screenshot("served-by");

            page.reload();
            assertThat(summary.textContent()).contains("asha, bela");
            assertThat(requestBody(ila)).contains("\"served_by\":[\"asha\",\"bela\"]");
            ila.openSettings();
            summary.click();
            field.fill(",");
            assertThat(requestBody(ila))
                    .as("a typo must not allow every worker")
                    .contains("\"served_by\":[]");
            field.clear();
            page.getByLabel("Members’ machines").check();
            assertThat(requestBody(ila)).contains("\"served_by\":[\"@members\"]");
            page.getByLabel("Members’ machines").uncheck();
            assertThat(requestBody(ila)).doesNotContain("served_by");

            field.fill("asha, bela");
            ila.setApiKey(pool().createKey("ticks"));
            page.reload();
            ila.openSettings();
            summary.click();
            page.locator(".ticks").getByLabel("asha").click();
            assertThat(requestBody(ila)).contains("\"served_by\":[\"bela\"]");
        }
    }

    private static String requestBody(Visitor visitor) {
        String body =
                visitor.page()
                        .waitForRequest("**/v1/chat/completions", () -> visitor.ask("Hello"))
                        .postData();
        visitor.awaitReply();
        return body;
    }

    @Test
    void aStarterPromptIsSentWithTheRememberedSamplingSettings() throws Exception {
        try (Visitor hema = visitor(1000, 720, ColorScheme.LIGHT)) {
            Page page = hema.page();
            listAsReasoning(page);
            hema.open("/");
            hema.openSettings();
            page.locator(".sampling summary").press("Enter");
            page.getByLabel("Temperature").fill("0,5");
            page.getByLabel("Max tokens").fill("3");
            page.getByLabel("Reasoning budget").fill("2,000");
            page.getByLabel("Top-p").fill("90");
            page.getByText("Ignored: enter a number from 0 to 1.").waitFor();
            hema.assertNoProblems();
            hema.screenshot("sampling");

            page.reload();
            Locator starter = page.locator(".starters button").first();
            String prompt = starter.textContent();
            String request =
                    page.waitForRequest("**/v1/chat/completions", () -> starter.press("Enter"))
                            .postData();
            assertThat(request)
                    .contains(prompt, "\"temperature\":0.5", "\"max_tokens\":3", "\"top_p\":0.9,")
                    .contains("\"reasoning_budget_tokens\":2000")
                    .containsPattern("\"cache_salt\":\"[0-9a-f]{24}\"")
                    .doesNotContain("seed");
            hema.awaitReply();

            hema.openSettings();
            page.getByText("Sampling (3 set)").click();
            page.getByText("Reset to defaults").click();
            page.reload();
            assertThat(page.locator(".sampling summary").textContent()).isEqualTo("Sampling");
        }
    }

    @Test
    void aChatCanBeFoundByItsContentAndRenamed() throws Exception {
        try (Visitor hema = visitor(1000, 640, ColorScheme.LIGHT)) {
            Page page = hema.page();
            hema.open("/");
            page.locator("#message-input:focus").waitFor();
            page.evaluate(MANY_CHATS);
            Locator titles = page.locator(".sidebar .title bdi");
            assertThat(titles.count()).isEqualTo(50);
            page.getByPlaceholder("Search in chats").fill("answer 17");
            page.locator(".sidebar li:only-child .title").click();
            page.getByText("Answer 17.").waitFor();
            assertThat(page.locator("li h2").allTextContents())
                    .as("speaker headings for screen readers")
                    .containsExactly("You said:", "The model said:");

            page.getByTitle("Rename").click();
            page.keyboard().type("दाल");
            page.keyboard().press("Enter");
            page.locator(".sidebar .title bdi").getByText("दाल").waitFor();
            assertThat(page.evaluate("document.activeElement.title")).isEqualTo("Rename");
            page.getByPlaceholder("Search in chats").fill("of nothing of the kind");
            page.getByText("No matching chats.").waitFor();
            hema.assertNoProblems();
        }
    }

    @Test
    void longPastedTextSurvivesAReloadAndIsCollapsedOnceSent() throws Exception {
        String pages = "All human beings are born free and equal.\n".repeat(1_000).strip();
        try (Visitor ines = visitor(360, 640, ColorScheme.LIGHT)) {
            Page page = ines.page();
            page.route("**/v1/chat/completions", ChatsPageIT::respondEmpty);
            ines.open("/");
            Locator field = page.locator(".composer textarea");
            field.fill(pages);
            page.reload();
            assertThat(field.inputValue()).isEqualTo(pages);
            page.locator(".composer button.primary:enabled").click();
            Locator message = page.locator(".user-message .message-text");
            message.waitFor();
            assertThat(field.inputValue()).isEmpty();
            double folded = message.boundingBox().height;
            page.getByText("Show all").click();
            page.getByText("Show less").waitFor();
            assertThat(folded).isLessThan(640).isLessThan(message.boundingBox().height / 10);
            ines.awaitReply();
            ines.assertNoProblems();
        }
    }

    private static void respondEmpty(Route route) {
        route.fulfill(
                new Route.FulfillOptions()
                        .setContentType("text/event-stream")
                        .setBody("data: [DONE]\n\n"));
    }

    @Test
    void unsavedMessagesAreSavedOnceStorageIsAvailable() throws Exception {
        try (Visitor kiran = visitor(1000, 640, ColorScheme.LIGHT)) {
            Page page = kiran.page();
            page.addInitScript(FULL_DISK);
            page.route("**/v1/chat/completions", ChatsPageIT::respondEmpty);
            kiran.open("/");
            page.evaluate("full = true");
            kiran.ask("first");
            Locator warning = page.getByText("This browser’s storage is full");
            warning.waitFor();
            page.evaluate("full = false");
            kiran.ask("second");
            warning.waitFor(new Locator.WaitForOptions().setState(WaitForSelectorState.DETACHED));
            page.reload();
            page.locator(".message-text").getByText("second").waitFor();
            assertThat(page.locator("li.user").count()).isEqualTo(2);
            kiran.assertNoProblems();
        }
    }

    @Test
    void aPromptCanBeEditedInPlace() throws Exception {
        try (Visitor mina = visitor(1000, 640, ColorScheme.LIGHT)) {
            Page page = mina.page();
            page.route("**/v1/chat/completions", ChatsPageIT::respondEmpty);
            mina.open("/");
            mina.ask("one");
            mina.awaitReply();
            page.getByText("Edit").click();
            page.keyboard().press("End");
            page.keyboard().type(" more");
            mina.assertNoProblems();
            page.keyboard().press("Enter");
            page.locator(".message-text").getByText("one more").waitFor();
            mina.awaitReply();
            assertThat(page.locator("li.user").count()).isEqualTo(1);
        }
    }

    @Test
    void reasoningCanBeTurnedOnAndOffIfTheModelHasASwitch() throws Exception {
        String reasoning =
                """
                data: {"choices":[{"delta":{"reasoning_content":"Well"}}]}

                data: [DONE]

                """;
        List<String> requests = new CopyOnWriteArrayList<>();
        try (Visitor lata = visitor(360, 640, ColorScheme.LIGHT)) {
            Page page = lata.page();
            page.route(
                    "**/v1/chat/completions",
                    route -> {
                        requests.add(route.request().postData());
                        route.fulfill(
                                new Route.FulfillOptions()
                                        .setContentType("text/event-stream")
                                        .setBody(reasoning));
                    });
            lata.open("/");
            lata.ask("first");
            lata.awaitReply();
            assertThat(page.locator("[name=reasoning], [name=reasoning_budget_tokens]").count())
                    .isZero();
            listAsReasoning(page);
            page.reload();
            for (String choice :
                    List.of("Answer without thinking first", "Think before answering")) {
                lata.openSettings();
                page.locator("[name=reasoning]").selectOption(choice);
                lata.assertNoProblems();
                page.waitForRequest("**/v1/chat/completions", () -> lata.ask(choice));
                lata.awaitReply();
            }
            assertThat(requests.get(0)).doesNotContain("enable_thinking");
            assertThat(requests.get(1)).contains("\"enable_thinking\":false");
            assertThat(requests.get(2)).contains("\"enable_thinking\":true");
        }
    }

    private static void listAsReasoning(Page page) {
        page.route(
                "**/v1/models",
                route ->
                        route.fulfill(
                                new Route.FulfillOptions()
                                        .setBody(
                                                route.fetch()
                                                        .text()
                                                        .replaceAll(
                                                                "(\"reasoning\\w*\"):false",
                                                                "$1:true"))));
    }

    @Test
    void aStalledConnectionIsReportedAndTheUserCanContinue() throws Exception {
        try (Visitor jaya = visitor(360, 640, ColorScheme.LIGHT)) {
            Page page = jaya.page();
            page.addInitScript(STALLED_NETWORK);
            page.clock().install();
            jaya.open("/");
            jaya.ask("?");
            page.getByText("It begins").waitFor();
            page.clock().fastForward("10:00");
            page.getByText("The connection was lost in the middle of the answer.").waitFor();
            jaya.assertNoProblems();
            page.getByText("Continue").click();
            assertThat(page.locator("li.user").nth(1).textContent()).contains("Continue");
        }
    }
}
