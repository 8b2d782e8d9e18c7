package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import com.microsoft.playwright.Locator;
import com.microsoft.playwright.Page;
import com.microsoft.playwright.Route;
import com.microsoft.playwright.options.BoundingBox;
import com.microsoft.playwright.options.ColorScheme;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;

/** A stranger's chats in an open pool to which only a guest lends. The steps share the pool. */
class VisitorsChatIT extends AtAFollower {
    private static final String COMPLETIONS = "**/v1/chat/completions";

    /** Each response begins, and ends at {@code finish(text)}. */
    private static final String SLOW_RESPONSES =
            """
            const real = fetch;
            globalThis.fetch = async (path, options) => {
              if (!path.includes("completions")) {
                return real(path, options);
              }
              globalThis.sent = options.body;
              return new Response(new ReadableStream({ start(stream) {
                const send = (data) => stream.enqueue(new TextEncoder().encode(`data: ${data}\\n\\n`));
                const say = (content) => send(JSON.stringify({ choices: [{ delta: { content } }] }));
                options.signal.onabort = () => stream.error(new Error("aborted"));
                say("It begins");
                globalThis.finish = (text) => { say(text); send("[DONE]"); stream.close(); };
              } }));
            };
            """;

    private static final String STORED_CHATS =
            """
            async () => {
              const result = (request) => new Promise((resolve) => { request.onsuccess = () => resolve(request.result); });
              const database = await result(indexedDB.open("sahkar"));
              return JSON.stringify(await result(database.transaction("chats").objectStore("chats").getAll()));
            }
            """;

    @BeforeEach
    void openThePool() throws Exception {
        run("policy", "set", "signup.open=on", "anonymous=on", "about.name=Banyan");
        publish();
        Visitor donor = desktop();
        signUp(donor, "/invite", "lina");
        startWorker(donor, "attic", LENT_BYTES);
        leave(donor);
        await().until(() -> coordinators.getLast().coordinator().models().getFirst().getReady());
    }

    @TestFactory
    List<DynamicTest> nothingIsLost() {
        return List.of(
                dynamicTest("a long chat on a phone", this::longChat),
                dynamicTest("another answer while offline", this::regenerateOffline),
                dynamicTest("an edit while offline", this::editOffline),
                dynamicTest("an edit during an answer", this::editDuringAnAnswer),
                dynamicTest("versions", this::versions),
                dynamicTest("links during an answer", this::linksDuringAnAnswer),
                dynamicTest("a double click", this::doubleClick),
                dynamicTest("the message box after Help", this::messageBoxAfterHelp),
                dynamicTest("the contents and the search of Help", this::helpSearch),
                dynamicTest("sign-up on a phone", this::signUpOnAPhone),
                dynamicTest("signing out", this::signOut),
                dynamicTest("a deleted account", this::deleteAccount),
                dynamicTest("a stranger's words", this::words),
                dynamicTest("a limit", this::limit));
    }

    private Visitor desktop() {
        return visitor(DESKTOP_WIDTH, DESKTOP_HEIGHT);
    }

    private Visitor withSlowResponses() {
        Visitor visitor = desktop();
        visitor.page().addInitScript(SLOW_RESPONSES);
        visitor.open("/");
        return visitor;
    }

    private static void finish(Visitor visitor, String text) {
        visitor.page().locator(".reply[aria-busy=true]").getByText("It begins").waitFor();
        visitor.page().evaluate("text => finish(text)", text);
        visitor.awaitReply().getByText("It begins" + text).waitFor();
    }

    private static void chat(Visitor visitor, String question, String answer) {
        visitor.ask(question);
        finish(visitor, answer);
    }

    private static List<String> conversation(Page page) {
        return page.locator(".messages :is(.message-text, .markdown)").allTextContents().stream()
                .map(String::strip)
                .toList();
    }

    private static void edit(Page page, String text) {
        click(page.locator("li.user").first(), "Edit");
        page.locator(".editor textarea").fill(text);
        page.locator(".editor textarea").press("Enter");
    }

