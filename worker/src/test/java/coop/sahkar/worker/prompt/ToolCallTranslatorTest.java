package coop.sahkar.worker.prompt;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.CallReader;
import coop.sahkar.proto.CallRules;
import coop.sahkar.proto.CallSyntax;
import coop.sahkar.proto.CalledFunctions;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Tests completions in the tool call formats of the major model families, split at arbitrary bytes.
 */
final class ToolCallTranslatorTest {
    private static final String SCHEMA =
            """
            {"type": "object", "properties": {
              "city": {"type": "string"}, "days": {"type": "integer"},
              "near": {"type": ["string", "null"]}, "units": {"enum": ["km", "mi"]},
              "stops": {"type": "array", "items": {"properties": {"zip": {"type": "string"}}}},
              "more": {"type": "object"}, "sure": {"type": "boolean"}}}\
            """;
    private static final List<Tool> TOOLS =
            List.of(new Tool("weather", "", SCHEMA), new Tool("ping", "", ""));

    /** Translates a completion that arrives in pieces of up to {@code maxBytes} bytes. */
    private static String translated(
            ToolCallFormat format, String completion, int maxBytes, Random random) {
        ByteBuffer rest = ByteBuffer.wrap(completion.getBytes(UTF_8));
        ToolCallTranslator translator =
                new ToolCallTranslator(
                        length -> {
                            byte[] piece = new byte[Math.min(length, rest.remaining())];
                            rest.get(piece);
                            return piece;
                        },
                        format,
                        TOOLS);
        ByteArrayOutputStream translated = new ByteArrayOutputStream();
        while (rest.hasRemaining()) {
            translated.writeBytes(translator.next(1 + random.nextInt(maxBytes)));
        }
        translated.writeBytes(translator.flush());
        return translated.toString(UTF_8);
    }

    /** Returns the content, followed by the name and arguments of each call. */
    private static String summarize(String translated) {
        CallReader reader =
                new CallReader(CallSyntax.TAGGED, new CallRules(Set.of("weather", "ping"), true));
        CalledFunctions called = new CalledFunctions();
        reader.read(translated).forEach(called::add);
        reader.end().forEach(called::add);
        StringBuilder summary = new StringBuilder(called.text());
        for (int i = 0; i < called.count(); i++) {
            summary.append('/').append(called.name(i)).append(' ').append(called.arguments(i));
        }
        return summary.toString();
    }

