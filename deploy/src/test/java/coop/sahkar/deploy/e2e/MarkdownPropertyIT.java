package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.SoftAssertions.assertSoftly;

import com.microsoft.playwright.options.ColorScheme;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.databind.json.JsonMapper;

/**
 * However a response is streamed, the page shows all that the model wrote, and none of it as HTML.
 */
class MarkdownPropertyIT extends InBrowser {
    private static final int TEXTS_PER_SEED = 150;
    private static final int MAX_FRAGMENTS = 40;
    private static final int MAX_BLOCKS = 6;
    private static final int MAX_PIECE_CHARS = 12;

    /** Returns each response's text, with the numbers of its items and the targets of its links. */
    private static final String RENDER =
            """
            async (responses) => {
              const load = (name) => import(new URL(name, document.querySelector("script[type=module]").src).href);
              const [{ ResponseBody }, { h, render }] = await Promise.all([load("response.js"), load("lib.js")]);
              const target = (node) => node.getAttribute("href") ?? "";
              const visible = (node) => node.nodeType === Node.TEXT_NODE ? node.data
                : node.matches("button") ? "" : node.matches("br") ? "\\n"
                : (node.getAttribute("value") ?? "") + [...node.childNodes].map(visible).join("")
                  + (target(node).endsWith(node.textContent) ? "" : target(node));
              return JSON.stringify(responses.map((pieces) => {
                const root = document.createElement("div");
                let text = "";
                for (const piece of pieces) {
                  text += piece;
                  render(h(ResponseBody, { text, streaming: true }), root);
                }
                render(h(ResponseBody, { text, streaming: false }), root);
                const elements = [...root.firstChild.querySelectorAll("*")].map((one) => one.localName);
                return { text: visible(root), elements };
              }));
            }
            """;

    /** Text that Markdown would change, and that must be shown exactly. */
    private static final List<String> LITERALS =
            List.of(
                    "The <code> tag shows for(i=0;i<n;i++) in a fixed font.",
                    "After <pre>, Map<K, V> stays.",
                    "a <sub> or <kbd> or <br> tag",
                    "an <img src=x onerror=alert(1)> and <script>alert(2)</script>",
                    "a <!-- comment --> and <?php echo 1 ?>",
                    "a <textarea> with <b>bold</b> and <a href=\"/x\">this</a>",
                    "write &lt; or &amp; or &#65; for them",
                    "so 2*x*y and x**2 + y**2",
                    "call __init__ or snake_case_name",
                    "from ~5 to ~10 minutes",
                    "see C:\\logs\\*.txt and \\\\server\\share",
                    "match \\d+\\.\\d+ or \\\"quotes\\\"",
                    "run handlers[0](event) on <std::string>",
                    "a [relative](../link.md) one",
                    "नमस्ते 世界 😀");

    private static final List<String> FRAGMENTS =
            List.of(
                    ("\n¦\n¦\n¦\n\n¦\n\n¦ ¦ ¦ ¦    ¦\t¦*¦**¦_¦__¦`¦``¦```¦~~~¦~~¦~¦#¦# ¦- ¦* ¦1. ¦2) ¦> ¦>¦|¦| ¦|-|-|\n¦---¦===¦[¦]¦](¦(¦)¦![¦]: ¦[ ] ¦\\¦"
                                    + "<¦<code>¦</code>¦<pre>¦<sub>¦<br>¦<em>¦<div>¦</div>¦<table>¦<!--¦-->¦<script>¦<?¦&amp;¦&#65;¦&¦;¦\"¦:¦x¦y¦z¦for¦K, V¦7")
                            .split("¦", -1));

    /** Whitespace, and the characters that can be Markdown's own. */
    private static final String SYNTAX = "[\\s*_`~#\\[\\]()|\\\\=>!:.-]";

    private static final List<String> MARKDOWN_ELEMENTS =
            List.of(
                    "a blockquote br button code del div em h1 h2 h3 h4 h5 h6 hr li ol p pre span strong table tbody td th thead tr ul"
                            .split(" ", -1));

    private record Sample(String source, String shown) {}

    private record Rendered(String text, List<String> elements) {}

    @ParameterizedTest
    @ValueSource(longs = {1, 2})
    void wellFormedMarkdownShowsExactlyItsText(long seed) {
        Random random = new Random(seed);
        List<Sample> samples =
                IntStream.range(0, TEXTS_PER_SEED).mapToObj(_ -> document(random)).toList();

        List<Rendered> rendered = render(samples.stream().map(Sample::source).toList(), random);

        for (int i = 0; i < samples.size(); i++) {
            assertThat(rendered.get(i).text())
                    .as(samples.get(i).source())
                    .isEqualToIgnoringWhitespace(samples.get(i).shown());
            assertThat(rendered.get(i).elements()).isSubsetOf(MARKDOWN_ELEMENTS);
        }
    }

