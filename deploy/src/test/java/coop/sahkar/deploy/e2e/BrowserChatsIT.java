package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import com.microsoft.playwright.Locator;
import com.microsoft.playwright.Page;
import com.microsoft.playwright.Route;
import com.microsoft.playwright.options.ColorScheme;
import com.microsoft.playwright.options.FilePayload;
import com.microsoft.playwright.options.Media;
import java.nio.charset.StandardCharsets;
import org.junit.jupiter.api.Test;

/** Chats survive common browser use: reloads, the back button, two tabs, and network failures. */
class BrowserChatsIT extends InBrowser {
    private static final String COMPLETIONS = "**/v1/chat/completions";

    private Visitor visitor() {
        return visitor(390, 780, ColorScheme.LIGHT);
    }

    private static void respond(Route route, String text) {
        route.fulfill(
                new Route.FulfillOptions()
                        .setContentType("text/event-stream")
                        .setBody(
                                """
                                data: {"choices": [{"delta": {"content": "%s"}}]}

                                data: [DONE]

                                """
                                        .formatted(text)));
    }

    /** Opens the chat page, with every completion request stubbed to return the given text. */
    private static Page openWithResponse(Visitor visitor, String text) {
        Page page = visitor.page();
        page.route(COMPLETIONS, route -> respond(route, text));
        visitor.open("/");
        return page;
    }

    private static Locator question(Page page, String text) {
        return page.locator("li.user").getByText(text);
    }

    @Test
    void reloadKeepsTheChatAndBackShowsThePreviousOne() throws Exception {
        try (Visitor gita = visitor()) {
            Page page = openWithResponse(gita, "Yes.");
            gita.ask("first?");
            gita.awaitReply();
            page.locator(".sidebar .new").click();
            page.locator(".composer textarea:focus").waitFor();
            gita.ask("second?");
            gita.awaitReply();

            page.locator(".sidebar-toggle").click();
            page.locator("header").getByText("Pool").click();
            page.locator(".cards").first().waitFor();
            page.goBack();
            question(page, "second?").waitFor();
            page.goBack();
            question(page, "first?").waitFor();
            page.reload();
            question(page, "first?").waitFor();
            page.goForward();
            question(page, "second?").waitFor();
            gita.assertNoProblems();
        }
    }

    @Test
    void reloadDuringAResponseKeepsThePromptAndMarksTheResponseIncomplete() throws Exception {
        try (Visitor gita = visitor()) {
            Page page = gita.page();
            page.route(COMPLETIONS, route -> {}); // never responds
            gita.open("/");
            gita.ask("are you there?");
            page.reload();
            question(page, "are you there?").waitFor();
            page.getByText("This answer is not complete.").waitFor();
            gita.assertNoProblems();
        }
    }

    @Test
    void twoTabsShowTheSameChats() throws Exception {
        try (Visitor gita = visitor()) {
            Page page = openWithResponse(gita, "Yes.");
            Page other = page.context().newPage();
            other.navigate(page.url());
            other.locator(".sidebar-toggle").click();
            gita.ask("one?");
            gita.awaitReply();
            other.locator(".sidebar .title").click();
            other.getByText("Yes.").waitFor();
            gita.ask("two?");
            question(other, "two?").waitFor();
            // Wait until the response is complete and saved, so that no write follows.
            other.locator("li.assistant:last-child:not(:has(.note)) .markdown:has-text('Yes.')")
                    .waitFor();

            other.onDialog(dialog -> dialog.accept());
            other.locator(".sidebar-toggle").click();
            other.locator(".sidebar [title='Delete']").click();
            other.locator(".sidebar .new:focus").waitFor();
            page.locator(".welcome").waitFor();
            gita.assertNoProblems();
        }
    }

    @Test
    void aResponseThatAnotherTabExtendsIsRenderedAsOneText() throws Exception {
        String put =
                """
                async (text) => {
                  const { chats } = await import(
                    new URL("chats.js", document.querySelector("script[type=module]").src).href);
                  const messages = [{ role: "user", text: "?" }, { role: "assistant", text }];
                  chats.put({ id: "1", title: "table", model: "", system: "", changed: 1, messages });
                }
                """;
        try (Visitor gita = visitor()) {
            Page page = gita.page();
            gita.open("/");
            page.evaluate(put, "| one |");
            page.locator(".sidebar-toggle").click();
            page.locator(".sidebar .title").click();
            page.locator(".markdown").getByText("| one |").waitFor();
            page.evaluate(put, "| one |\n|---|\n| two |");
            page.locator(".markdown td").getByText("two").waitFor();
            assertThat(page.locator(".markdown").textContent()).doesNotContain("|");
            gita.assertNoProblems();
        }
    }

    @Test
    void contextOverflowIsExplainedInTheUsersLanguageAndTheNextPromptWorks() {
        try (Visitor gita = visitor()) {
            Page page = gita.page();
            page.route(
                    COMPLETIONS,
                    route -> {
                        if (route.request().postData().contains("long long")) {
                            route.fulfill(
                                    new Route.FulfillOptions()
                                            .setStatus(400)
                                            .setBody(
                                                    """
                                                    {"error": {"message": "600 tokens",
                                                        "code": "context_length_exceeded"}}
                                                    """));
                        } else {
                            respond(route, "Yes.");
                        }
                    });
            gita.open("/");
            page.locator("header select").selectOption("hi");
            gita.ask("long ".repeat(600));
            Locator problem = gita.awaitReply().locator(".error");
            assertThat(problem.textContent())
                    .contains("नई बातचीत शुरू करें")
                    .contains("600 tokens");
            gita.ask("short?");
            assertThat(gita.awaitReply().locator(".markdown").textContent()).contains("Yes.");
        }
    }

