package coop.sahkar.worker.chattemplate;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.testing.LlamaSources;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.io.InputStream;
import java.net.URL;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalDateTime;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.core.type.TypeReference;
import tools.jackson.databind.json.JsonMapper;

/** Checks that templates render exactly as in Jinja2. */
final class TemplateTest {
    private static final JsonMapper JSON = JsonMapper.builder().build();
    private static final int MAX_OUTPUT_LENGTH = 1 << 20;
    private static final String CASE_SEPARATOR = "\n----\n";

    /** As in render.py. */
    private static final LocalDateTime NOW = LocalDateTime.of(2026, 7, 4, 9, 5, 7);

    private static final Map<String, Object> VARIABLES =
            Map.of(
                    "m",
                    ordered("a", 1, "b", "it's", "items_", List.of()),
                    "ms",
                    List.of(
                            ordered("role", "user", "content", " Hi "),
                            ordered("role", "assistant", "content", "Yo"),
                            ordered("role", "user", "content", "More")));

    private static Map<String, Object> ordered(Object... pairs) {
        Map<String, Object> map = new LinkedHashMap<>();
        for (int i = 0; i < pairs.length; i += 2) {
            map.put((String) pairs[i], pairs[i + 1]);
        }
        return map;
    }

    /** Returns the rendered text, or null if the template fails. */
    private static @Nullable String render(
            String template, Map<String, ?> variables, LocalDateTime now) {
        try {
            return Template.parse(template).render(variables, now, MAX_OUTPUT_LENGTH);
        } catch (TemplateException e) {
            assertThat(e.getMessage()).isNotBlank();
            return null;
        }
    }

