package coop.sahkar.worker.prompt;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.proto.JsonEnd;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Translates a streamed completion so that its tool calls use {@link
 * coop.sahkar.proto.CallSyntax#TAGGED}, whatever format the model writes. Text that only resembles
 * a call, or names a tool that was not offered, passes through unchanged.
 *
 * <p>Strings in this class hold one byte of UTF-8 per char: markers match just as well, and
 * characters split across tokens need no special handling.
 */
@SuppressWarnings("JdkObsolete") // hitEnd: the text is a stream
final class ToolCallTranslator implements Detokenizer {
    private enum State {
        /** In text, where a call may begin. */
        TEXT,
        /** In a call, before a value or after the last one. */
        KEY,
        /** In a string value. */
        STRING_VALUE,
        /** In a value that is not a string, or whose type is known only once it is complete. */
        VALUE,
        /** In a value that may have nested elements. */
        XML,
        /** In arguments that are already JSON. */
        JSON,
        /** In arguments in source code syntax. */
        CODE,
        /** After a call. */
        AFTER_CALL
    }

    /** How formats declare that a value is a string. */
    private static final Set<String> STRING_TYPES = Set.of("true", "string");

    private final Detokenizer delegate;
    private final ToolCallFormat format;
    private final Map<String, ToolArgumentTypes> tools = new HashMap<>();
    private final StringBuilder pending = new StringBuilder();
    private final StringBuilder output = new StringBuilder();
    private State state = State.TEXT;
    private ToolArgumentTypes types = new ToolArgumentTypes(new Tool("", "", ""));
    private JsonEnd jsonEnd = new JsonEnd();
    private CodeArgumentParser codeParser = new CodeArgumentParser();
    private XmlArgumentParser xmlParser = new XmlArgumentParser(types, "");
    private String key = "";
    private boolean firstArgument;

    /** How much of the pending text has been searched for the end of a value. */
    private int searched;

    /**
     * Wraps a detokenizer.
     *
     * @param delegate produces the completion as the model writes it
     * @param tools the offered tools
     */
    ToolCallTranslator(Detokenizer delegate, ToolCallFormat format, List<Tool> tools) {
        this.delegate = delegate;
        this.format = format;
        tools.forEach(tool -> this.tools.put(tool.name(), new ToolArgumentTypes(tool)));
    }

    @Override
    public byte[] next(int token) {
        return translate(delegate.next(token), false);
    }

    @Override
    public byte[] flush() {
        return translate(delegate.flush(), true);
    }

    private byte[] translate(byte[] input, boolean endOfStream) {
        pending.append(new String(input, ISO_8859_1));
        while (step(endOfStream)) {
            // Each step moves on to another state.
        }
        byte[] result = output.toString().getBytes(ISO_8859_1);
        output.setLength(0);
        return result;
    }

    /** Processes the current state; true if it moved to another state. */
    private boolean step(boolean endOfStream) {
        return switch (state) {
            case TEXT -> readText(endOfStream);
            case KEY -> readKey(endOfStream);
            case STRING_VALUE -> readStringValue(endOfStream);
            case VALUE -> readValue();
            case XML -> readXml();
            case JSON -> readJson();
            case CODE -> codeParser.read(pending, output) && closeCall("");
            case AFTER_CALL -> readAfterCall(endOfStream);
        };
    }

    private boolean readText(boolean endOfStream) {
        Matcher begin = format.begin.matcher(pending);
        int from = 0;
        while (begin.find(from)) {
            String toolName = begin.group(1);
            if (tools.containsKey(toolName)) {
                int length = begin.end() - begin.start();
                emit(begin.start());
                return openCall(toolName, length);
            }
            from = begin.end();
        }
        emit(endOfStream ? pending.length() : safeLength(format.begin, from));
        return false;
    }

    /** The length of the prefix in which no match can begin, whatever input follows. */
    private int safeLength(Pattern pattern, int from) {
        Matcher matcher = pattern.matcher(pending);
        int index = from;
        while (index < pending.length()) {
            matcher.region(index, pending.length());
            if (!matcher.lookingAt() && matcher.hitEnd()) {
                return index;
            }
            index++;
        }
        return index;
    }

    private void emit(int length) {
        output.append(pending, 0, length);
        pending.delete(0, length);
    }

    private boolean openCall(String toolName, int length) {
        pending.delete(0, length);
        types = tools.getOrDefault(toolName, types);
        firstArgument = true;
        output.append("<tool_call>\n{\"name\": \"").append(toolName).append("\", \"arguments\": ");
        return switch (format.arguments) {
            case VALUES, XML -> {
                output.append('{');
                yield enter(State.KEY);
            }
            case JSON -> {
                jsonEnd = new JsonEnd();
                yield enter(State.JSON);
            }
            case CODE -> {
                output.append('{');
                codeParser = new CodeArgumentParser();
                yield enter(State.CODE);
            }
        };
    }

    private boolean readKey(boolean endOfStream) {
        Matcher begin = format.key.matcher(pending);
        if (begin.lookingAt() && (endOfStream || !begin.hitEnd())) {
            key = decodeUtf8(begin.group(1));
            output.append(firstArgument ? "" : ", ")
                    .append(encodeUtf8(TemplateValues.json(key)))
                    .append(": ");
            firstArgument = false;
            boolean typeDeclared = begin.groupCount() > 1 && begin.group(2) != null;
            boolean isString =
                    typeDeclared ? STRING_TYPES.contains(begin.group(2)) : types.isString(key);
            pending.delete(0, begin.end());
            output.append(isString ? "\"" : "");
            searched = 0;
            if (!isString && format.arguments == ToolCallFormat.Arguments.XML) {
                xmlParser = new XmlArgumentParser(types, key);
                return enter(State.XML);
            }
            return enter(isString ? State.STRING_VALUE : State.VALUE);
        }
        Matcher end = format.end.matcher(pending);
        if (end.lookingAt()) {
            pending.delete(0, end.end());
            return closeCall("}");
        }
        // Anything else ends the call, unless the stream ends here, which means it was truncated.
        return !endOfStream && !begin.hitEnd() && !end.hitEnd() && closeCall("}");
    }

    private boolean readStringValue(boolean endOfStream) {
        Matcher end = format.valueEnd.matcher(pending);
        boolean found = end.find();
        int length =
                found
                        ? end.start()
                        : endOfStream ? pending.length() : safeLength(format.valueEnd, 0);
        output.append(TemplateValues.escape(pending.substring(0, length)))
                .append(found ? "\"" : "");
        pending.delete(0, found ? end.end() : length);
        return found && enter(State.KEY);
    }

    private boolean readValue() {
        Matcher end = format.valueEnd.matcher(pending);
        if (!end.find(searched)) {
            searched = safeLength(format.valueEnd, searched);
            return false;
        }
        output.append(encodeUtf8(types.toJson(key, decodeUtf8(pending.substring(0, end.start())))));
        pending.delete(0, end.end());
        return enter(State.KEY);
    }

    private boolean readXml() {
        String json = xmlParser.read(pending);
        if (json != null) {
            output.append(encodeUtf8(json));
        }
        return json != null && enter(State.KEY);
    }

    private boolean readJson() {
        int length = 0;
        boolean closed = false;
        while (length < pending.length() && !closed) {
            closed = jsonEnd.closes(pending.charAt(length++));
        }
        emit(length);
        return closed && closeCall("");
    }

    private boolean closeCall(String brace) {
        output.append(brace).append("}\n</tool_call>");
        return enter(State.AFTER_CALL);
    }

    private boolean readAfterCall(boolean endOfStream) {
        Matcher next = format.next.matcher(pending);
        if (next.lookingAt() && tools.containsKey(next.group(1))) {
            output.append('\n');
            return openCall(next.group(1), next.end());
        }
        Matcher suffix = format.suffix.matcher(pending);
        boolean found = suffix.lookingAt();
        if (!endOfStream && (next.hitEnd() || suffix.hitEnd())) {
            return false;
        }
        pending.delete(0, found ? suffix.end() : 0);
        return enter(State.TEXT);
    }

    private boolean enter(State next) {
        state = next;
        return true;
    }

    static String decodeUtf8(String bytes) {
        return new String(bytes.getBytes(ISO_8859_1), UTF_8);
    }

    private static String encodeUtf8(String isString) {
        return new String(isString.getBytes(UTF_8), ISO_8859_1);
    }
}
