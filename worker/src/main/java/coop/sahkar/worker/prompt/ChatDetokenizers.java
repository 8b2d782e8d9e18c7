package coop.sahkar.worker.prompt;

import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.proto.CallSyntax;
import coop.sahkar.worker.stage.Markers;
import coop.sahkar.worker.stage.Vocabulary;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;

/**
 * Assembles the detokenizer for a chat response. Its text is what the gateway parses: reasoning
 * between the model's {@link ReasoningTags}, and tool calls in the template's {@link CallSyntax}.
 * Markers that a parser needs are visible, whatever their token type.
 */
public final class ChatDetokenizers {
    private static final byte[] EMPTY = {};
    private static final Pattern CONTROL_TOKEN_PATTERN = Pattern.compile("<[|｜].+[|｜]>");

    private ChatDetokenizers() {}

    /**
     * Creates the detokenizer for one request.
     *
     * @param tools the tools that the request offers
     * @param prompt may end inside reasoning
     */
    public static Detokenizer of(
            ChatTemplate template, Vocabulary vocabulary, List<Tool> tools, int[] prompt) {
        ReasoningTags tags = ReasoningTags.of(template, vocabulary).orElse(null);
        List<ToolCallFormat> formats =
                tools.isEmpty() ? List.of() : formats(template, vocabulary.markers());
        Detokenizer detokenizer =
                withVisibleMarkers(visibleText(template, vocabulary, !tools.isEmpty()), vocabulary);
        if (tags != null && tags.usesChannels()) {
            detokenizer = new HarmonyTranslator(detokenizer, vocabulary.markers(), tools);
        } else if (tags != null && tags.equals(ReasoningTags.GEMMA)) {
            detokenizer =
                    new GemmaChannels(
                            detokenizer, vocabulary.markers(), tags.isOpen(prompt, vocabulary));
        } else if (tags != null && tags.equals(ReasoningTags.KIMI_K3)) {
            detokenizer = new KimiSections(detokenizer, tags.isOpen(prompt, vocabulary));
        }
        for (ToolCallFormat format : formats) {
            detokenizer = new ToolCallTranslator(detokenizer, format, tools);
        }
        return detokenizer;
    }

    /** True if a response cannot be parsed without its control tokens. */
    public static boolean readsControlTokens(
            ChatTemplate template, Vocabulary vocabulary, boolean hasTools) {
        List<Markers.SpecialToken> visible = new ArrayList<>();
        vocabulary
                .markers()
                .find(
                        visibleText(template, vocabulary, hasTools),
                        (marker, _) -> visible.add(marker));
        return visible.stream().anyMatch(Markers.SpecialToken::control)
                || ReasoningTags.of(template, vocabulary)
                        .filter(ReasoningTags::usesChannels)
                        .isPresent();
    }

    /** Text that has every marker which a parser needs. */
    private static String visibleText(
            ChatTemplate template, Vocabulary vocabulary, boolean hasTools) {
        ReasoningTags tags = ReasoningTags.of(template, vocabulary).orElse(null);
        StringBuilder visible = new StringBuilder(tags == null ? "" : tags.begin() + tags.end());
        if (hasTools) {
            ToolSupport use = template.toolUse();
            formats(template, vocabulary.markers())
                    .forEach(format -> format.markers.forEach(visible::append));
            visible.append(use == null ? "" : use.example());
            visible.append(
                    template.callSyntax() == CallSyntax.LISTED
                            ? "[TOOL_CALLS]"
                            : "<tool_call></tool_call>");
        }
        return visible.toString();
    }

    /**
     * A model whose template renders no calls is asked to write {@code <tool_call>} tags. It may
     * still use the format that it was trained on, which its vocabulary reveals.
     */
    private static List<ToolCallFormat> formats(ChatTemplate template, Markers markers) {
        ToolSupport use = template.toolUse();
        if (use == null) {
            return ToolCallFormat.detect(markers);
        }
        ToolCallFormat format = use.format();
        return format == null ? List.of() : List.of(format);
    }

    /** Shows the markers in {@code visible}, and hides other control tokens. */
    private static Detokenizer withVisibleMarkers(String visible, Vocabulary vocabulary) {
        Markers markers = vocabulary.markers();
        Map<Integer, byte[]> shown = new HashMap<>();
        markers.find(visible, (marker, _) -> shown.put(marker.id(), marker.text().getBytes(UTF_8)));
        return token -> {
            byte[] marker = shown.get(token);
            if (marker != null) {
                return marker;
            }
            byte[] piece = vocabulary.piece(token);
            return isControl(new String(piece, UTF_8), markers) ? EMPTY : piece;
        };
    }

    /** llama.cpp's converter makes such tokens CONTROL; in older files they are USER_DEFINED. */
    private static boolean isControl(String piece, Markers markers) {
        return markers.contains(piece) && CONTROL_TOKEN_PATTERN.matcher(piece).matches();
    }
}
