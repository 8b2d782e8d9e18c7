package coop.sahkar.coordinator.gateway.grammar;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.coordinator.gateway.Caller;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.request.ToolReader;
import coop.sahkar.proto.CallSyntax;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.grammar.Grammar;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.databind.node.ObjectNode;

/**
 * Tests the conversion of a request's tools to a grammar. End-to-end tests check that llama.cpp
 * enforces it.
 */
class ToolGrammarTest {
    private static final String ADD =
            "{\"type\":\"function\",\"function\":{\"name\":\"add\",\"parameters\":{\"type\":\"object\",\"properties\":"
                    + "{\"a\":{\"$ref\":\"#/$defs/n\"}},\"required\":[\"a\"],\"$defs\":{\"n\":{\"type\":\"integer\"}}}%s}}";
    private static final String PING = "{\"type\":\"function\",\"function\":{\"name\":\"ping\"}}";
    private static final String ODD =
            "{\"type\":\"function\",\"function\":{\"name\":\"odd\",\"strict\":%s,\"parameters\":"
                    + "{\"properties\":{\"a\":{\"type\":\"string\",\"pattern\":\"(?=x)\"}}}}}";

    private static ToolReader.Tools read(String body) {
        return ToolReader.read(new JsonFields((ObjectNode) Caller.JSON.readTree(body)));
    }

    private static String grammar(String body, String responseFormat) {
        String grammar = read(body).grammar(responseFormat, new ArrayList<>());
        assertThat(Grammar.faultWithTools(CallSyntax.TAGGED.complete(grammar)))
                .as(grammar)
                .isEmpty();
        return grammar;
    }

    @Test
    void aCallThatIsRequiredFollowsOneOfTheSchemas() {
        String tools = "\"tools\":[" + ADD.formatted("") + "," + PING + "]";
        assertThat(grammar("{" + tools + ",\"tool_choice\":\"required\"}", ""))
                .contains("root ::= calls\n")
                .contains("calls ::= calls-open call (calls-between call){0,7} calls-close\n")
                .contains("(\"add\\\"\" call-key args-0 | \"ping\\\"\" call-key args-1) \"}\"")
                .contains("\"\\\"a\\\"\" colon t0-r")
                .contains("args-1 ::= \"{}\"\n");
        String one = ",\"parallel_tool_calls\":false,\"tool_choice\":";
        assertThat(
                        grammar(
                                "{"
                                        + tools
                                        + one
                                        + "{\"type\":\"function\",\"function\":{\"name\":\"ping\"}}}",
                                "ignored ::= \"x\"\n"))
                .contains("calls ::= calls-open call calls-close\n")
                .contains("call ::= call-begin \"{\\\"name\\\": \\\"\" (\"ping\\\"\" call-key")
                .doesNotContain("add", "ignored");
    }

    @ParameterizedTest
    @ValueSource(strings = {"{}", "{\"description\":\"none\"}", "{\"properties\":{}}"})
    void argumentsAreAnObjectWhateverTheSchemaLeavesOut(String parameters) {
        String tool = "{\"function\":{\"name\":\"now\",\"parameters\":%s}}".formatted(parameters);
        Tool read = read("{\"tools\":[%s]}".formatted(tool)).offered().getFirst();
        assertThat(read.parameters()).isNotNull();
        assertThat(read.parameters().path("type").asString("")).isEqualTo("object");
    }

