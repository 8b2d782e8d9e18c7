package coop.sahkar.proto;

import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A streaming parser that separates tool calls from the text of a completion. Output that only
 * resembles a call, or names a tool that was not offered, is treated as text. Not thread-safe.
 */
@SuppressWarnings("JdkObsolete") // hitEnd: the text is a stream
@Internal
public final class CallReader {
    /** A parsed piece of a completion. */
    public sealed interface Part {
        /** Text to show. */
        record Text(String text) implements Part {}

        /** The start of a tool call. */
        record Begun(int index, String name) implements Part {}

        /** The next fragment of a call's JSON arguments. */
        record Arguments(int index, String more) implements Part {}

        /** The end of a call's arguments. */
        record Ended(int index) implements Part {}
    }

    private enum State {
        /** In text, in which a call may begin. */
        TEXT,
        /** After a call's opening marker, before its arguments. */
        HEADER,
        /** In the arguments. */
        ARGUMENTS,
        /** After the arguments, still inside the call. */
        TRAILER,
        /** After a call. */
        AFTER_CALL,
        /** In text in which only an explicit marker can start a call. */
        PLAIN,
        /** All further output is discarded. */
        DONE
    }

    // Whitespace runs are bounded to keep matching fast.
    private static final Pattern TAG = Pattern.compile("\\s{0,16}<tool_call>");
    private static final Pattern LIST =
            Pattern.compile("\\s{0,16}(?:\\[TOOL_CALLS\\])?\\s{0,16}\\[\\s{0,16}(?=\\{)");
    private static final Pattern BARE =
            Pattern.compile("\\s{0,16}(?:<\\|python_tag\\|>)?\\s{0,16}(?=\\{)");
    private static final Pattern LIST_AFTER_TEXT =
            Pattern.compile("\\s{0,16}\\[TOOL_CALLS\\]\\s{0,16}(?:\\[\\s{0,16})?(?=\\{)");
    private static final Pattern AFTER_TAGGED_CALL =
            Pattern.compile("\\s{0,16}(?:</tool_call>)?\\s{0,16}");
    private static final Pattern AFTER_OTHER_CALL = Pattern.compile("\\s{0,16}[,;\\]]?\\s{0,16}");

    private final CallSyntax syntax;
    private final CallRules rules;
    private final StringBuilder buffer = new StringBuilder();
    private final JsonEnd end = new JsonEnd();
    private State state = State.TEXT;
    private String openingText = "";
    private ToolCallHeader header = new ToolCallHeader(false);

    /** Objects of the current call whose closing brace is still to come. */
    private int openObjects;

    private int calls;

    public CallReader(CallSyntax syntax, CallRules rules) {
        this.syntax = syntax;
        this.rules = rules;
    }

    /** The number of tool calls started so far. */
    public int calls() {
        return calls;
    }

    /** Parses the next chunk of the completion. */
    public List<Part> read(String text) {
        buffer.append(text);
        return parse(false);
    }

    /** Signals the end of the completion and returns the remaining parts. */
    public List<Part> end() {
        return parse(true);
    }

    private List<Part> parse(boolean endOfInput) {
        List<Part> parts = new ArrayList<>();
        while (step(parts, endOfInput)) {
            // Each step advances the state machine.
        }
        return parts;
    }

    /** Returns false when more input is needed. */
    private boolean step(List<Part> parts, boolean endOfInput) {
        return switch (state) {
            case TEXT -> parseText(parts, endOfInput);
            case HEADER -> parseHeader(parts, endOfInput);
            case ARGUMENTS -> parseArguments(parts);
            case TRAILER -> parseTrailer(endOfInput);
            case AFTER_CALL -> parseSeparator(endOfInput);
            case PLAIN ->
                    syntax == CallSyntax.LISTED
                            ? findMarker(LIST_AFTER_TEXT, parts, endOfInput)
                            : emitText(parts, buffer.length());
            case DONE -> {
                buffer.setLength(0);
                yield false;
            }
        };
    }