    /** Checks and saves the page on a desktop and a phone, light and dark. */
    private static void reviewInAllLooks(Visitor visitor, String name) throws IOException {
        Page page = visitor.page();
        for (ColorScheme colours : List.of(ColorScheme.DARK, ColorScheme.LIGHT)) {
            page.emulateMedia(new Page.EmulateMediaOptions().setColorScheme(colours));
            for (int width : List.of(DESKTOP_WIDTH, PHONE_WIDTH)) {
                page.setViewportSize(width, width == PHONE_WIDTH ? PHONE_HEIGHT : DESKTOP_HEIGHT);
                page.evaluate(
                        "async () => { await new Promise(requestAnimationFrame); await new Promise(requestAnimationFrame); scrollTo(0, document.querySelector('.messages li') ? 1e6 : 0); }");
                visitor.assertNoProblems();
                visitor.screenshot(
                        "chat/%s-%d-%s"
                                .formatted(name, width, colours.name().toLowerCase(Locale.ROOT)));
            }
        }
    }

    private void longChat() throws Exception {
        Visitor visitor = visitor(PHONE_WIDTH, PHONE_HEIGHT);
        Page page = visitor.page();
        visitor.open("/");
        page.getByText("Machines online").waitFor();
        reviewInAllLooks(visitor, "first-visit");
        Locator warning = page.locator(".public-warning");
        double fullWarning = warning.boundingBox().height;

        for (String question :
                List.of("What is a worker?", "What is a pool?", "Tell me a story.", "Who votes?")) {
            visitor.ask(question);
            visitor.awaitReply();
        }
        click(visitor.awaitReply(), "Answer again");
        visitor.awaitReply().getByText("2 / 2").waitFor();
        reviewInAllLooks(visitor, "long-chat");

        assertThat(warning.boundingBox().height).isLessThan(fullWarning / 2);
        assertThat(warning.innerText()).contains("Strangers may read");
        BoundingBox bar = page.locator(".chat-bar").boundingBox();
        assertThat(bar.y).as("the top of the model and the settings").isZero();
        assertThat(page.locator(".chat-footer").boundingBox().y - bar.height)
                .isGreaterThan(0.75 * PHONE_HEIGHT);
        Locator route = visitor.awaitReply().locator(".route");
        assertThat(route.boundingBox().height).isLessThan(32);
        route.getByText("a guest took part").click();
        route.getByText("A guest’s machine took part").waitFor();
        visitor.screenshot("chat/route");
        visitor.openSettings();
        page.getByLabel("Instructions to the model").fill("Be brief.");
        visitor.assertNoProblems();
        visitor.screenshot("chat/settings");
        page.keyboard().press("Escape");
        page.getByLabel("Menu and chats").click();
        page.locator("header").getByText("Help").waitFor();
        visitor.screenshot("chat/menu");
        leave(visitor);
    }

    private Visitor offlineAfterAnAnswer() {
        Visitor visitor = desktop();
        visitor.open("/");
        visitor.ask("What is a worker?");
        visitor.awaitReply();
        visitor.page().route(COMPLETIONS, Route::abort);
        return visitor;
    }

    private void regenerateOffline() {
        Visitor visitor = offlineAfterAnAnswer();
        Page page = visitor.page();
        List<String> before = conversation(page);

        click(visitor.awaitReply(), "Answer again");
        visitor.awaitReply().getByText("could not be reached").waitFor();

        assertThat(conversation(page)).isEqualTo(before);
        page.unroute(COMPLETIONS);
        visitor.ask("And a pool?");
        visitor.awaitReply();
        assertThat(page.locator(".error, .versions").count()).isZero();
        leave(visitor);
    }

    private void editOffline() {
        Visitor visitor = offlineAfterAnAnswer();
        Page page = visitor.page();
        List<String> before = conversation(page);

        edit(page, "What is a pool?");
        visitor.awaitReply().getByText("could not be reached").waitFor();
        page.reload();
        page.getByLabel("Previous version").click();

        assertThat(conversation(page)).isEqualTo(before);
        leave(visitor);
    }

    private void editDuringAnAnswer() {
        Visitor visitor = withSlowResponses();
        Page page = visitor.page();
        chat(visitor, "one", " A");
        click(page.locator("li.user"), "Edit");
        page.locator(".composer textarea").fill("two");
        page.locator(".composer textarea").press("Enter");
        page.locator(".reply[aria-busy=true]").waitFor();

        page.locator(".editor textarea").fill("three");
        page.locator(".editor textarea").press("Enter");
        finish(visitor, " B");

        assertThat(page.locator(".editor textarea").inputValue()).isEqualTo("three");
        assertThat(conversation(page)).containsExactly("It begins A", "two", "It begins B");
        leave(visitor);
    }