    /**
     * Cursor wraps the mode in an object, Mistral clients send "any", and OpenAI has {@code
     * allowed_tools}.
     */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "{\"type\":\"auto\"}                           | add ping | ``",
                "\"any\"                                       | add ping | add ping",
                "{\"type\":\"required\"}                       | add ping | add ping",
                "{\"type\":\"none\"}                           | ``       | ``",
                "{\"type\":\"function\",\"name\":\"ping\"}     | add ping | ping",
                "{\"type\":\"allowed_tools\",\"allowed_tools\":{\"mode\":\"auto\",\"tools\":[%s]}}     | ping | ``",
                "{\"type\":\"allowed_tools\",\"allowed_tools\":{\"mode\":\"required\",\"tools\":[%s]}} | ping | ping"
            })
    void everyToolChoiceSyntaxIsAccepted(String choice, String offered, String forced) {
        ToolReader.Tools tools =
                read(
                        "{\"tools\":[%s,{\"type\":\"function\",\"name\":\"ping\"}],\"tool_choice\":%s}"
                                .formatted(ADD.formatted(""), choice.replace("%s", PING)));
        assertThat(names(tools.offered())).isEqualTo(offered);
        assertThat(names(tools.forced())).isEqualTo(forced);
    }

    private static String names(List<Tool> tools) {
        return tools.stream().map(Tool::name).collect(Collectors.joining(" "));
    }

    @Test
    void optionalToolCallsCombineWithTheResponseFormat() {
        String tools = "{\"tools\":[" + ADD.formatted("") + "]}";
        assertThat(grammar(tools, ""))
                .startsWith("root ::= calls-free\n")
                .contains(
                        "call-rest ::= member-colon \"\\\"\" (\"add\\\"\" member-arguments args-0) member-close\n")
                .contains(
                        "call-arguments-first ::= member-colon (args-0 member-name \"\\\"add\\\"\") member-close\n");
        assertThat(grammar("{\"parallel_tool_calls\":false," + tools.substring(1), ""))
                .startsWith("root ::= call-free\n");
        assertThat(grammar(tools, SchemaGrammar.anyObject()))
                .contains("root ::= calls | form\n")
                .contains("form ::= object\n")
                .containsOnlyOnce("\nstring ::= ");
    }

    @Test
    void anUnsupportedSchemaIsRefusedOnlyInStrictMode() {
        String body = "{\"tools\":[" + ODD + "],\"tool_choice\":\"required\"}";
        assertThat(grammar(body.formatted("false"), "")).contains("\"\\\"a\\\"\" colon string");
        assertThatThrownBy(() -> grammar(body.formatted("true"), ""))
                .isInstanceOfSatisfying(
                        InvalidRequestException.class,
                        refused ->
                                assertThat(refused.problem().field())
                                        .isEqualTo(
                                                "tools[0].function.parameters.properties.a.pattern"));
    }

    /** Keywords that Pydantic, Zod and tool servers emit; the rest of the schema still applies. */
    @ParameterizedTest
    @ValueSource(
            strings = {
                "\"b\":{\"type\":\"array\",\"items\":{\"type\":\"string\"},\"uniqueItems\":true}",
                "\"b\":{\"type\":\"number\",\"multipleOf\":0.01,\"minimum\":0}",
                "\"b\":{\"type\":\"integer\",\"format\":\"int32\"}",
                "\"b\":{\"type\":\"string\",\"format\":\"jwt\"}",
                "\"b\":{\"type\":\"string\",\"minLength\":400}",
                "\"b\":{\"type\":\"array\",\"items\":{},\"maxItems\":1000}",
                "\"b\":{\"$ref\":\"#/$defs/n\",\"minimum\":3}",
                "\"b\":{\"allOf\":[{\"type\":\"object\"},{\"required\":[\"x\"]}]}",
                "\"b\":{\"type\":\"object\",\"additionalProperties\":{\"not\":{}}}",
                "\"b\":{\"propertyNames\":{\"pattern\":\"(?!x)\"}}",
                "\"b\":{\"type\":\"object\",\"required\":[\"x\"]}",
                "\"b\":{\"type\":\"string\"}},\"anyOf\":[{\"required\":[\"b\"]}],\"dependentRequired\":{\"a\":[]"
            })
    void anUnsupportedKeywordIsIgnoredAndTheRestIsEnforced(String odd) {
        String tool =
                "{\"type\":\"function\",\"function\":{\"name\":\"odd\",\"parameters\":{\"type\":\"object\","
                        + "\"required\":[\"a\"],\"$defs\":{\"n\":{\"type\":\"integer\"}},"
                        + "\"properties\":{\"a\":{\"type\":\"boolean\"},"
                        + odd
                        + "}}}}";
        assertThat(grammar("{\"tools\":[" + tool + "],\"tool_choice\":\"required\"}", ""))
                .contains("\"\\\"a\\\"\" colon boolean")
                .contains("\"\\\"b\\\"\" colon ");
    }

    @Test
    void aCallCanBeRequiredAmongManyLargeTools() {
        String property = "\"%s\":{\"enum\":[\"" + "x".repeat(200) + "\"]}";
        String large =
                IntStream.range(0, 20)
                        .mapToObj(i -> property.formatted("p" + i))
                        .collect(Collectors.joining(","));
        String tools =
                IntStream.range(0, 40)
                        .mapToObj(i ->
                                "{\"type\":\"function\",\"name\":\"f%d\",\"parameters\":{\"properties\":{%s}}}"
                                        .formatted(i, large))
                        .collect(Collectors.joining(","));
        String body = "{\"tools\":[" + tools + "],\"tool_choice\":\"required\"}";
        String grammar = grammar(body, "");
        assertThat(grammar).contains("args-39 ::= t39-");
    }

    @Test
    void toolChoiceNoneOffersNoTools() {
        ToolReader.Tools none = read("{\"tools\":[" + PING + "],\"tool_choice\":\"none\"}");
        assertThat(none.offered()).isEmpty();
        assertThat(none.rules()).isNull();
    }

    /** llama.cpp makes a rule of each repetition, so a short text could fill a worker's memory. */
    @Test
    void theRepetitionsOfAllToolsAreLimitedTogether() {
        int allowed = Limits.MAX_GRAMMAR_TOTAL_REPEATS / 256;
        assertThat(Grammar.faultWithTools("root ::= " + ".{0,256}".repeat(allowed))).isEmpty();
        assertThat(Grammar.faultWithTools("root ::= " + ".{0,256}".repeat(allowed + 1)))
                .isPresent();
    }

    @Test
    void namesShareTheirPrefixes() {
        String tools =
                Stream.of("get_all", "put", "get", "get_any")
                        .map("{\"function\":{\"name\":\"%s\"}}"::formatted)
                        .collect(Collectors.joining(","));
        assertThat(grammar("{\"tools\":[" + tools + "],\"tool_choice\":\"required\"}", ""))
                .contains(
                        """
                        name-2 ::= "ll\\"" call-key args-0 | "ny\\"" call-key args-3
                        name-3 ::= "\\"" call-key args-2 | "_a" name-2
                        """,
                        "(\"get\" name-3 | \"put\\\"\" call-key args-1)");
    }
}