    private static String resource(String name) throws IOException {
        try (InputStream file =
                Objects.requireNonNull(TemplateTest.class.getResourceAsStream(name))) {
            return new String(file.readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    /** The project's own test cases, compared with recorded Jinja2 output. */
    @TestFactory
    Stream<DynamicTest> likeJinja2() throws IOException {
        String all = resource("cases.txt");
        String[] cases = all.substring(0, all.length() - 1).split(CASE_SEPARATOR, -1);
        List<@Nullable String> expected =
                JSON.readValue(resource("expected.json"), new TypeReference<>() {});
        assertThat(cases).hasSameSizeAs(expected).hasSizeGreaterThan(100);
        return Stream.iterate(0, i -> i + 1)
                .limit(cases.length)
                .map(i ->
                        DynamicTest.dynamicTest(
                                "%d: %s".formatted(i, cases[i]),
                                () ->
                                        assertThat(render(cases[i], VARIABLES, NOW))
                                                .isEqualTo(expected.get(i))));
    }

    /** What {@code render_chats.py} prints; the renderings are by template and chat. */
    record Reference(
            Map<String, Map<String, @Nullable Object>> chats,
            Map<String, Map<String, Rendering>> renderings) {}

    /** Both are null if Jinja2 fails for another reason than {@code raise_exception}. */
    record Rendering(@Nullable String text, @Nullable String refusal) {}

    /** Templates of real models, which cannot be redistributed, compared with Jinja2's output. */
    @TestFactory
    @SystemStage
    Stream<DynamicTest> realTemplates() throws Exception {
        Map<String, Path> templates = LlamaSources.chatTemplates();
        Reference reference = renderWithJinja2(templates.values());
        List<DynamicTest> tests = new ArrayList<>();
        for (String name : templates.keySet()) {
            String source = Files.readString(templates.get(name));
            Map<String, Rendering> renderings =
                    Objects.requireNonNull(reference.renderings().get(name));
            reference
                    .chats()
                    .forEach((chat, variables) ->
                            tests.add(
                                    DynamicTest.dynamicTest(
                                            name + ", " + chat,
                                            () ->
                                                    compare(
                                                            source,
                                                            variables,
                                                            Objects.requireNonNull(
                                                                    renderings.get(chat))))));
        }
        assertThat(
                        reference.renderings().values().stream()
                                .flatMap(chats -> chats.values().stream()))
                .filteredOn(rendering -> rendering.text() != null)
                .hasSizeGreaterThan(tests.size() / 2);
        return tests.stream();
    }

    private static Reference renderWithJinja2(Collection<Path> templates) throws Exception {
        URL script = Objects.requireNonNull(TemplateTest.class.getResource("render_chats.py"));
        ProcessBuilder command =
                new ProcessBuilder("python3", "-B", Path.of(script.toURI()).toString());
        templates.forEach(template -> command.command().add(template.toString()));
        command.environment().put("PYTHONPATH", LlamaSources.orSkip().resolve("python").toString());
        Process python = command.redirectErrorStream(true).start();
        String output = new String(python.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertThat(python.waitFor()).as(output).isZero();
        return JSON.readValue(output, Reference.class);
    }

    private static void compare(String source, Map<String, ?> variables, Rendering wanted) {
        if (wanted.text() != null) {
            assertThat(Template.parse(source).render(variables, NOW, MAX_OUTPUT_LENGTH))
                    .isEqualTo(wanted.text());
        } else if (wanted.refusal() != null) {
            assertThatThrownBy(
                            () -> Template.parse(source).render(variables, NOW, MAX_OUTPUT_LENGTH))
                    .isInstanceOf(TemplateException.class)
                    .hasMessage(wanted.refusal());
        } else {
            render(source, variables, NOW); // Python fails here; not crashing is enough
        }
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "{% for a in range(99999) %}{% for b in range(99999) %}{% endfor %}{% endfor %}",
                "{% for a in range(99999) %}{% set x = range(99999) %}{% endfor %}",
                "{% for a in range(999) %}{% for b in range(9999) %}xxxxxxxxxx{% endfor %}{% endfor"
                        + " %}",
                "{% set n = namespace(x='a') %}{% for a in range(99) %}{% set n.x = n.x ~ n.x %}{%"
                        + " endfor %}",
                "{% set n = namespace(x=[1]) %}{% for a in range(99) %}{% set n.x = n.x + n.x %}{%"
                        + " endfor %}",
                "{% set n = namespace(x=[1]) %}{% for a in range(99) %}{% set n.x = [n.x, n.x] %}{%"
                        + " endfor %}{{ n.x }}",
                "{% set n = namespace(x=[1], y=[1]) %}{% for a in range(99) %}{% set n.x = [n.x,"
                        + " n.x] %}{% set n.y = [n.y, n.y] %}{% endfor %}{{ n.x == n.y }}",
                "{% macro f(n) %}{{ f(n + 1) }}{% endmacro %}{{ f(0) }}",
                "{{ 'a' * 99999999999 }}",
                "{{ 'a'.ljust(999999999) }}",
                "{{ [1] * 999999999 }}",
            })
    @SystemStage
    void runawayTemplatesAreAborted(String template) {
        assertThatThrownBy(() -> Template.parse(template).render(Map.of(), NOW, MAX_OUTPUT_LENGTH))
                .isInstanceOfSatisfying(
                        TemplateException.class,
                        e -> assertThat(e.kind()).isEqualTo(TemplateException.Kind.ENDLESS));
    }

    @Test
    void deepNestingIsRejectedButLongChainsAreNot() {
        for (String deep :
                List.of(
                        "{{ " + "(".repeat(9_999) + "1" + ")".repeat(9_999) + " }}",
                        "{{ " + "-".repeat(9_999) + "1 }}",
                        "{% if 1 %}".repeat(9_999),
                        "{{ a" + ".b".repeat(9_999) + " }}")) {
            assertThat(render(deep, Map.of(), NOW)).isNull();
        }
        String chain = "{{ 'a'" + " + 'a'".repeat(9_999) + " }}";
        assertThat(render(chain, Map.of(), NOW)).hasSize(10_000);
        String longText = "{{ '" + "x\\n".repeat(99_999) + "' }}";
        assertThat(render(longText, Map.of(), NOW)).hasSize(199_998);
    }

    @Test
    void syntaxErrorsIncludeTheLineNumber() {
        assertThatThrownBy(() -> Template.parse("a\nb\n{% iff x %}"))
                .hasMessage("line 3: the tag 'iff' is unknown");
        assertThatThrownBy(() -> Template.parse("{{ 'x' }\n")).hasMessageStartingWith("line 1: ");
        assertThatThrownBy(() -> Template.parse("{% include '/etc/passwd' %}"))
                .hasMessageContaining("templates cannot read files");
    }
}
