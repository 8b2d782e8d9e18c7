package coop.sahkar.worker.head;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.proto.Limits;
import coop.sahkar.worker.engine.Markers;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Formats of their own in which model families write calls of functions; {@link ToolCallTranslator}
 * reads them.
 *
 * <p>Each part is a regular expression in which a blank stands for any blanks or none, {@code NAME}
 * for a function's name, and {@code @} for what some families put before the names of tags.
 */
@SuppressWarnings("ImmutableEnumChecker") // List.of is immutable
enum ToolCallFormat {
    /** Qwen 3.5 and Qwen3-Coder, Nemotron 3, Seed, StepFun: a tag for each function and value. */
    FUNCTION_TAGS(
            Arguments.VALUES,
            "<seed:tool_call> </seed:tool_call>",
            "(?:<(?:seed:)?tool_call> )?",
            "<function=(NAME)>",
            "",
            " (?:</(?:seed:)?tool_call>)?",
            " <parameter=([^>\\n]{1,128})>\\n?",
            "\\n?</parameter>(?= <(?:parameter=|/function>|/(?:seed:)?tool_call>))"
                    // small models forget the tag now and then
                    + "|\\n(?=</function> </(?:seed:)?tool_call>)",
            " (?:</function>|(?=</(?:seed:)?tool_call>))"),
    /** GLM and Laguna: the name, then keys and values in turns. */
    KEYS_AND_VALUES(
            Arguments.VALUES,
            "<arg_key> </arg_key> <arg_value> </arg_value>",
            "<tool_call> ",
            "(NAME) (?=<arg_key>|</tool_call>)",
            "",
            "",
            " <arg_key>([^<\\n]{1,128})</arg_key> <arg_value>",
            "</arg_value>(?= <(?:arg_key|/tool_call)>)",
            " </tool_call>"),
    /** DeepSeek since V3.2 and MiniMax: names are attributes of tags. */
    INVOCATIONS(
            Arguments.VALUES,
            "｜DSML｜ <minimax:tool_call> </minimax:tool_call>",
            "(?:<@(?:function_calls|tool_calls?)> )?",
            "<@invoke\\sname=\"(NAME)\">",
            "",
            " (?:</@(?:function_calls|tool_calls?)>)?",
            " <@parameter\\sname=\"([^\"\\n]{1,128})\"(?:\\sstring=\"(true|false)\")?>",
            "</@parameter>(?= <(?:@parameter\\s|/@invoke>))",
            " </@invoke>"),
    /** DeepSeek up to V3.1. */
    DEEPSEEK(
            Arguments.JSON,
            "<｜tool▁calls▁begin｜> <｜tool▁call▁begin｜> <｜tool▁sep｜> <｜tool▁call▁end｜> <｜tool▁calls▁end｜>",
            "(?:<｜tool▁calls▁begin｜> )?<｜tool▁call▁begin｜> ",
            "(?:function<｜tool▁sep｜>)?(NAME)(?:<｜tool▁sep｜>)? (?:```json)? (?=\\{)",
            "",
            " (?:```)? (?:<｜tool▁call▁end｜>)? (?:<｜tool▁calls▁end｜>)?"),
    /** Kimi K2. */
    KIMI(
            Arguments.JSON,
            "<|tool_calls_section_begin|> <|tool_call_begin|> <|tool_call_argument_begin|>"
                    + " <|tool_call_end|> <|tool_calls_section_end|>",
            "(?:<\\|tool_calls_section_begin\\|> )?<\\|tool_call_begin\\|> ",
            "(?:functions\\.)?(NAME)(?::\\d{1,9})? <\\|tool_call_argument_begin\\|> (?=\\{)",
            "",
            " (?:<\\|tool_call_end\\|>)? (?:<\\|tool_calls_section_end\\|>)?"),
    /** Mistral since Small 3.2. */
    MISTRAL(
            Arguments.JSON,
            "[TOOL_CALLS] [CALL_ID] [ARGS]",
            "\\[TOOL_CALLS\\] ",
            "(NAME)(?:\\[CALL_ID\\]\\w{1,32})?(?:\\[ARGS\\])? (?=\\{)",
            "",
            ""),
    /** Solar. */
    SOLAR(
            Arguments.JSON,
            "<|tool_call:begin|> <|tool_call:name|> <|tool_call:args|> <|tool_call:end|>",
            "<\\|tool_call:begin\\|>\\w{0,64}<\\|tool_call:name\\|>",
            "(NAME)<\\|tool_call:args\\|> (?=\\{)",
            "",
            " (?:<\\|tool_call:end\\|>)?"),
    /**
     * Jamba, MiniMax M1, Nemotron Nano 2, Command R7B, Granite 3, Phi-4-mini: a list after a tag.
     */
    LIST(
            Arguments.JSON,
            "<tool_calls> </tool_calls> <|START_ACTION|> <|END_ACTION|> <|tool_call|> <|/tool_call|> [TOOL_CALLS]",
            "(?:<(?:tool_calls|TOOLCALL|\\|START_ACTION\\||\\|tool_call\\|)>|\\[TOOL_CALLS\\]) \\[? ",
            "\\{ (?:\"tool_call_id\" : \"[^\"]{0,64}\" , )?\"(?:tool_)?name\" : \"(NAME)\" ,"
                    + " \"(?:arguments|parameters)\" : (?=\\{)",
            " (?:, \"id\" : \"[^\"]{0,64}\" )?\\} ,? ",
            " (?:, \"id\" : \"[^\"]{0,64}\" )?\\} \\]?"
                    + " (?:</tool_calls>|</TOOLCALL>|<\\|END_ACTION\\|>|<\\|/tool_call\\|>)?"),
    /** Functionary 3.1, and Llama 3.1 with Meta's prompt for custom tools. */
    FUNCTION_JSON(Arguments.JSON, "", "", "<function=(NAME)> (?=\\{)", "", " (?:</function>)?"),
    /** Gemma 4. */
    GEMMA(
            Arguments.CODE,
            "<|tool_call> <tool_call|> <|\"|>",
            "<\\|tool_call> ",
            "call:(NAME) \\{",
            "",
            " (?:<tool_call\\|>)?"),
    /** LFM2: a list of calls as in Python. */
    PYTHON(
            Arguments.CODE,
            "<|tool_call_start|> <|tool_call_end|>",
            "<\\|tool_call_start\\|> \\[ ",
            "(NAME) \\(",
            " , ",
            " \\]? (?:<\\|tool_call_end\\|>)?");

