package coop.sahkar.worker.prompt;

import coop.sahkar.worker.stage.Markers;
import coop.sahkar.worker.stage.Vocabulary;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Keeps client text that spells one of the model's {@link Markers} from becoming that token.
 *
 * <p>{@code parse_special} cannot do this, because llama.cpp matches USER_DEFINED tokens
 * regardless. Instead, a separator is inserted into each marker before the chat template is
 * rendered, and the prompt is tokenized in parts, split at the separators. The template does not
 * recognize such a marker either.
 */
public final class MarkerEscaper {
    /** A Unicode noncharacter. */
    private static final String SEPARATOR = "\uFDD0";

    /** The separator as a template prints it with {@code repr} or {@code ensure_ascii}. */
    private static final String ESCAPED_SEPARATOR = "\\ufdd0";

    private static final Pattern SEPARATORS =
            Pattern.compile(SEPARATOR + "|" + Pattern.quote(ESCAPED_SEPARATOR));

    private final Vocabulary vocabulary;
    private final Markers markers;
    private final Optional<ReasoningTags> reasoning;

    MarkerEscaper(Vocabulary vocabulary, Optional<ReasoningTags> reasoning) {
        this.vocabulary = vocabulary;
        this.markers = vocabulary.markers();
        this.reasoning = reasoning;
    }

    public static MarkerEscaper of(Vocabulary vocabulary, ChatTemplate template) {
        return new MarkerEscaper(vocabulary, ReasoningTags.of(template, vocabulary));
    }

    /** Escapes the markers in a message. Call ids never reach the prompt. */
    public ChatTurn escapeMarkers(ChatTurn turn) {
        return new ChatTurn(
                turn.role(),
                turn.role().equals("assistant")
                        ? escapeAssistant(turn.content())
                        : escape(turn.content()),
                turn.calls().stream().map(this::escapeMarkers).toList(),
                turn.callId(),
                escape(turn.reasoning()));
    }

    private ChatTurn.Call escapeMarkers(ChatTurn.Call call) {
        return new ChatTurn.Call(call.id(), escape(call.name()), escapeJson(call.arguments()));
    }

    /** Escapes the markers in tool definitions. */
    public List<Tool> escapeMarkers(List<Tool> tools) {
        return tools.stream()
                .map(tool ->
                        new Tool(
                                escape(tool.name()),
                                escape(tool.description()),
                                escapeJson(tool.parameters())))
                .toList();
    }

    /** Escapes the markers in the keys and values of a JSON object, such as template variables. */
    public Map<String, Object> escapeMarkers(Map<?, ?> object) {
        Map<String, Object> escaped = new LinkedHashMap<>();
        object.forEach((key, value) -> escaped.put(escape(key.toString()), escapeValue(value)));
        return escaped;
    }

    /**
     * Tags around leading reasoning stay markers: clients resend the model's output that way, and
     * templates look for the tags to drop old reasoning.
     */
    private String escapeAssistant(String content) {
        ReasoningTags tags = reasoning.orElse(null);
        if (tags == null || !content.stripLeading().startsWith(tags.begin())) {
            return escape(content);
        }
        int start = content.indexOf(tags.begin()) + tags.begin().length();
        int end = content.indexOf(tags.end(), start);
        if (end < 0) {
            return content.substring(0, start) + escape(content.substring(start));
        }
        return content.substring(0, start)
                + escape(content.substring(start, end))
                + tags.end()
                + escape(content.substring(end + tags.end().length()));
    }

    /** Templates receive parsed JSON, so markers that are written with JSON escapes count too. */
    private String escapeJson(String json) {
        if (TemplateValues.parse(json) instanceof Map<?, ?> object) {
            Map<String, Object> escaped = escapeMarkers(object);
            if (!escaped.equals(object)) {
                return TemplateValues.reserialize(escaped);
            }
        }
        return escape(json);
    }

    private @Nullable Object escapeValue(@Nullable Object value) {
        return switch (value) {
            case String text -> escape(text);
            case Map<?, ?> object -> escapeMarkers(object);
            case List<?> array -> {
                List<@Nullable Object> escaped = new ArrayList<>();
                array.forEach(item -> escaped.add(escapeValue(item)));
                yield escaped;
            }
            case null, default -> value;
        };
    }

    private String escape(String input) {
        String text =
                input.replace(SEPARATOR, "\uFFFD")
                        .replace(ESCAPED_SEPARATOR, "\\ufdd" + SEPARATOR + "0");
        BitSet splits = new BitSet();
        markers.find(text, (marker, start) -> splits.set(start + splitIndex(marker.text())));
        StringBuilder escaped = new StringBuilder();
        int from = 0;
        for (int split = splits.nextSetBit(0); split >= 0; split = splits.nextSetBit(split + 1)) {
            escaped.append(text, from, split).append(SEPARATOR);
            from = split;
        }
        return escaped.append(text, from, text.length()).toString();
    }

    /** Prefers the end of the first word, where pre-tokenizers split ordinary text anyway. */
    private static int splitIndex(String marker) {
        for (int i = 1; i < marker.length(); i++) {
            if (Character.isLetter(marker.charAt(i - 1)) && !Character.isLetter(marker.charAt(i))) {
                return i;
            }
        }
        return marker.offsetByCodePoints(0, 1);
    }

    /** Removes the separators from a rendered prompt. */
    public static String stripSeparators(String prompt) {
        return SEPARATORS.matcher(prompt).replaceAll("");
    }

    /**
     * Tokenizes a prompt that was rendered from escaped messages.
     *
     * @param addSpecial whether to prepend BOS, if the model uses it
     */
    public int[] tokenize(String prompt, boolean addSpecial) {
        String[] parts = SEPARATORS.split(prompt, -1);
        IntStream.Builder tokens = IntStream.builder();
        IntStream.of(vocabulary.tokenize(parts[0], addSpecial, true)).forEach(tokens);

        for (int i = 1; i < parts.length; i++) {
            IntStream.of(vocabulary.tokenizeContinuation(parts[i], true)).forEach(tokens);
        }
        return tokens.build().toArray();
    }
}
