package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import com.microsoft.playwright.Locator;
import com.microsoft.playwright.Page;
import com.microsoft.playwright.Route;
import com.microsoft.playwright.options.ColorScheme;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.ObjectMapper;

/** The web pages render arbitrary model output, names and chats safely. */
class PageContentIT extends InBrowser {
    @Test
    void promptsForAKeyWhenThePoolRequiresOne() {
        String key = pool().createKey("dara");
        try (Visitor dara = visitor(1200, 640, ColorScheme.LIGHT)) {
            Page page = dara.page();
            page.route(
                    "**/v1/models",
                    route -> {
                        String authorization =
                                route.request().headers().getOrDefault("authorization", "");
                        if (authorization.equals("Bearer " + key)) {
                            route.resume();
                        } else {
                            route.fulfill(new Route.FulfillOptions().setStatus(401).setBody("{}"));
                        }
                    });
            dara.open("/");
            assertThat(page.locator(".model-picker select").count()).as("models offered").isZero();
            for (String mistyped : List.of("none-of-hers", "चाबी")) {
                page.locator(".key-prompt input").fill(mistyped);
                page.locator(".key-prompt .primary").click();
                page.getByText("This key is not known here").waitFor();
                page.reload();
            }

            page.locator(".key-prompt input").fill(key);
            page.locator(".key-prompt .primary").click();
            page.locator(".model-picker select").waitFor();
            assertThat(page.locator(".key-prompt").count()).isZero();
        }
    }

    @Test
    void modelOutputIsEscaped() throws Exception {
        String modelOutput =
                """
                <script>alert(1)</script> <img src=x onerror=alert(2)> [here](javascript:alert(3))
                ![picture](https://elsewhere.example/?secret) \u202eeb ot
                [fine](https://example.org/) H<sub>2</sub>O<br> <sup onclick=alert(6)>

                ```js
                const \u202eone = "<b>1</b>";
                ```

                """
                        + "x<b>".repeat(250_000);
        try (Visitor bela = visitor(360, 740, ColorScheme.DARK)) {
            Page page = bela.page();
            page.route("**/v1/chat/completions", route -> fulfillCompletion(route, modelOutput));
            bela.open("/");
            bela.ask("<img src=x onerror=alert(4)>");
            var text = bela.awaitReply().locator(".markdown");
            assertThat(text.textContent())
                    .contains("<script>alert(1)</script>", "<img src=x onerror=alert(2)>", "here")
                    .contains("⟨U+202E⟩one")
                    .endsWith("x<b>".repeat(250_000));
            assertThat(text.locator("script, img, b, sub, sup").count()).isZero();
            assertThat(text.locator("a[href]").evaluateAll("links => links.map(a => a.href)"))
                    .isEqualTo(
                            List.of("https://elsewhere.example/?secret", "https://example.org/"));
            text.locator(".hljs-keyword").waitFor();
            assertThat(page.locator(".user-message .message-text").textContent())
                    .startsWith("<img");

            page.getByText("Copy").last().click();
            page.getByText("Copied").waitFor();

            // More text arrives in the same frame in which the user scrolls back to the top.
            page.evaluate(
                    """
                    async () => {
                      const { chats } = await import(
                        new URL("chats.js", document.querySelector("script[type=module]").src).href);
                      const chat = chats.all[0];
                      const last = chat.messages.at(-1);
                      const longer = { ...last, text: last.text + "\\n\\nand more" };
                      scrollTo(0, 100);
                      chats.put({ ...chat, messages: [...chat.messages.slice(0, -1), longer] });
                    }
                    """);
            bela.awaitReply().getByText("and more").waitFor();
            assertThat(page.evaluate("scrollY")).isEqualTo(100);
            bela.assertNoProblems();
        }
    }

    @Test
    void rightToLeftListsAndTablesAreLaidOutRightToLeft() throws Exception {
        String modelOutput =
                """
                - عنصر أول
                - عنصر ثان

                | أ | ب |
                |---|--:|
                | ج | د |

                - one

                3. three
                """;
        try (Visitor amal = visitor(320, 740, ColorScheme.LIGHT)) {
            Page page = amal.page();
            page.route("**/v1/chat/completions", route -> fulfillCompletion(route, modelOutput));
            amal.open("/");
            amal.ask("؟");
            assertThat(
                            amal.awaitReply()
                                    .locator("ul, table")
                                    .evaluateAll(
                                            "all => all.map(e => getComputedStyle(e).direction)"))
                    .isEqualTo(List.of("rtl", "rtl", "ltr"));
            assertThat(amal.awaitReply().locator("td[align=right]").textContent()).isEqualTo("د");
            assertThat(amal.awaitReply().locator("ol[start='3']").count())
                    .as("lists that resume their numbering")
                    .isEqualTo(1);
            amal.assertNoProblems();
        }
    }