    private boolean parseText(List<Part> parts, boolean endOfInput) {
        if (syntax == CallSyntax.TAGGED) {
            return findMarker(TAG, parts, endOfInput);
        }
        Matcher opening = (syntax == CallSyntax.LISTED ? LIST : BARE).matcher(buffer);
        if (opening.lookingAt()) {
            return openCall(opening.group());
        }
        return (endOfInput || !opening.hitEnd()) && enter(State.PLAIN);
    }

    private boolean findMarker(Pattern marker, List<Part> parts, boolean endOfInput) {
        Matcher opening = marker.matcher(buffer);
        if (opening.find()) {
            String tag = opening.group();
            emitText(parts, opening.start());
            return openCall(tag);
        }
        int safeLength = 0;
        while (!endOfInput && safeLength < buffer.length()) {
            opening.region(safeLength, buffer.length());
            if (!opening.lookingAt() && opening.hitEnd()) {
                break;
            }
            safeLength++;
        }
        return emitText(parts, endOfInput ? buffer.length() : safeLength);
    }

    private boolean openCall(String opening) {
        buffer.delete(0, opening.length());
        return startHeader(opening);
    }

    /**
     * @param opening the text that precedes the object, which is emitted if that is not a call
     */
    private boolean startHeader(String opening) {
        openingText = opening;
        header = new ToolCallHeader(syntax == CallSyntax.BARE);
        return enter(State.HEADER);
    }

    private boolean parseHeader(List<Part> parts, boolean endOfInput) {
        ToolCallHeader.Result result = header.scan(buffer);
        boolean offered = rules.names().contains(header.name());
        if (result == ToolCallHeader.Result.INCOMPLETE
                && !endOfInput
                && (offered || header.name().isEmpty())) {
            return false;
        }
        boolean complete = result == ToolCallHeader.Result.COMPLETE;
        if (!offered || !(complete || result == ToolCallHeader.Result.ARGUMENTS_FOLLOW)) {
            parts.add(new Part.Text(openingText));
            return enter(syntax == CallSyntax.TAGGED ? State.TEXT : State.PLAIN);
        }
        parts.add(new Part.Begun(calls++, header.name()));
        buffer.replace(0, header.length(), header.arguments());
        openObjects = header.depth();
        return enter(State.ARGUMENTS);
    }

    private boolean parseArguments(List<Part> parts) {
        int length = 0;
        boolean closed = false;
        while (length < buffer.length() && !closed) {
            closed = end.closes(buffer.charAt(length++));
        }
        if (length > 0) {
            parts.add(new Part.Arguments(calls - 1, buffer.substring(0, length)));
            buffer.delete(0, length);
        }
        if (closed) {
            parts.add(new Part.Ended(calls - 1));
            return enter(State.TRAILER);
        }
        return false;
    }

    private boolean parseTrailer(boolean endOfInput) {
        Matcher trailer = ToolCallHeader.TRAILER.matcher(buffer);
        if (trailer.lookingAt()) {
            buffer.delete(0, trailer.end());
            if (--openObjects > 0) {
                return true;
            }
        } else if (trailer.hitEnd() && !endOfInput) {
            return false;
        }
        return enter(rules.parallel() ? State.AFTER_CALL : State.DONE);
    }

    private boolean parseSeparator(boolean endOfInput) {
        boolean tags = syntax == CallSyntax.TAGGED;
        Matcher separator = (tags ? AFTER_TAGGED_CALL : AFTER_OTHER_CALL).matcher(buffer);
        boolean found = separator.lookingAt();
        if (separator.hitEnd() && !endOfInput) {
            return false;
        }
        String between = found ? separator.group() : "";
        buffer.delete(0, between.length());
        if (tags) {
            return enter(State.TEXT);
        }
        boolean another = !buffer.isEmpty() && buffer.charAt(0) == '{';
        return another ? startHeader(between) : enter(State.PLAIN);
    }

    private boolean enter(State next) {
        state = next;
        return true;
    }

    private boolean emitText(List<Part> parts, int length) {
        if (length > 0) {
            parts.add(new Part.Text(buffer.substring(0, length)));
            buffer.delete(0, length);
        }
        return false;
    }
}