    @Test
    void keyboardAndScreenReaderUsersKeepTheirFocus() throws Exception {
        try (Visitor gita = visitor()) {
            Page page = openWithResponse(gita, "Yes.");
            gita.ask("first?");
            gita.awaitReply();
            page.locator("[role=status]").getByText("The answer is complete.").waitFor();
            page.getByText("Edit").press("Enter");
            page.locator(".editor textarea").press("Escape");
            page.locator("li.user button:focus").waitFor();
            page.locator(".sidebar-toggle").press("Enter");
            page.locator(".sidebar .title").press("Enter");
            page.locator(".sidebar-toggle:focus").waitFor();

            page.unroute(COMPLETIONS);
            page.route(COMPLETIONS, route -> {}); // never responds
            page.getByText("Answer again").press("Enter");
            page.locator(".composer button:focus").press("Enter");
            page.getByText("Stopped by you.").waitFor();
            page.locator(".composer button:focus").getByText("Send").waitFor();
            gita.assertNoProblems();
        }
    }

    @Test
    void unavailableStorageIsReported() throws Exception {
        try (Visitor gita = visitor()) {
            Page page = gita.page();
            page.addInitScript(
                    "Object.defineProperty(window, 'indexedDB', { get() { throw new Error(); } })");
            gita.open("/");
            page.getByText("This browser cannot save chats").waitFor();
            gita.assertNoProblems();
        }
    }

    @Test
    void theMostRecentChatIsListedFirstIncludingImportedOnes() throws Exception {
        String file =
                """
                {"format": "sahkar-chats-1", "chats": [
                    {"id": "a", "title": "older", "changed": 1, "messages": []},
                    {"id": "b", "title": "old", "changed": 2, "messages": []}]}
                """;
        try (Visitor gita = visitor()) {
            Page page = openWithResponse(gita, "Yes.");
            gita.ask("new?");
            gita.awaitReply();
            importChats(page, file);
            page.locator(".sidebar-toggle").click();
            page.getByText("Chats added: 2.").waitFor();
            Locator titles = page.locator(".sidebar .title bdi");
            assertThat(titles.allTextContents()).containsExactly("new?", "old", "older");
            titles.last().click();
            gita.ask("and now?");
            assertThat(titles.allTextContents()).containsExactly("older", "new?", "old");
            gita.assertNoProblems();
        }
    }

    private static void importChats(Page page, String file) {
        byte[] bytes = file.getBytes(StandardCharsets.UTF_8);
        page.locator("input[type=file]")
                .setInputFiles(new FilePayload("chats.json", "application/json", bytes));
    }

    /**
     * Imported chats are stored, so one that cannot be rendered would leave the page blank
     * permanently.
     */
    @Test
    void importingADamagedFileDoesNotBreakThePage() throws Exception {
        try (Visitor gita = visitor()) {
            Page page = openWithResponse(gita, "Yes.");
            page.locator(".sidebar-toggle").click();
            importChats(page, "{\"format\": \"sahkar-ch");
            page.getByText("This file is not a Sahkar chat export").waitFor();
            importChats(
                    page,
                    """
                    {"format": "sahkar-chats-1", "chats": [null, 5, {"messages": "none"},
                        {"title": "old", "changed": 1e300, "messages": [null, {"text": 7}]}]}
                    """);
            page.getByText("Chats added: 1.").waitFor();
            page.locator(".sidebar-toggle").click();
            gita.ask("new?"); // saves the imported chats as well
            gita.awaitReply();
            page.reload();
            question(page, "new?").waitFor();
            assertThat(page.locator(".sidebar .title").count()).isEqualTo(2);
            gita.assertNoProblems();
        }
    }

    @Test
    void stoppingAResponseKeepsTheTypedText() throws Exception {
        try (Visitor gita = visitor()) {
            Page page = gita.page();
            page.route(COMPLETIONS, route -> {}); // never responds
            gita.open("/");
            gita.ask("one?");
            page.locator(".composer textarea").fill("two?");
            page.getByText("Stop").click();
            page.getByText("Stopped by you.").waitFor();
            page.locator(".composer").getByText("Send").waitFor();
            assertThat(page.locator(".composer textarea").inputValue()).isEqualTo("two?");
            assertThat(page.locator("li.user").count()).isEqualTo(1);
            gita.assertNoProblems();
        }
    }

    @Test
    void printingAndCopyingOmitTheButtons() {
        try (Visitor gita = visitor()) {
            Page page = openWithResponse(gita, "```js\\nrun()\\n```");
            gita.ask("how?");
            gita.awaitReply();
            page.emulateMedia(new Page.EmulateMediaOptions().setMedia(Media.PRINT));
            assertThat(page.locator(":is(button, select, textarea):visible").count()).isZero();
            assertThat(question(page, "how?").isVisible()).isTrue();
            page.emulateMedia(new Page.EmulateMediaOptions().setMedia(Media.SCREEN));
            String copied =
                    (String)
                            page.evaluate(
                                    """
                                    () => {
                                      getSelection().selectAllChildren(document.querySelector(".messages"));
                                      return getSelection().toString();
                                    }
                                    """);
            assertThat(copied).contains("how?", "run()").doesNotContain("Copy", "Edit");
        }
    }

    @Test
    void anUnreachableCoordinatorIsReportedUntilItRecovers() {
        try (Visitor gita = visitor()) {
            Page page = gita.page();
            page.route("**/v1/models", Route::abort);
            gita.open("/");
            page.locator(".chat-footer").getByText("The pool is not responding.").waitFor();
            page.unroute("**/v1/models");
            page.locator(".model-picker select").waitFor();
            assertThat(page.locator(".error").count()).isZero();
        }
    }
}
