package coop.sahkar.worker.prompt;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Unusual histories. A history is written with one letter per message: system, user, assistant,
 * empty assistant, one call, parallel calls, tool result.
 */
final class HistoryRewriterTest {
    private static final List<Tool> TOOLS =
            List.of(
                    new Tool(
                            "find",
                            "Finds.",
                            "{\"type\":\"object\",\"properties\":{\"k\":{\"type\":\"string\"}}}"));

    private static final String MESSAGES =
            """
            {% if tools %}{{ tools | tojson }}|{% endif %}{% for m in messages %}\
            {% if m.tool_calls %}{% for c in m.tool_calls %}<tool_call>\
            {"name": "{{ c.function.name }}", "arguments": {{ c.function.arguments | tojson }}}\
            </tool_call>{% endfor %}{% else %}[{{ m.role }}:{{ m.content }}]{% endif %}{% endfor %}\
            """;

    /** Has the rules of Mistral's templates. */
    private static final String ALTERNATING =
            """
            {% for m in (messages[1:] if messages[0].role == 'system' else messages) \
            if m.role != 'tool' and not m.tool_calls %}\
            {% if m.role != ['user', 'assistant'][loop.index0 % 2] or not m.content %}\
            {{ raise_exception('roles must alternate') }}{% endif %}{% endfor %}\
            """
                    + MESSAGES;

    private static List<ChatTurn> history(String letters) {
        List<ChatTurn> turns = new ArrayList<>();
        List<String> open = new ArrayList<>();
        for (int letter : letters.chars().toArray()) {
            String text = "m%s_".formatted(turns.size());
            turns.add(
                    switch (letter) {
                        case 's' -> new ChatTurn("system", text);
                        case 'u' -> new ChatTurn("user", text);
                        case 'a' -> new ChatTurn("assistant", text);
                        case 'e' -> new ChatTurn("assistant", "");
                        case 'c' -> calling(open, text);
                        case 'p' -> calling(open, text, text + "2");
                        default ->
                                new ChatTurn(
                                        "tool",
                                        text,
                                        List.of(),
                                        open.isEmpty() ? "lost" : open.removeFirst());
                    });
        }
        return turns;
    }

    private static ChatTurn calling(List<String> open, String... ids) {
        open.addAll(List.of(ids));
        return new ChatTurn(
                "assistant",
                "",
                Stream.of(ids)
                        .map(id -> new ChatTurn.Call(id, "find", "{\"k\": \"%s\"}".formatted(id)))
                        .toList(),
                "");
    }

    private static ChatTemplate.Rendered render(
            ChatTemplate template, List<ChatTurn> turns, List<Tool> tools) {
        ChatTemplate.Rendering rendering =
                template.render(turns, tools, true, ChatTemplate.PROBE_TIME);
        assertThat(rendering).as("%s", turns).isInstanceOf(ChatTemplate.Rendered.class);
        return (ChatTemplate.Rendered) rendering;
    }

    private static ChatTemplate.Rendered render(String source, String letters) {
        return render(ChatTemplate.of(source, "", ""), history(letters), List.of());
    }

    @ParameterizedTest
    @CsvSource({
        "suct,  false, [system:m0_][user:m1_]CALL[tool:m3_]",
        "suctu, true,  [system:m0_][user:m1_]CALL[tool:m3_][assistant:Understood.][user:m4_]",
        "ucu,   true,  [user:m0_]CALL[assistant:Understood.][user:m2_]",
        "sau,   true,  [system:m0_][user:Continue.][assistant:m1_][user:m2_]",
        "ueu,   true,  [user:m0_ m2_]",
        "uactau, true, [user:m0_][assistant:m1_][user:Continue.]CALL[tool:m3_][assistant:m4_][user:m5_]",
        "uctsu, true,  [user:m0_]CALL[tool:m2_ SYSTEM(m3_)][assistant:Understood.][user:m4_]",
    })
    void rolesAreMadeToAlternate(String letters, boolean rewritten, String expected) {
        ChatTemplate.Rendered rendered = render(ALTERNATING, letters);
        assertThat(abbreviated(rendered)).isEqualTo(expected);
        assertThat(rendered.rewritten()).isEqualTo(rewritten);
    }

    private static String abbreviated(ChatTemplate.Rendered rendered) {
        return rendered.text()
                .replaceAll("<tool_call>.*?</tool_call>", "CALL")
                .replaceAll("<system-message>\n(.*?)\n</system-message>", "SYSTEM($1)")
                .replace("\n\n", " ");
    }

    @ParameterizedTest
    @CsvSource({
        "ssu,     [system:m0_ m1_][user:m2_]",
        "suasu,   [system:m0_][user:m1_][assistant:m2_][user:SYSTEM(m3_) m4_]",
        "uassus,  [user:m0_][assistant:m1_][user:SYSTEM(m2_) SYSTEM(m3_) m4_ SYSTEM(m5_)]",
        "uuasa,   [user:m0_][user:m1_][assistant:m2_][user:SYSTEM(m3_)][assistant:m4_]",
        "suctsct, [system:m0_][user:m1_]CALL[tool:m3_ SYSTEM(m4_)]CALL[tool:m6_]",
    })
    void aLateSystemMessageKeepsItsPlace(String letters, String expected) {
        String rejecting =
                "{% for m in messages[1:] if m.role == 'system' %}{{ raise_exception('late') }}"
                        + "{% endfor %}"
                        + MESSAGES;
        String skipping =
                MESSAGES.replace(
                        "in messages %}",
                        "in messages if m.role != 'system' or m == messages[0] %}");
        String moving =
                "{% for m in messages if m.role == 'system' %}[system:{{ m.content }}]{% endfor %}"
                        + MESSAGES.replace(
                                "in messages %}", "in messages if m.role != 'system' %}");
        for (String source : List.of(rejecting, skipping, moving)) {
            assertThat(abbreviated(render(source, letters))).isEqualTo(expected);
        }
    }

