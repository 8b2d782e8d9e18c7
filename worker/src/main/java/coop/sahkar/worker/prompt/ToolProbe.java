package coop.sahkar.worker.prompt;

import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.proto.CallSyntax;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Detects whether a chat template supports tools and how its model writes calls, by rendering a
 * small conversation with a call and searching the output.
 */
final class ToolProbe {
    private static final String FUNCTION = "probe_tool";
    private static final Tool TOOL =
            new Tool(
                    FUNCTION,
                    "probe-of-description",
                    "{\"type\":\"object\",\"properties\":{\"probe_key\":{\"type\":\"string\"}}}");
    private static final List<ChatTurn> TURNS =
            List.of(
                    new ChatTurn("user", "probe-of-user"),
                    new ChatTurn(
                            "assistant",
                            "",
                            List.of(
                                    new ChatTurn.Call(
                                            "probe",
                                            FUNCTION,
                                            "{\"probe_key\": \"probe-of-value\"}")),
                            ""),
                    new ChatTurn("tool", "probe-of-result", List.of(), "probe"));

    private static final String NAME = "\\{\\s*\"name\"\\s*:\\s*\"probe_tool\"\\s*,\\s*";
    private static final String VALUE =
            "\\s*:\\s*\\{\\s*\"probe_key\"\\s*:\\s*\"probe-of-value\"\\s*\\}";

    /** A Harmony call, which {@link HarmonyTranslator} translates to the tagged syntax. */
    private static final String HARMONY_CALL =
            "to=functions\\.probe_tool.{0,64}<\\|message\\|>"
                    + "\\{\\s*\"probe_key\"\\s*:\\s*\"probe-of-value\"\\s*\\}";

    /** Patterns for calls that need no {@link ToolCallFormat}; the first match wins. */
    private static final Map<CallSyntax, Pattern> CALLS =
            new EnumMap<>(
                    Map.of(
                            CallSyntax.TAGGED,
                            Pattern.compile(
                                    "<tool_call>\\s*%s\"arguments\"%s|%s"
                                            .formatted(NAME, VALUE, HARMONY_CALL)),
                            CallSyntax.LISTED,
                            Pattern.compile(
                                    "\\[TOOL_CALLS\\]\\s*\\[\\s*" + NAME + "\"arguments\"" + VALUE),
                            CallSyntax.BARE,
                            Pattern.compile(NAME + "\"parameters\"" + VALUE)));

    /** The probe call as {@link ToolCallTranslator} outputs it. */
    private static final Pattern TRANSLATED =
            Pattern.compile("<tool_call>\n" + NAME + "\"arguments\"" + VALUE + "}\n</tool_call>");

    private ToolProbe() {}

    /** Probes a template; null if it has no tool support or uses an unknown call format. */
    static @Nullable ToolSupport of(ChatTemplate template) {
        for (TemplateValues.CallStyle callStyle : TemplateValues.CallStyle.values()) {
            if (template.renderAsIs(
                                    TURNS,
                                    List.of(TOOL),
                                    callStyle,
                                    true,
                                    ChatTemplate.PROBE_TIME,
                                    Map.of())
                            instanceof ChatTemplate.Rendered(String text, _, _)
                    && text.contains("probe-of-result")) {
                ToolSupport found = detect(text, callStyle);
                if (found != null) {
                    return found;
                }
            }
        }
        return null;
    }

    private static @Nullable ToolSupport detect(String text, TemplateValues.CallStyle callStyle) {
        boolean listsTools = text.contains(TOOL.description());
        for (Map.Entry<CallSyntax, Pattern> entry : CALLS.entrySet()) {
            if (listsTools && entry.getValue().matcher(text).find()) {
                return new ToolSupport(entry.getKey(), null, callStyle, true, "");
            }
        }
        for (ToolCallFormat format : ToolCallFormat.values()) {
            String example = example(text, format);
            if (!example.isEmpty()) {
                return new ToolSupport(CallSyntax.TAGGED, format, callStyle, listsTools, example);
            }
        }
        return null;
    }

    /** The call as the template rendered it, with placeholder names; empty if not found. */
    private static String example(String text, ToolCallFormat format) {
        ToolCallTranslator translator =
                new ToolCallTranslator(_ -> text.getBytes(UTF_8), format, List.of(TOOL));
        String translated =
                new String(translator.next(0), UTF_8) + new String(translator.flush(), UTF_8);
        Matcher call = TRANSLATED.matcher(translated);
        if (!call.find()) {
            return "";
        }
        int suffixLength = translated.length() - call.end();
        return text.substring(call.start(), text.length() - suffixLength)
                .replace(FUNCTION, "NAME")
                .replace("probe_key", "KEY")
                .replace("probe-of-value", "VALUE");
    }
}