    private void versions() throws Exception {
        Visitor visitor = withSlowResponses();
        Page page = visitor.page();
        chat(visitor, "one", " A");
        chat(visitor, "two", " B");
        click(page.locator("li.assistant").first(), "Answer again");
        finish(visitor, " C");
        edit(page, "three");
        finish(visitor, " D");
        assertThat((String) page.evaluate("sent"))
                .contains("three")
                .doesNotContain("\"one\"", "It begins");
        Path file = page.waitForDownload(() -> page.getByText("Export").click()).path();

        Visitor other = withSlowResponses();
        Page there = other.page();
        there.locator("input[type=file]").setInputFiles(file);
        there.locator(".sidebar .title").click();
        assertThat(conversation(there)).containsExactly("three", "It begins D");
        there.locator("li.user").getByLabel("Previous version").click();
        assertThat(conversation(there)).containsExactly("one", "It begins C");
        there.locator("li.assistant").getByLabel("Previous version").click();
        assertThat(conversation(there)).containsExactly("one", "It begins A", "two", "It begins B");
        chat(other, "four", " E");
        assertThat((String) there.evaluate("sent"))
                .contains("It begins B")
                .doesNotContain("It begins C", "three");
        there.locator("li.user").getByLabel("Next version").click();
        assertThat(conversation(there)).containsExactly("three", "It begins D");
        other.assertNoProblems();
        leave(visitor);
        leave(other);
    }

    private void linksDuringAnAnswer() {
        Visitor visitor = withSlowResponses();
        Page page = visitor.page();
        visitor.ask("one");

        page.locator("header").getByText("Help").click();
        page.locator("article a[href$='page=clients#timeouts']").click();
        page.waitForCondition(() ->
                page.locator("h2#timeouts").count() > 0
                        && page.locator("h2#timeouts").boundingBox().y < DESKTOP_HEIGHT);
        page.locator(".manual nav").getByText("Troubleshooting").click();
        page.locator("article h1").getByText("Troubleshooting").waitFor();
        page.locator("header").getByText("Lend").click();
        page.getByText("Read the guide").click();
        page.locator("article h1").getByText("Lend a computer").waitFor();
        page.locator("header").getByText("Chat").click();

        finish(visitor, " and ends.");
        leave(visitor);
    }

    private void doubleClick() {
        Visitor visitor = withSlowResponses();
        Page page = visitor.page();
        page.locator(".composer textarea").fill("one");

        page.locator(".composer button.primary:enabled")
                .dblclick(new Locator.DblclickOptions().setDelay(50));

        finish(visitor, " and ends.");
        assertThat(conversation(page)).containsExactly("one", "It begins and ends.");
        leave(visitor);
    }

    private void messageBoxAfterHelp() {
        Visitor visitor = desktop();
        Locator box = visitor.page().locator(".composer textarea");
        visitor.open("/");
        double height = box.boundingBox().height;

        visitor.open("/help");
        visitor.page().locator("header").getByText("Chat").click();
        box.waitFor();

        assertThat(box.boundingBox().height).isEqualTo(height);
        leave(visitor);
    }

    private void helpSearch() throws Exception {
        Visitor visitor = desktop();
        Page page = visitor.page();
        visitor.open("/help");
        page.locator(".contents").getByText("Keep your account").click();
        page.waitForCondition(
                () -> page.locator("h2#keep-your-account").boundingBox().y < DESKTOP_HEIGHT);
        review(visitor, "help");

        page.getByLabel("Search the help").fill("<b>zzzz");
        page.getByText("Nothing found.").waitFor();
        page.getByLabel("Search the help").fill("  SillyTavern? ");
        Locator first = page.locator(".results a").first();
        assertThat(first.textContent()).isEqualTo("Client settings: SillyTavern");
        review(visitor, "help-search");
        first.click();
        page.locator("article h3#sillytavern").waitFor();
        leave(visitor);
    }

    private void signUpOnAPhone() throws Exception {
        Visitor visitor = visitor(PHONE_WIDTH, PHONE_HEIGHT);
        Page page = visitor.page();
        signUp(visitor, "/invite", "uma");

        assertThat(page.getByText("Start chatting").boundingBox().y)
                .isGreaterThan(page.locator("#api-key").boundingBox().y)
                .isGreaterThan(page.locator("#recovery-code").boundingBox().y);
        leave(visitor);
    }