    @Test
    void formulasAreRenderedAndLookalikesStayText() throws Exception {
        String modelOutput =
                """
                The roots \\(x_{1,2}\\) of $a*x^2 * b$ cost $5 or $6; see $HOME and `$x$`.

                \\[
                - \\frac{<b>}{2}
                = \\href{javascript:alert(1)}{x}
                \\]

                Too wide: $a + b + c + d + e + f + g + h + i + j + k + l + m + n + o + p + q + r$.

                Broken: $\\frac{1$.
                """;
        try (Visitor gita = visitor(320, 740, ColorScheme.LIGHT)) {
            Page page = gita.page();
            page.route("**/v1/chat/completions", route -> fulfillCompletion(route, modelOutput));
            gita.open("/");
            gita.ask("?");
            Locator text = gita.awaitReply().locator(".markdown");
            text.locator("math").nth(3).waitFor();
            assertThat(text.locator("math").count()).isEqualTo(4);
            assertThat(text.locator("mfrac").count()).isEqualTo(1);
            assertThat(text.locator("a, b, em, li").count()).isZero();
            assertThat(text.textContent())
                    .contains("cost $5 or $6; see $HOME and $x$.", "Broken: $\\frac{1$.");
            gita.assertNoProblems();
        }
    }

    /** Model and machine names are untrusted input that appears on every user's pool page. */
    @Test
    void namesAreEscapedAndDoNotOverflow() throws Exception {
        String name = "<img src=x onerror=alert(5)>\u202e" + "very-long-name-".repeat(20);
        Map<String, Object> machines =
                Map.of("total", 1, "first", 0, "data", List.of(machine(name)));
        try (Visitor hari = visitor(320, 740, ColorScheme.LIGHT)) {
            Page page = hari.page();
            page.route("**/v1/pool/machines*", route -> fulfillJson(route, "", machines, ""));
            page.route(
                    "**/v1/pool/events",
                    route -> fulfillJson(route, "data: ", poolWith(name), "\n\n"));
            hari.open("/pool");
            page.locator(".machines tbody tr").waitFor();
            assertThat(page.locator(".card h3").textContent()).startsWith(name);
            assertThat(page.locator(".machines tbody").textContent()).contains(name);
            assertThat(page.locator("#content img").count()).isZero();
            assertThat(page.locator(".card .replication-bar").textContent())
                    .as("layers are numbered as in the coordinator's messages")
                    .contains("layers 0 to 3");
            assertThat(page.locator(".card p").allTextContents())
                    .contains(
                            "Checked by another machine: layers 4 to 5.",
                            "Never checked: layers 6 to 239.");
            assertThat(page.locator(".machines .relayed").textContent()).isEqualTo("relayed");
            assertThat(page.locator(".y-axis span").allTextContents())
                    .containsExactly("800", "400", "0");
            assertThat(page.locator(".chart .x-axis span").allTextContents())
                    .containsExactly("60 min ago", "30 min ago", "now");
            hari.assertNoProblems();
            hari.screenshot("long-name");
        }
    }

    @Test
    void findingsAreTranslatedWithAnEnglishFallback() throws Exception {
        Map<String, Object> known =
                finding("disk_full", Map.of("folder", "/srv/models", "free_bytes", 12_000_000));
        Map<String, Object> findings =
                Map.of(
                        "now",
                        System.currentTimeMillis() / 1_000,
                        "data",
                        List.of(known, finding("of_a_later_version", Map.of())));
        try (Visitor dara = visitor(1000, 740, ColorScheme.LIGHT)) {
            Page page = dara.page();
            dara.setApiKey("dara");
            page.addInitScript("localStorage.setItem('sahkar.language', 'hi')");
            page.route(
                    "**/v1/account",
                    route ->
                            fulfillJson(
                                    route, "", Map.of("account", "dara", "role", "operator"), ""));
            page.route("**/v1/findings", route -> fulfillJson(route, "", findings, ""));
            page.route(
                    "**/v1/pool/events",
                    route -> fulfillJson(route, "data: ", poolWith("tiny"), "\n\n"));
            dara.open("/operate");
            Locator found = page.locator(".findings li");
            found.getByText("की डिस्क भर गई है").waitFor();
            assertThat(found.allTextContents())
                    .anyMatch(text -> text.contains("11.4 MiB"))
                    .anyMatch(text -> text.contains("/srv/models") && !text.contains("in English"))
                    .anyMatch(text -> text.contains("of_a_later_version, in English"));
        }
    }

    @Test
    void theJoinPageTellsPhoneUsersToUseAComputer() throws Exception {
        try (Visitor esha = visitor(360, 740, ColorScheme.LIGHT)) {
            Page page = esha.page();
            page.addInitScript(
                    "Object.defineProperty(Navigator.prototype, 'userAgent', { value: 'Android' })");
            esha.open("/join");
            page.getByText("On a computer, open " + pool().address() + "/join").waitFor();
            esha.assertNoProblems();
        }
    }