    @Test
    void aLateSystemMessageDoesNotRemoveTheDefaultOne() {
        String withDefault =
                "{% if 'system' not in messages | map(attribute='role') | list %}[default]{% endif %}"
                        + MESSAGES;
        assertThat(abbreviated(render(withDefault, "uasu")))
                .isEqualTo("[default][user:m0_][assistant:m1_][user:SYSTEM(m2_) m3_]");
    }

    @Test
    void aTemplateThatAcceptsTheHistoryGetsItUnchanged() {
        assertThat(render(MESSAGES, "auuseu"))
                .isEqualTo(
                        new ChatTemplate.Rendered(
                                "[assistant:m0_][user:m1_][user:m2_][system:m3_][assistant:][user:m5_]",
                                false,
                                false));
    }

    @Test
    void whatATemplateWouldSkipSilentlyIsKept() {
        String firstCallOnly = MESSAGES.replace("in m.tool_calls %}", "in m.tool_calls[:1] %}");
        ChatTemplate.Rendered rendered = render(firstCallOnly, "uptt");
        assertThat(rendered.text()).containsSubsequence("m1_", "m2_", "m1_2", "m3_");
        assertThat(rendered.rewritten()).isTrue();
    }

    @Test
    void callsThatCrashATemplateAreWrittenAsText() {
        String crashing =
                "{% for m in messages if m.role == 'tool' and m.content == 'm2_' %}{{ 1 + m.name }}"
                        + "{% endfor %}"
                        + MESSAGES;
        assertThat(render(crashing, "uctau").text())
                .containsSubsequence("m0_", "m1_", "<tool_response>\nm2_", "m3_", "m4_");
    }

    @Test
    void turnsAreDroppedOnlyUpToTheOneThatATemplateRejects() {
        String picky =
                "{% for m in messages if 'm4_' in m.content %}{{ raise_exception('bad text') }}"
                        + "{% endfor %}"
                        + MESSAGES;
        assertThat(render(picky, "suauauauau").text())
                .isEqualTo(
                        "[system:m0_][user:m5_][assistant:m6_][user:m7_][assistant:m8_][user:m9_]");
        assertThat(
                        ChatTemplate.of(picky, "", "")
                                .render(history("uauau"), true, ChatTemplate.PROBE_TIME))
                .as("the latest turn is never dropped")
                .isInstanceOfSatisfying(
                        ChatTemplate.Refused.class,
                        refused -> assertThat(refused.problem().message()).endsWith("bad text"));
    }

    @Test
    void everyShortHistoryPassesAStrictTemplate() {
        checkAllHistories(ChatTemplate.of(ALTERNATING, "<s>", "</s>"));
    }

    @TestFactory
    @SystemStage
    Stream<DynamicTest> everyShortHistoryPassesRealTemplates() throws IOException {
        return RealTemplates.test(HistoryRewriterTest::checkAllHistories);
    }

    /** Any three messages or tool rounds, then the user: no text may be refused or lost. */
    private static void checkAllHistories(ChatTemplate template) {
        List<String> steps = List.of("", "s", "u", "a", "e", "ct", "ptt");
        int count = steps.size();
        for (int n = 0; n < count * count * count; n++) {
            String letters =
                    steps.get(n % count)
                            + steps.get(n / count % count)
                            + steps.get(n / count / count);
            List<ChatTurn> turns = history(letters + "u");
            String text = render(template, turns, TOOLS).text();
            for (ChatTurn turn : turns) {
                assertThat(text).as(letters).contains(turn.content());
                turn.calls().forEach(call -> assertThat(text).as(letters).contains(call.id()));
            }
            render(template, history(letters + "ct"), TOOLS);
        }
        for (String letters : List.of("s", "a", "t", "tu", "ucu", "uatu", "ucuta", "uptu")) {
            render(template, history(letters), TOOLS);
        }
        for (String letters :
                List.of("uasu", "uaus", "suasu", "suaus", "sucts", "suptts", "suctsct")) {
            checkLateSystemMessage(template, letters);
        }
    }

    /** The prompt up to the message before the late system message is the same as without it. */
    private static void checkLateSystemMessage(ChatTemplate template, String letters) {
        int index = letters.lastIndexOf('s');
        List<ChatTurn> turns = history(letters);
        String text = render(template, turns, TOOLS).text();
        String late = turns.get(index).content();
        String previous = turns.get(index - 1).content();
        turns.remove(index);
        String without = render(template, turns, TOOLS).text();
        assertThat(text)
                .as(letters)
                .startsWith(without.substring(0, without.lastIndexOf(previous)))
                .containsSubsequence(previous, late);
    }
}
