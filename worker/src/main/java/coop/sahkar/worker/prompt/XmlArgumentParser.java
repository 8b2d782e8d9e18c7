package coop.sahkar.worker.prompt;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Converts one argument of a MiniMax M3 tool call to JSON. An object's members are elements named
 * by their keys, and an array's are named {@code item}; only the tool's schema has the types.
 */
final class XmlArgumentParser {
    /** The special token that precedes each tag, so that text needs no escaping. */
    static final String NAMESPACE = "]<]minimax[>[";

    static final String ITEM = "item";

    private static final int MAX_NAME = 128;
    private static final Pattern TAG =
            Pattern.compile(Pattern.quote(NAMESPACE) + "<(/?)([^>\\n]{1," + MAX_NAME + "})>");
    private static final int MAX_TAG_LENGTH = NAMESPACE.length() + "</>".length() + MAX_NAME;

    /**
     * An element that has not been closed; {@code siblings} are the types of its parent's members.
     */
    private record Element(
            String name, ToolArgumentTypes siblings, List<Map.Entry<String, String>> members) {
        String toJson(String text) {
            Set<String> types = siblings.types(name);
            boolean emptyContainer =
                    text.isBlank() && (types.contains("array") || types.contains("object"));
            if (members.isEmpty() && !emptyContainer) {
                return siblings.toJson(name, text);
            }
            boolean onlyItems = members.stream().allMatch(member -> member.getKey().equals(ITEM));
            if (onlyItems && (types.contains("array") || !types.contains("object"))) {
                return members.stream()
                        .map(Map.Entry::getValue)
                        .collect(Collectors.joining(", ", "[", "]"));
            }
            return members.stream()
                    .map(member -> TemplateValues.json(member.getKey()) + ": " + member.getValue())
                    .collect(Collectors.joining(", ", "{", "}"));
        }
    }

    private final Deque<Element> open = new ArrayDeque<>();

    /** No tag begins before this index of the pending input. */
    private int searched;

    /** Starts after the opening tag of the argument with this key. */
    XmlArgumentParser(ToolArgumentTypes types, String key) {
        open.push(new Element(key, types, new ArrayList<>()));
    }

    /**
     * Consumes as much input as possible.
     *
     * @param pending UTF-8 with one byte per char; consumed characters are removed
     * @return the value, once its element is closed; until then null
     */
    @Nullable String read(StringBuilder pending) {
        for (Matcher tag = TAG.matcher(pending); tag.find(searched); ) {
            boolean closes = !tag.group(1).isEmpty();
            String name = ToolCallTranslator.decodeUtf8(tag.group(2));
            String text = ToolCallTranslator.decodeUtf8(pending.substring(0, tag.start()));
            pending.delete(0, tag.end());
            searched = 0;
            Element current = open.element();
            if (!closes) {
                open.push(
                        new Element(
                                name,
                                current.siblings().ofMembers(current.name()),
                                new ArrayList<>()));
                continue;
            }
            open.pop();
            if (open.isEmpty()) {
                return current.toJson(text);
            }
            open.element().members().add(Map.entry(current.name(), current.toJson(text)));
        }
        searched = Math.max(0, pending.length() - MAX_TAG_LENGTH);
        return null;
    }
}
