package coop.sahkar.worker.head;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.proto.JsonEnd;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * An answer in which calls of functions stand between the tags of {@link
 * coop.sahkar.proto.CallSyntax#TAGGED}, whatever format the model writes them in. What only looks
 * like a call, or names a function that nobody offered, stays as it is.
 *
 * <p>Bytes are taken for characters: marks are found in them just as well, and no character that is
 * cut in two needs care.
 */
@SuppressWarnings("JdkObsolete") // hitEnd: the text is a stream
final class ToolCallTranslator implements Detokenizer {
    private enum State {
        /** In text, in which a call may begin. */
        TEXT,
        /** In a call, before a value or behind the last. */
        KEY,
        /** In a value that is a text. */
        TEXT_VALUE,
        /** In a value of another kind, or of one that only the whole shows. */
        VALUE,
        /** In arguments that are JSON already. */
        JSON,
        /** In arguments that are written as in a program. */
        CODE,
        /** Behind a call. */
        BEHIND
    }

    private final Detokenizer spelling;
    private final ToolCallFormat format;
    private final Map<String, ToolArgumentTypes> tools = new HashMap<>();
    private final StringBuilder held = new StringBuilder();
    private final StringBuilder said = new StringBuilder();
    private State state = State.TEXT;
    private ToolArgumentTypes types = new ToolArgumentTypes(new Tool("", "", ""));
    private JsonEnd json = new JsonEnd();
    private CodeArgumentParser code = new CodeArgumentParser();
    private String key = "";
    private boolean first;

    /** How far what is held has been searched for the end of a value. */
    private int searched;

    /**
     * @param spelling the answer as the model writes it
     * @param tools what may be called
     */
    ToolCallTranslator(Detokenizer spelling, ToolCallFormat format, List<Tool> tools) {
        this.spelling = spelling;
        this.format = format;
        tools.forEach(tool -> this.tools.put(tool.name(), new ToolArgumentTypes(tool)));
    }

    @Override
    public byte[] next(int token) {
        return translated(spelling.next(token), false);
    }

    @Override
    public byte[] rest() {
        return translated(spelling.rest(), true);
    }

    private byte[] translated(byte[] more, boolean last) {
        held.append(new String(more, ISO_8859_1));
        while (step(last)) {
            // Each step moves on to another state.
        }
        byte[] all = said.toString().getBytes(ISO_8859_1);
        said.setLength(0);
        return all;
    }

    /** Whether there is more to do. */
    private boolean step(boolean last) {
        return switch (state) {
            case TEXT -> text(last);
            case KEY -> key(last);
            case TEXT_VALUE -> textValue(last);
            case VALUE -> value();
            case JSON -> json();
            case CODE -> code.read(held, said) && close("");
            case BEHIND -> behind(last);
        };
    }

    private boolean text(boolean last) {
        Matcher begin = format.begin.matcher(held);
        int from = 0;
        while (begin.find(from)) {
            String function = begin.group(1);
            if (tools.containsKey(function)) {
                int length = begin.end() - begin.start();
                say(begin.start());
                return open(function, length);
            }
            from = begin.end();
        }
        say(last ? held.length() : sure(format.begin, from));
        return false;
    }

    /** How far no match can begin, whatever comes. */
    private int sure(Pattern pattern, int from) {
        Matcher matcher = pattern.matcher(held);
        int sure = from;
        while (sure < held.length()) {
            matcher.region(sure, held.length());
            if (!matcher.lookingAt() && matcher.hitEnd()) {
                return sure;
            }
            sure++;
        }
        return sure;
    }

    private void say(int length) {
        said.append(held, 0, length);
        held.delete(0, length);
    }

    private boolean open(String function, int length) {
        held.delete(0, length);
        types = tools.getOrDefault(function, types);
        first = true;
        said.append("<tool_call>\n{\"name\": \"").append(function).append("\", \"arguments\": ");
        return switch (format.arguments) {
            case VALUES -> {
                said.append('{');
                yield enter(State.KEY);
            }
            case JSON -> {
                json = new JsonEnd();
                yield enter(State.JSON);
            }
            case CODE -> {
                said.append('{');
                code = new CodeArgumentParser();
                yield enter(State.CODE);
            }
        };
    }

    private boolean key(boolean last) {
        Matcher begin = format.key.matcher(held);
        if (begin.lookingAt() && (last || !begin.hitEnd())) {
            key = utf8(begin.group(1));
            said.append(first ? "" : ", ").append(bytes(TemplateValues.json(key))).append(": ");
            first = false;
            boolean told = begin.groupCount() > 1 && begin.group(2) != null;
            boolean text = told ? begin.group(2).equals("true") : types.isText(key);
            held.delete(0, begin.end());
            said.append(text ? "\"" : "");
            searched = 0;
            return enter(text ? State.TEXT_VALUE : State.VALUE);
        }
        Matcher end = format.end.matcher(held);
        if (end.lookingAt()) {
            held.delete(0, end.end());
            return close("}");
        }
        // What is neither ends the call, but for an answer that ends here: that was cut off.
        return !last && !begin.hitEnd() && !end.hitEnd() && close("}");
    }

    private boolean textValue(boolean last) {
        Matcher end = format.valueEnd.matcher(held);
        boolean found = end.find();
        int length = found ? end.start() : last ? held.length() : sure(format.valueEnd, 0);
        said.append(TemplateValues.escaped(held.substring(0, length))).append(found ? "\"" : "");
        held.delete(0, found ? end.end() : length);
        return found && enter(State.KEY);
    }

    private boolean value() {
        Matcher end = format.valueEnd.matcher(held);
        if (!end.find(searched)) {
            searched = sure(format.valueEnd, searched);
            return false;
        }
        said.append(bytes(types.json(key, utf8(held.substring(0, end.start())))));
        held.delete(0, end.end());
        return enter(State.KEY);
    }

    private boolean json() {
        int at = 0;
        boolean closed = false;
        while (at < held.length() && !closed) {
            closed = json.closes(held.charAt(at++));
        }
        say(at);
        return closed && close("");
    }

    private boolean close(String brace) {
        said.append(brace).append("}\n</tool_call>");
        return enter(State.BEHIND);
    }

    private boolean behind(boolean last) {
        Matcher next = format.next.matcher(held);
        if (next.lookingAt() && tools.containsKey(next.group(1))) {
            said.append('\n');
            return open(next.group(1), next.end());
        }
        Matcher behind = format.behind.matcher(held);
        boolean found = behind.lookingAt();
        if (!last && (next.hitEnd() || behind.hitEnd())) {
            return false;
        }
        held.delete(0, found ? behind.end() : 0);
        return enter(State.TEXT);
    }

    private boolean enter(State next) {
        state = next;
        return true;
    }

    private static String utf8(String bytes) {
        return new String(bytes.getBytes(ISO_8859_1), UTF_8);
    }

    private static String bytes(String text) {
        return new String(text.getBytes(UTF_8), ISO_8859_1);
    }
}
