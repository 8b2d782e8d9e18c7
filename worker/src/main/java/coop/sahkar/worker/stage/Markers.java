package coop.sahkar.worker.stage;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.ObjIntConsumer;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The special tokens that give a chat its structure: roles, reasoning tags and tool call
 * delimiters. Immutable.
 *
 * <p>llama.cpp's token type does not identify them. Harmony's markers, Gemma 4's and Qwen's {@code
 * <think>} are USER_DEFINED, which llama.cpp matches in any text. Ordinary text can have that type
 * too: runs of spaces, HTML tags, and words that were added to a vocabulary.
 */
public final class Markers {
    /** The id returned for text that is not a marker. */
    public static final int ABSENT = -1;

    public static final Markers NONE = new Markers(List.of());

    /** A command that users are meant to type, such as GLM's {@code /nothink}. */
    private static final Pattern SOFT_SWITCH = Pattern.compile("/[a-z_]+");

    private static final Pattern BRACKET = Pattern.compile("[<>\\[\\]|｜\u2329\u232A〈〉◁▷]");
    private static final Pattern NAME = Pattern.compile("\\p{L}|<\\|");

    /** Lacks {@code <s>}, which is the BOS token of many vocabularies. */
    private static final Pattern HTML_TAG =
            Pattern.compile(
                    "</?(?:a|b|blockquote|body|br|button|caption|code|dd|div|dl|dt|em|footer|form"
                            + "|h[1-6]|head|header|hr|html|i|iframe|img|label|li|nav|ol|p|pre|script"
                            + "|section|span|strong|style|sub|sup|table|tbody|td|tfoot|th|thead|title"
                            + "|tr|u|ul) ?/?>");

    /**
     * A token that llama.cpp matches by its text before it tokenizes the rest.
     *
     * @param control true for CONTROL and UNKNOWN, false for USER_DEFINED
     */
    public record SpecialToken(int id, String text, boolean control) {
        private boolean isMarker() {
            if (text.isBlank() || text.codePointCount(0, text.length()) < 2) {
                return false;
            }
            return control
                    ? !SOFT_SWITCH.matcher(text).matches()
                    : BRACKET.matcher(text).find()
                            && NAME.matcher(text).find()
                            && !HTML_TAG.matcher(text).matches();
        }
    }

    /** A node of the trie of marker texts. */
    private static final class Node {
        final Map<Character, Node> children = new HashMap<>(2);
        @Nullable SpecialToken marker;
    }

    private final Node root = new Node();
    private final Map<String, Integer> ids = new HashMap<>();

    /** Selects the markers among all special tokens of a vocabulary. */
    public Markers(List<SpecialToken> specialTokens) {
        specialTokens.stream().filter(SpecialToken::isMarker).forEach(this::add);
    }

    private void add(SpecialToken marker) {
        Node node = root;
        for (int i = 0; i < marker.text().length(); i++) {
            node = node.children.computeIfAbsent(marker.text().charAt(i), _ -> new Node());
        }
        node.marker = marker;
        ids.put(marker.text(), marker.id());
    }

    /** The id of the marker with this text, or {@link #ABSENT}. */
    public int id(String text) {
        return ids.getOrDefault(text, ABSENT);
    }

    public boolean contains(String text) {
        return ids.containsKey(text);
    }

    /** Reports each marker in {@code text} with its start index, including overlapping ones. */
    public void find(String text, ObjIntConsumer<SpecialToken> found) {
        for (int start = 0; start < text.length(); start++) {
            Node node = root.children.get(text.charAt(start));
            for (int end = start + 1; node != null; end++) {
                if (node.marker != null) {
                    found.accept(node.marker, start);
                }
                node = end < text.length() ? node.children.get(text.charAt(end)) : null;
            }
        }
    }
}