    /** How arguments are written. */
    enum Arguments {
        /** Each between marks of its own, texts as they are. */
        VALUES,
        /** All as one JSON object. */
        JSON,
        /** All as {@link CodeArgumentParser} reads them. */
        CODE
    }

    /** Nothing is looked for; texts of this kind never come. */
    private static final String NOTHING = "(?!)";

    final Arguments arguments;

    /** The special tokens that models have for this format. */
    final List<String> markers;

    /** What begins a call, from before the first mark to before the arguments; group 1: name. */
    final Pattern begin;

    /** The same directly behind another call. */
    final Pattern next;

    /** What may stand behind a call. */
    final Pattern behind;

    /** What stands before a value; group 1: its key, group 2: whether it is a text, if said. */
    final Pattern key;

    /** What stands behind a value. */
    final Pattern valueEnd;

    /** What stands behind all values. */
    final Pattern end;

    ToolCallFormat(
            Arguments arguments,
            String markers,
            String first,
            String function,
            String between,
            String behind) {
        this(arguments, markers, first, function, between, behind, NOTHING, NOTHING, NOTHING);
    }

    ToolCallFormat(
            Arguments arguments,
            String markers,
            String first,
            String function,
            String between,
            String behind,
            String key,
            String valueEnd,
            String end) {
        this.arguments = arguments;
        this.markers = List.of(markers.split(" ", -1));
        this.begin = pattern(first + function);
        this.next = pattern(between.isEmpty() ? NOTHING : between + function);
        this.behind = pattern(behind);
        this.key = pattern(key);
        this.valueEnd = pattern(valueEnd);
        this.end = pattern(end);
    }

    /** The formats for which a vocabulary has special tokens. */
    static List<ToolCallFormat> in(Markers vocabulary) {
        return Stream.of(values())
                .filter(format -> format.markers.stream().anyMatch(vocabulary::contains))
                .toList();
    }

    /** A pattern for UTF-8 whose bytes stand for a character each. */
    private static Pattern pattern(String part) {
        String whole =
                part.replace(" ", "\\s{0,16}")
                        .replace("NAME", Limits.TOOL_NAME)
                        .replace("@", "(?:｜DSML｜|minimax:|atem:)?");
        return Pattern.compile(new String(whole.getBytes(UTF_8), ISO_8859_1));
    }
}