    /** Returns the key. Like a user, it never reloads the page. */
    private static String signUpFromTheChat(Page page, String name) {
        page.locator("header").getByText("Chat").click();
        click(page.locator(".sidebar"), "New chat");
        page.getByText("Get a free key").click();
        InBrowser.signUp(page, name);
        String key = page.locator("#api-key").textContent();
        page.getByText("Start chatting").click();
        return key;
    }

    private static void onTheAccountPage(Page page, String button) {
        page.locator("header").getByText("Account").click();
        click(page.locator("#content"), button);
        confirm(page);
        page.getByText("You are not signed in.").waitFor();
        page.locator("header").getByText("Chat").click();
    }

    private void signOut() {
        Visitor visitor = withSlowResponses();
        Page page = visitor.page();
        chat(visitor, "before sign-up", " A");
        String key = signUpFromTheChat(page, "ravi");
        visitor.ask("still running");
        page.locator(".composer textarea").fill("unsent");
        Page otherTab = page.context().newPage();
        otherTab.navigate(page.url());
        otherTab.locator(".sidebar").getByText("before sign-up").waitFor();

        onTheAccountPage(page, "Sign out");

        assertThat(page.locator("#app").textContent())
                .doesNotContain("before sign-up", "still running");
        assertThat(page.locator(".composer textarea").inputValue()).isEmpty();
        otherTab.waitForCondition(() -> otherTab.locator(".sidebar .title").count() == 0);
        otherTab.close();
        signUpFromTheChat(page, "next");
        chat(visitor, "the next person's", " B");
        page.reload();
        page.locator(".sidebar .title").first().waitFor();
        assertThat(page.locator(".sidebar .title bdi").allTextContents())
                .containsExactly("the next person's");

        onTheAccountPage(page, "Sign out");
        click(page.locator(".welcome").or(page.locator(".key-prompt")).first(), "Sign in");
        page.locator(".key-prompt input").fill(key);
        page.locator(".key-prompt input").press("Enter");
        page.locator(".sidebar").getByText("before sign-up").waitFor();
        assertThat(page.locator(".sidebar .title bdi").allTextContents())
                .containsExactly("still running", "before sign-up");
        leave(visitor);
    }

    private void deleteAccount() {
        Visitor visitor = withSlowResponses();
        Page page = visitor.page();
        signUpFromTheChat(page, "dev");
        chat(visitor, "a secret", " A");
        page.waitForCondition(() -> page.evaluate(STORED_CHATS).toString().contains("a secret"));

        onTheAccountPage(page, "Delete my account");

        assertThat(page.locator("#app").textContent()).doesNotContain("a secret");
        assertThat(page.evaluate(STORED_CHATS)).isEqualTo("[]");
        leave(visitor);
    }

    private void words() {
        Visitor visitor = desktop();
        for (String path : List.of("/", "/pool", "/join", "/together", "/account", "/invite")) {
            visitor.open(path);
            visitor.page().locator("h1:visible").waitFor();
            if (path.equals("/pool")) {
                visitor.page().getByText("keep the records").waitFor();
            }
            assertThat(visitor.page().locator("#app").innerText())
                    .as(path)
                    .doesNotContainPattern("Together|[cC]oordinator|\\b[tT]ier");
        }
        leave(visitor);
    }

    private void limit() throws Exception {
        Visitor visitor = desktop();
        Page page = visitor.page();
        visitor.open("/");
        visitor.ask("What is a worker?");
        visitor.awaitReply();
        List<String> before = conversation(page);
        run("policy", "set", "tiers.anonymous.tokens_per_day=1");
        await().until(() ->
                coordinators
                                .getLast()
                                .coordinator()
                                .pool()
                                .state()
                                .accounts()
                                .access()
                                .tier("anonymous")
                                .tokensPerDay()
                        == 1);

        click(visitor.awaitReply(), "Answer again");
        visitor.expectStatus(429);

        assertThat(visitor.awaitReply().locator(".error a[href=invite]").count()).isEqualTo(1);
        assertThat(conversation(page)).isEqualTo(before);
        assertThat(visitor.awaitReply().innerText())
                .contains("Try again at")
                .doesNotContain("tier");
        reviewInAllLooks(visitor, "error");
    }
}
