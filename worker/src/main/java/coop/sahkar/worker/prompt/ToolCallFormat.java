package coop.sahkar.worker.prompt;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.proto.Limits;
import coop.sahkar.worker.stage.Markers;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The model-specific formats of tool calls, which {@link ToolCallTranslator} parses.
 *
 * <p>Each part is a regular expression in which a space stands for optional whitespace, {@code
 * NAME} for a tool name, {@code @} for the tag prefix that some model families use, {@code ~} for
 * the tag suffix of Hy3, and {@code NS} for the token that precedes each tag of MiniMax M3.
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
                    // small models sometimes omit the closing tag
                    + "|\\n(?=</function> </(?:seed:)?tool_call>)",
            " (?:</function>|(?=</(?:seed:)?tool_call>))"),
    /** GLM and Laguna: the name, then alternating keys and values. */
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
    /** Hy3: the same after a separator, in a list of calls. */
    HUNYUAN(
            Arguments.VALUES,
            "<tool_sep> <tool_calls:opensource> </tool_calls:opensource> <tool_call:opensource>"
                    + " </tool_call:opensource> <tool_sep:opensource> <arg_key:opensource>"
                    + " </arg_key:opensource> <arg_value:opensource> </arg_value:opensource>",
            "(?:<tool_calls~> )?<tool_call~> ",
            "(NAME) <tool_sep~>",
            "",
            " (?:</tool_calls~>)?",
            " <arg_key~>([^<\\n]{1,128})</arg_key~> <arg_value~>",
            "</arg_value~>(?= <(?:arg_key|/tool_call)~>)",
            " </tool_call~>"),
    /** DeepSeek since V3.2 and MiniMax: names are attributes of tags. */
    INVOCATIONS(
            Arguments.VALUES,
            "｜DSML｜ <minimax:tool_call> </minimax:tool_call>",
            "(?:<@(?:function_calls|tool_calls?|calls)> )?",
            "<@invoke\\sname=\"(NAME)\">",
            "",
            " (?:</@(?:function_calls|tool_calls?|calls)>)?",
            " <@parameter\\sname=\"([^\"\\n]{1,128})\"(?:\\sstring=\"(true|false)\")?>",
            "</@parameter>(?= <(?:@parameter\\s|/@invoke>))",
            " </@invoke>"),
    /** MiniMax M3: each key is an element, and so are the members of objects and arrays. */
    ELEMENTS(
            Arguments.XML,
            XmlArgumentParser.NAMESPACE,
            "(?:NS<tool_call> )?",
            "NS<invoke\\sname=\"(NAME)\">",
            "",
            " (?:NS</tool_call>)?",
            " NS<([^/>\\n][^>\\n]{0,127})>",
            "NS</[^>\\n]{1,128}>",
            " NS</invoke>"),
    /** Kimi K3: tags are made of special tokens, and each value states its type. */
    KIMI_TAGS(
            Arguments.VALUES,
            "<|open|> <|close|> <|sep|>",
            "(?:<\\|open\\|>tools<\\|sep\\|> )?",
            "<\\|open\\|>call\\stool=\"(NAME)\"(?:\\sindex=\"\\d{1,9}\")?<\\|sep\\|>",
            "",
            " (?:<\\|close\\|>tools<\\|sep\\|>)?",
            " <\\|open\\|>argument\\skey=\"([^\"\\n]{1,128})\"(?:\\stype=\"(\\w{1,16})\")?<\\|sep\\|>",
            "<\\|close\\|>argument<\\|sep\\|>",
            " <\\|close\\|>call<\\|sep\\|>"),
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
    /** LFM2: a list of calls in Python syntax. */
    PYTHON(
            Arguments.CODE,
            "<|tool_call_start|> <|tool_call_end|>",
            "<\\|tool_call_start\\|> \\[ ",
            "(NAME) \\(",
            " , ",
            " \\]? (?:<\\|tool_call_end\\|>)?");

    /** How arguments are written. */
    enum Arguments {
        /** Each value between its own delimiters; strings are unquoted. */
        VALUES,
        /** Like {@link #VALUES}, with nested elements that {@link XmlArgumentParser} parses. */
        XML,
        /** One JSON object. */
        JSON,
        /** Source code syntax, parsed by {@link CodeArgumentParser}. */
        CODE
    }

    /** The pattern for parts that a format does not have. */
    private static final String NEVER_MATCHES = "(?!)";

    final Arguments arguments;

    /** The special tokens that models have for this format. */
    final List<String> markers;

    /** Matches a call from its first marker up to its arguments; group 1 is the tool name. */
    final Pattern begin;

    /** Matches the start of a call that directly follows another. */
    final Pattern next;

    /** Matches what may follow a call. */
    final Pattern suffix;

    /**
     * Matches what precedes a value; group 1 is the key, optional group 2 its type or whether it is
     * a string.
     */
    final Pattern key;

    /** Matches the end of a value. */
    final Pattern valueEnd;

    /** Matches the end of the arguments. */
    final Pattern end;

    ToolCallFormat(
            Arguments arguments,
            String markers,
            String prefix,
            String function,
            String separator,
            String suffix) {
        this(
                arguments,
                markers,
                prefix,
                function,
                separator,
                suffix,
                NEVER_MATCHES,
                NEVER_MATCHES,
                NEVER_MATCHES);
    }

    ToolCallFormat(
            Arguments arguments,
            String markers,
            String prefix,
            String function,
            String separator,
            String suffix,
            String key,
            String valueEnd,
            String end) {
        this.arguments = arguments;
        this.markers = List.of(markers.split(" ", -1));
        this.begin = pattern(prefix + function);
        this.next = pattern(separator.isEmpty() ? NEVER_MATCHES : separator + function);
        this.suffix = pattern(suffix);
        this.key = pattern(key);
        this.valueEnd = pattern(valueEnd);
        this.end = pattern(end);
    }

    /** The formats for which a vocabulary has special tokens. */
    static List<ToolCallFormat> detect(Markers vocabulary) {
        return Stream.of(values())
                .filter(format -> format.markers.stream().anyMatch(vocabulary::contains))
                .toList();
    }

    /** Compiles a pattern for UTF-8 text that is stored with one char per byte. */
    private static Pattern pattern(String part) {
        String regex =
                part.replace(" ", "\\s{0,16}")
                        .replace("~", "(?::opensource)?")
                        .replace("NAME", Limits.TOOL_NAME)
                        .replace("@", "(?:｜DSML｜ ?|minimax:|atem:)?")
                        .replace("NS", Pattern.quote(XmlArgumentParser.NAMESPACE));
        return Pattern.compile(new String(regex.getBytes(UTF_8), ISO_8859_1));
    }
}
