package coop.sahkar.proto;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Scans the JSON object of one tool call until its name and the start of its arguments are known.
 * Members may come in any order, with {@code "type"} and {@code "id"} among them, and may be nested
 * in {@code "function"}. Any other member means that the object is not a call.
 */
@SuppressWarnings("JdkObsolete") // hitEnd: the text is a stream
final class ToolCallHeader {
    /** A member that is accepted and ignored. A space stands for optional whitespace. */
    private static final String IGNORED =
            "\"type\" : \"function\"|\"id\" : \"[^\"]{0,64}\"|\"(?:arguments|parameters)\" : null";

    /** The rest of one object after the name and the arguments. */
    static final Pattern TRAILER = pattern("(?: , (?:" + IGNORED + ")){0,2} \\}");

    private static final Pattern OPEN = pattern(" \\{");
    private static final Pattern MEMBER =
            pattern(
                    " (?:, )?(?:\"(?:name|function)\" : \"(?<name>"
                            + Limits.TOOL_NAME
                            + ")\"|(?<nested>\"function\" : \\{)"
                            + "|(?<arguments>\"(?:arguments|parameters)\" : (?=\\{))"
                            + "|(?<close>(?=\\}))|"
                            + IGNORED
                            + ")");

    private static final int MAX_MEMBERS = 8;

    /** Arguments that precede the name are buffered, up to this many characters. */
    private static final int MAX_BUFFERED_CHARS = Limits.MAX_PROMPT_BYTES;

    enum Result {
        /** More text is needed. */
        INCOMPLETE,
        NOT_A_CALL,
        /** The name is known, and the arguments start at {@link #length}. */
        ARGUMENTS_FOLLOW,
        /** The name and the {@link #arguments} are known. */
        COMPLETE
    }

    private final boolean requiresArguments;
    private final JsonEnd json = new JsonEnd();
    private String name = "";
    private String arguments = "";
    private int argumentsStart = -1;
    private int length;
    private int members;
    private int depth;

    /**
     * @param requiresArguments whether an object with only a name is ordinary JSON
     */
    ToolCallHeader(boolean requiresArguments) {
        this.requiresArguments = requiresArguments;
    }

    /** Continues the scan. {@code text} starts before the object, and only grows between calls. */
    Result scan(StringBuilder text) {
        while (members <= MAX_MEMBERS) {
            if (argumentsStart >= 0 && arguments.isEmpty() && !bufferArguments(text)) {
                return length > MAX_BUFFERED_CHARS ? Result.NOT_A_CALL : Result.INCOMPLETE;
            }
            Matcher next = (depth == 0 ? OPEN : MEMBER).matcher(text).region(length, text.length());
            if (!next.lookingAt()) {
                return next.hitEnd() ? Result.INCOMPLETE : Result.NOT_A_CALL;
            }
            length = next.end();
            members++;
            if (depth == 0 || next.group("nested") != null) {
                depth++;
            } else if (next.group("close") != null) {
                arguments = "{}";
                return name.isEmpty() || requiresArguments ? Result.NOT_A_CALL : Result.COMPLETE;
            } else if (next.group("name") != null) {
                name = next.group("name");
                if (!arguments.isEmpty()) {
                    return Result.COMPLETE;
                }
            } else if (next.group("arguments") != null) {
                if (!name.isEmpty()) {
                    return Result.ARGUMENTS_FOLLOW;
                }
                argumentsStart = length;
            }
        }
        return Result.NOT_A_CALL;
    }

    /** Returns true once the arguments are complete. */
    private boolean bufferArguments(StringBuilder text) {
        while (length < text.length()) {
            if (json.closes(text.charAt(length++))) {
                arguments = text.substring(argumentsStart, length);
                return true;
            }
        }
        return false;
    }

    String name() {
        return name;
    }

    String arguments() {
        return arguments;
    }

    /** The number of characters scanned. */
    int length() {
        return length;
    }

    /** The number of objects that are open. */
    int depth() {
        return depth;
    }

    private static Pattern pattern(String spaced) {
        return Pattern.compile(spaced.replace(" ", "\\s{0,16}"));
    }
}