    @ParameterizedTest
    @CsvSource(
            delimiterString = " => ",
            quoteCharacter = '^',
            value = {
                "FUNCTION_TAGS => <tool_call>~<function=ping>~</function>~</tool_call> => /ping {}",
                "FUNCTION_TAGS => So.~<tool_call>~<function=weather>~<parameter=city>~Pune \"पुणे\" </p>~~</parameter>~"
                        + "<parameter=days>~2~</parameter>~</function>~</tool_call>"
                        + " => So./weather {\"city\": \"Pune \\\"पुणे\\\" </p>\\n\", \"days\": 2}",
                "FUNCTION_TAGS => <seed:tool_call><function=weather><parameter=more>{'a': True, 'b': [1, None]}</parameter>"
                        + "<parameter=near>None</parameter></function></seed:tool_call>"
                        + " => /weather {\"more\": {\"a\": true, \"b\": [1, null]}, \"near\": null}",
                "FUNCTION_TAGS => <function=weather><parameter=near>12</parameter><parameter=sure>False</parameter></function>"
                        + "<tool_call><function=ping></tool_call> => /weather {\"near\": \"12\", \"sure\": false}/ping {}",
                "FUNCTION_TAGS => <tool_call>~<function=weather>~<parameter=city>~Pune~</function> x~</function>~</tool_call>"
                        + " => /weather {\"city\": \"Pune\\n</function> x\"}",
                "FUNCTION_TAGS => a <tool_call> <function=odd> => a <tool_call> <function=odd>",
                "FUNCTION_TAGS => <tool_call>~{\"name\": \"ping\", \"arguments\": {}}~</tool_call> => /ping {}",
                "KEYS_AND_VALUES => <tool_call>weather~<arg_key>city</arg_key>~<arg_value>12</arg_value>~"
                        + "<arg_key>other</arg_key><arg_value>12 apes</arg_value></tool_call><tool_call>ping</tool_call>"
                        + " => /weather {\"city\": \"12\", \"other\": \"12 apes\"}/ping {}",
                "INVOCATIONS => <minimax:tool_call>~<invoke name=\"weather\">~<parameter name=\"units\">km</parameter>~</invoke>~"
                        + "<invoke name=\"ping\">~</invoke>~</minimax:tool_call> => /weather {\"units\": \"km\"}/ping {}",
                "INVOCATIONS => <｜DSML｜function_calls>~<｜DSML｜invoke name=\"weather\">~"
                        + "<｜DSML｜parameter name=\"x\" string=\"true\">1</｜DSML｜parameter>~"
                        + "<｜DSML｜parameter name=\"y\" string=\"false\">[1]</｜DSML｜parameter>~</｜DSML｜invoke>~"
                        + "</｜DSML｜function_calls> => /weather {\"x\": \"1\", \"y\": [1]}",
                "INVOCATIONS => <｜DSML｜ calls>~<｜DSML｜ invoke name=\"weather\">~"
                        + "<｜DSML｜ parameter name=\"x\" string=\"true\">1</｜DSML｜ parameter>~</｜DSML｜ invoke>~"
                        + "</｜DSML｜ calls> => /weather {\"x\": \"1\"}",
                "ELEMENTS => So.%<tool_call>~%<invoke name=\"weather\">%<city><b>1</b>%</city>%<days>2%</days>%</invoke>~"
                        + "%<invoke name=\"ping\">%</invoke>~%</tool_call> => So./weather {\"city\": \"<b>1</b>\", \"days\": 2}/ping {}",
                "ELEMENTS => %<invoke name=\"weather\">%<stops>%<item>%<zip>411%</zip>%<stops>पुणे%</stops>%</item>%</stops>"
                        + "%<more>%<item>1%</item>%</more>%</invoke>"
                        + " => /weather {\"stops\": [{\"zip\": \"411\", \"stops\": \"पुणे\"}], \"more\": {\"item\": 1}}",
                "ELEMENTS => %<invoke name=\"weather\">%<stops>%</stops>%<more>%</more>%</invoke>"
                        + " => /weather {\"stops\": [], \"more\": {}}",
                "KIMI_TAGS => <|open|>tools<|sep|><|open|>call tool=\"weather\" index=\"1\"<|sep|>"
                        + "<|open|>argument key=\"x\" type=\"string\"<|sep|>1<|close|>argument<|sep|>"
                        + "<|open|>argument key=\"y\" type=\"array\"<|sep|>[1]<|close|>argument<|sep|>"
                        + "<|close|>call<|sep|><|close|>tools<|sep|> => /weather {\"x\": \"1\", \"y\": [1]}",
                "DEEPSEEK => Yes.<｜tool▁calls▁begin｜><｜tool▁call▁begin｜>function<｜tool▁sep｜>weather~```json~{\"city\": \"}\"}~```"
                        + "<｜tool▁call▁end｜>~<｜tool▁call▁begin｜>function<｜tool▁sep｜>ping~```json~{}~```<｜tool▁call▁end｜>"
                        + "<｜tool▁calls▁end｜> => Yes./weather {\"city\": \"}\"}/ping {}",
                "DEEPSEEK => <｜tool▁calls▁begin｜><｜tool▁call▁begin｜>ping<｜tool▁sep｜>{}<｜tool▁call▁end｜><｜tool▁calls▁end｜> => /ping {}",
                "KIMI => <|tool_calls_section_begin|><|tool_call_begin|>functions.ping:0<|tool_call_argument_begin|>{}<|tool_call_end|>"
                        + "<|tool_calls_section_end|> => /ping {}",
                "MISTRAL => [TOOL_CALLS]ping[ARGS]{}[TOOL_CALLS]weather[CALL_ID]abc123DEF[ARGS]{\"days\": 1} => /ping {}/weather {\"days\": 1}",
                "MISTRAL => Ok[TOOL_CALLS]weather{\"days\": 1} => Ok/weather {\"days\": 1}",
                "SOLAR => <|tool_call:begin|>x1<|tool_call:name|>ping<|tool_call:args|>{}<|tool_call:end|> => /ping {}",
                "LIST => <tool_calls>[~ {\"name\": \"ping\", \"arguments\": {}},~ {\"name\": \"ping\", \"arguments\": {}}~]</tool_calls> Ok"
                        + " =>  Ok/ping {}/ping {}",
                "LIST => <|START_ACTION|>[~ {\"tool_call_id\": \"0\", \"tool_name\": \"ping\", \"parameters\": {}}~]<|END_ACTION|> => /ping {}",
                "LIST => <|tool_call|>[{\"name\": \"ping\", \"arguments\": {}, \"id\": \"1\"}, {\"name\": \"ping\", \"arguments\": {}}]"
                        + "<|/tool_call|> => /ping {}/ping {}",
                "FUNCTION_JSON => So.<function=weather>{\"days\": 1}</function> => So./weather {\"days\": 1}",
                "GEMMA => <|tool_call>call:weather{city:<|\"|>\"Pune\", it's~so<|\"|>,more:{a:[1,true],b:<|\"|><|\"|>}}<tool_call|>"
                        + " => /weather {\"city\": \"\\\"Pune\\\", it's\\nso\", \"more\": {\"a\": [1, true], \"b\": \"\"}}",
                "PYTHON => <|tool_call_start|>[weather(city='it's \\'so\\' \\d', days=-1, more={\"a\": None}), ping()]<|tool_call_end|>Ok"
                        + " => Ok/weather {\"city\": \"it's 'so' \\\\d\", \"days\": -1, \"more\": {\"a\": null}}/ping {}",
            })
    void callsOfEachFamilyAreParsed(ToolCallFormat format, String completion, String expected) {
        String written = completion.replace('~', '\n').replace("%", XmlArgumentParser.NAMESPACE);
        assertThat(summarize(translated(format, written, 9_999, new Random(0))))
                .isEqualTo(expected);
        for (int seed = 0; seed < 50; seed++) {
            assertThat(summarize(translated(format, written, 1 + seed % 9, new Random(seed))))
                    .as("split with seed %d", seed)
                    .isEqualTo(expected);
        }
    }

    @Test
    void aLongStringArgumentIsStreamed() {
        String begin = "<tool_call>\n<function=weather>\n<parameter=city>\n";
        ToolCallTranslator translator =
                new ToolCallTranslator(
                        token -> (token == 0 ? begin : "line\n").getBytes(UTF_8),
                        ToolCallFormat.FUNCTION_TAGS,
                        TOOLS);
        assertThat(new String(translator.next(0), UTF_8)).endsWith("{\"city\": \"");
        assertThat(new String(translator.next(1), UTF_8)).isEqualTo("line");
        assertThat(new String(translator.next(1), UTF_8)).isEqualTo("\\nline");
    }

    @Test
    void aCallThatIsCutOffIsNotCompleted() {
        String truncated = "<tool_call>weather<arg_key>city</arg_key><arg_value>Pu";
        assertThat(
                        summarize(
                                translated(
                                        ToolCallFormat.KEYS_AND_VALUES,
                                        truncated,
                                        3,
                                        new Random(1))))
                .isEqualTo("/weather {\"city\": \"Pu");
        String between = truncated + "ne</arg_value>";
        assertThat(summarize(translated(ToolCallFormat.KEYS_AND_VALUES, between, 3, new Random(1))))
                .doesNotContain("}");
    }
}