    private static Map<String, Object> finding(String code, Map<String, Object> values) {
        return Map.of(
                "urgency",
                "now",
                "where",
                "machine",
                "what",
                code + ", in English",
                "mend",
                "in English",
                "code",
                code,
                "values",
                values);
    }

    private static Map<String, Object> machine(String name) {
        Map<String, Object> part =
                Map.of(
                        "model",
                        name,
                        "blocks",
                        List.of(0, 4),
                        "state",
                        "serving",
                        "bytes_done",
                        1,
                        "bytes_total",
                        1);
        Map<String, Object> fields =
                new LinkedHashMap<>(
                        Map.of(
                                "machine",
                                name,
                                "doing",
                                "serving",
                                "since",
                                1,
                                "memory_bytes",
                                5_000_000_000L,
                                "card_bytes",
                                4_000_000_000L,
                                "threads",
                                1,
                                "library",
                                name,
                                "weight_bytes_per_second",
                                1,
                                "load_percent",
                                1,
                                "parts",
                                List.of(part)));
        fields.put("relayed", true);
        fields.put("links", List.of());
        fields.put("name", name);
        return fields;
    }

    private static Map<String, Object> poolWith(String name) {
        Map<String, Object> summary = new LinkedHashMap<>();
        summary.put("coordinators", 1);
        summary.put("led", true);
        summary.put("running", 0);
        summary.put("waiting", 0);
        summary.put("absent", List.of());
        summary.put("machines", Map.of("known", 1, "present", 1, "relayed", 1, "lent_bytes", 1));
        summary.put(
                "models",
                List.of(
                        Map.ofEntries(
                                Map.entry("id", name + "@1"),
                                Map.entry("name", name),
                                Map.entry("ready", true),
                                Map.entry("state", "ready"),
                                Map.entry("file_bytes", 1),
                                Map.entry("context_length", 1),
                                Map.entry("block_count", 240),
                                Map.entry("holders", manySpans()),
                                Map.entry("checked", List.of(List.of(4, 6))),
                                Map.entry("unchecked", List.of(List.of(6, 240))),
                                Map.entry("explanation", name),
                                Map.entry("withdrawn_at", 0))));
        summary.put(
                "events",
                List.of(Map.of("at", 1, "what", "joined", "names", List.of(name), "count", 1)));
        summary.put(
                "hour",
                IntStream.range(0, 60).mapToObj(at -> List.of(1, 12 * at, at / 50)).toList());
        summary.put("day", List.of(List.of(0, 0, 0)));
        return summary;
    }

    /** Mimics a large pool, where adjacent layers are on different machines. */
    private static List<List<Integer>> manySpans() {
        return IntStream.range(0, 60).mapToObj(at -> List.of(4 * at, 4 * at + 4, at % 13)).toList();
    }

    private static void fulfillJson(Route route, String before, Object value, String after) {
        String type = before.isEmpty() ? "application/json" : "text/event-stream";
        String body = before + new ObjectMapper().writeValueAsString(value) + after;
        route.fulfill(new Route.FulfillOptions().setContentType(type).setBody(body));
    }

    @Test
    void aLongChatRendersOlderMessagesOnDemandOrForPrinting() throws Exception {
        try (Visitor fumi = visitor(1200, 640, ColorScheme.LIGHT)) {
            Page page = fumi.page();
            fumi.open("/");
            page.evaluate(
                    """
                    async () => {
                      const { chats } = await import(
                        new URL("chats.js", document.querySelector("script[type=module]").src).href);
                      const messages = [...Array(200).keys()].map((at) => (
                        { role: at % 2 ? "assistant" : "user", text: `number ${at}` }));
                      chats.put({ id: "1", title: "long", model: "", system: "", changed: 1, messages });
                    }
                    """);
            page.locator(".sidebar .title").click();
            page.getByText("number 199").waitFor();
            Locator messages = page.locator(".messages > li");
            assertThat(messages.count()).isEqualTo(40);
            page.getByText("Earlier messages").click();
            page.getByText("number 120").waitFor();
            assertThat(messages.count()).isEqualTo(80);
            page.pdf();
            assertThat(messages.count()).as("when printed").isEqualTo(200);
            fumi.assertNoProblems();
        }
    }

    private static void fulfillCompletion(Route route, String text) {
        String delta =
                new ObjectMapper()
                        .writeValueAsString(
                                Map.of(
                                        "choices",
                                        List.of(Map.of("delta", Map.of("content", text)))));
        route.fulfill(
                new Route.FulfillOptions()
                        .setContentType("text/event-stream")
                        .setBody("data: " + delta + "\n\ndata: [DONE]\n\n"));
    }
}