    @ParameterizedTest
    @ValueSource(longs = {1, 2, 3})
    void anyMixtureLosesNothingButSyntax(long seed) {
        Random random = new Random(seed);
        List<String> texts =
                IntStream.range(0, TEXTS_PER_SEED)
                        .mapToObj(_ ->
                                IntStream.rangeClosed(0, random.nextInt(MAX_FRAGMENTS))
                                        .mapToObj(_ -> pick(FRAGMENTS, random))
                                        .collect(Collectors.joining()))
                        .toList();

        List<Rendered> rendered = render(texts, random);

        for (int i = 0; i < texts.size(); i++) {
            assertThat(rendered.get(i).text().replaceAll(SYNTAX + "|☐", ""))
                    .as(texts.get(i))
                    .isEqualTo(texts.get(i).replaceAll(SYNTAX, ""));
            assertThat(rendered.get(i).elements()).isSubsetOf(MARKDOWN_ELEMENTS);
        }
    }

    @Test
    void tagsAndLookalikesAreShownAsWritten() {
        List<String> texts = new ArrayList<>(LITERALS);
        texts.addAll(
                List.of(
                        "<ul>\n  <li>one</li>\n  <li>*two*</li>\n</ul>",
                        "[1]: https://example.org/source",
                        "2024. What a year",
                        "> ".repeat(5000) + "deep"));

        List<Rendered> rendered = render(texts, new Random(1));

        assertSoftly(softly ->
                IntStream.range(0, texts.size())
                        .forEach(i ->
                                softly.assertThat(rendered.get(i).text().strip())
                                        .isEqualTo(texts.get(i))));
    }

    private static Sample document(Random random) {
        List<Sample> blocks =
                IntStream.rangeClosed(0, random.nextInt(MAX_BLOCKS))
                        .mapToObj(_ -> block(random))
                        .toList();
        return new Sample(
                blocks.stream().map(Sample::source).collect(Collectors.joining("\n\n")),
                blocks.stream().map(Sample::shown).collect(Collectors.joining()));
    }

    private static Sample block(Random random) {
        Sample one = inline(random);
        Sample two = inline(random);
        Map.Entry<String, String> format =
                pick(
                        List.of(
                                Map.entry("%s\n%s", "%s%s"),
                                Map.entry("## %s\n%s", "%s%s"),
                                Map.entry("> %s\n> %s", "%s%s"),
                                Map.entry("- %s\n  - %s", "%s%s"),
                                Map.entry("3. %s\n\n2. %s", "3%s2%s"),
                                Map.entry(
                                        "| a | b |\n|---|---|\n| %s | `x || y` |\n| c | d | %s |",
                                        "ab%sx||ycd|%s")),
                        random);
        String code = pick(LITERALS, random);
        return switch (random.nextInt(6)) {
            case 0 ->
                    new Sample(
                            "```js title=\"a.js\"\n%s\n\n%s\n```".formatted(code, code),
                            "js title=\"a.js\"" + code + code);
            case 1 -> same("<div>\n  %s\n</div>".formatted(code));
            default ->
                    new Sample(
                            format.getKey().formatted(one.source(), two.source()),
                            format.getValue().formatted(one.shown(), two.shown()));
        };
    }

    private static Sample inline(Random random) {
        String text = pick(LITERALS, random);
        return switch (random.nextInt(5)) {
            case 0 -> new Sample("**bold** " + text, "bold" + text);
            case 1 -> new Sample("`%s`".formatted(text), text);
            case 2 ->
                    new Sample(
                            "[here](https://example.org/) " + text,
                            "herehttps://example.org/" + text);
            default -> same(text);
        };
    }

    private static Sample same(String text) {
        return new Sample(text, text);
    }

    private static <T> T pick(List<T> choices, Random random) {
        return choices.get(random.nextInt(choices.size()));
    }

    private static List<String> pieces(String text, Random random) {
        List<String> pieces = new ArrayList<>();
        int[] points = text.codePoints().toArray();
        int maxChars = Math.max(MAX_PIECE_CHARS, points.length / MAX_FRAGMENTS * 2);
        for (int at = 0; at < points.length; ) {
            int count = Math.min(1 + random.nextInt(maxChars), points.length - at);
            pieces.add(new String(points, at, count));
            at += count;
        }
        return pieces;
    }

    private List<Rendered> render(List<String> texts, Random random) {
        try (Visitor visitor = visitor(1000, 640, ColorScheme.LIGHT)) {
            visitor.open("/");
            Object json =
                    visitor.page()
                            .evaluate(
                                    RENDER,
                                    texts.stream().map(text -> pieces(text, random)).toList());
            return List.of(JsonMapper.shared().readValue((String) json, Rendered[].class));
        }
    }
}
