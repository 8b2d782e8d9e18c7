package coop.sahkar.worker.head;

import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.proto.CallSyntax;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Finds out whether a chat template knows functions, and how its model writes calls: it renders a
 * small conversation with a call and looks for everything in what comes out.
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

    /** As {@link HarmonyTranslator} reads it, which writes it between tags. */
    private static final String CHANNELLED =
            "to=functions\\.probe_tool.{0,64}<\\|message\\|>"
                    + "\\{\\s*\"probe_key\"\\s*:\\s*\"probe-of-value\"\\s*\\}";

    /**
     * What a call looks like that needs no {@link ToolCallFormat}; the first that is found counts.
     */
    private static final Map<CallSyntax, Pattern> CALLS =
            new EnumMap<>(
                    Map.of(
                            CallSyntax.TAGGED,
                            Pattern.compile(
                                    "<tool_call>\\s*%s\"arguments\"%s|%s"
                                            .formatted(NAME, VALUE, CHANNELLED)),
                            CallSyntax.LISTED,
                            Pattern.compile(
                                    "\\[TOOL_CALLS\\]\\s*\\[\\s*" + NAME + "\"arguments\"" + VALUE),
                            CallSyntax.BARE,
                            Pattern.compile(NAME + "\"parameters\"" + VALUE)));

    /** What {@link ToolCallTranslator} makes of the call. */
    private static final Pattern TRANSLATED =
            Pattern.compile("<tool_call>\n" + NAME + "\"arguments\"" + VALUE + "}\n</tool_call>");

    private ToolProbe() {}

    /** Null if the template knows no calls, or writes them in a way we do not know. */
    static @Nullable ToolSupport of(ChatTemplate template) {
        for (TemplateValues.CallStyle calls : TemplateValues.CallStyle.values()) {
            if (template.renderAsIs(
                                    TURNS,
                                    List.of(TOOL),
                                    calls,
                                    true,
                                    ChatTemplate.PROBE_TIME,
                                    Map.of())
                            instanceof ChatTemplate.Rendered(String text, _, _)
                    && text.contains("probe-of-result")) {
                ToolSupport found = in(text, calls);
                if (found != null) {
                    return found;
                }
            }
        }
        return null;
    }

    private static @Nullable ToolSupport in(String text, TemplateValues.CallStyle calls) {
        boolean offers = text.contains(TOOL.description());
        for (Map.Entry<CallSyntax, Pattern> way : CALLS.entrySet()) {
            if (offers && way.getValue().matcher(text).find()) {
                return new ToolSupport(way.getKey(), null, calls, true, "");
            }
        }
        for (ToolCallFormat format : ToolCallFormat.values()) {
            String example = example(text, format);
            if (!example.isEmpty()) {
                return new ToolSupport(CallSyntax.TAGGED, format, calls, offers, example);
            }
        }
        return null;
    }

    /** The call as the template wrote it, with names for what it is about; empty if not found. */
    private static String example(String text, ToolCallFormat format) {
        ToolCallTranslator translator =
                new ToolCallTranslator(_ -> text.getBytes(UTF_8), format, List.of(TOOL));
        String translated =
                new String(translator.next(0), UTF_8) + new String(translator.rest(), UTF_8);
        Matcher call = TRANSLATED.matcher(translated);
        if (!call.find()) {
            return "";
        }
        int behind = translated.length() - call.end();
        return text.substring(call.start(), text.length() - behind)
                .replace(FUNCTION, "NAME")
                .replace("probe_key", "KEY")
                .replace("probe-of-value", "VALUE");
    }
}
