package coop.sahkar.worker.prompt;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import coop.sahkar.proto.JsonEnd;
import coop.sahkar.proto.Limits;
import coop.sahkar.worker.stage.Markers;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Translates a response that consists of messages with headers, such as gpt-oss's Harmony format:
 * {@code <|channel|>analysis<|message|>…<|end|><|start|>assistant<|channel|>final<|message|>…}.
 * Muse and Solar Open write variants of it. Reasoning comes out between {@link #REASONING_BEGIN}
 * and {@link #REASONING_END}, and JSON tool calls in {@link coop.sahkar.proto.CallSyntax#TAGGED}.
 *
 * <p>Markers are recognized by token id, so the same text in ordinary tokens stays text. Strings in
 * this class hold one byte of UTF-8 per character.
 */
final class HarmonyTranslator implements Detokenizer {
    static final String REASONING_BEGIN = "<think>";
    static final String REASONING_END = "</think>";

    private static final Pattern CHANNEL =
            Pattern.compile(".*<\\|channel\\|>\\s*(\\w+)", Pattern.DOTALL);
    private static final Pattern RECIPIENT =
            Pattern.compile("\\bto=(functions\\.)?(" + Limits.TOOL_NAME + ")");

    /** Starts a response whose first header names a recipient before any marker. */
    private static final String RECIPIENT_PREFIX = " to=";

    /** The rest of a longer header is ignored. */
    private static final int MAX_HEADER_BYTES = 512;

    /** What a marker does. */
    private enum Role {
        /** Ends a message, or starts the next one. */
        BOUNDARY,
        CHANNEL,
        CONSTRAIN,
        /** Ends the header. */
        BODY,
        /** Ends the header of a reasoning message. */
        REASONING_BODY
    }

    private static final Map<Role, List<String>> MARKERS =
            Map.of(
                    Role.BOUNDARY,
                    List.of(
                            "<|start|>",
                            "<|end|>",
                            "<|call|>",
                            "<|return|>",
                            "<|eom|>",
                            "<|begin|>"),
                    Role.CHANNEL,
                    List.of("<|channel|>"),
                    Role.CONSTRAIN,
                    List.of("<|constrain|>"),
                    Role.BODY,
                    List.of("<|message|>", "<|content|>", "<|tool_calls|>"),
                    Role.REASONING_BODY,
                    List.of("<|think|>"));

    private enum State {
        /** At the start: in a header, or in content if the prompt has already ended the header. */
        START,
        HEADER,
        /** In reasoning or content. */
        TEXT,
        /** In a message to a tool, before its first character other than whitespace. */
        BEFORE_ARGUMENTS,
        ARGUMENTS,
        /** After a call's arguments, or in reasoning after content, which the APIs cannot carry. */
        DROPPED
    }

    private final Detokenizer delegate;
    private final List<String> tools;
    private final Map<Integer, Role> roles = new HashMap<>();
    private final StringBuilder header = new StringBuilder();
    private final StringBuilder output = new StringBuilder();
    private State state = State.START;
    private JsonEnd arguments = new JsonEnd();
    private String tool = "";
    private boolean inReasoning;
    private boolean hasContent;

    /**
     * Wraps a detokenizer.
     *
     * @param delegate detokenizes everything but the markers of this format
     */
    HarmonyTranslator(Detokenizer delegate, Markers markers, List<Tool> tools) {
        this.delegate = delegate;
        this.tools = tools.stream().map(Tool::name).toList();
        MARKERS.forEach((role, names) -> names.forEach(name -> roles.put(markers.id(name), role)));
    }

    @Override
    public byte[] next(int token) {
        switch (roles.get(token)) {
            case null -> read(new String(delegate.next(token), ISO_8859_1));
            case BOUNDARY -> {
                endMessage();
                header.setLength(0);
            }
            case CHANNEL -> {
                endMessage();
                appendHeader("<|channel|>");
            }
            case CONSTRAIN -> appendHeader(" ");
            case BODY -> startBody(false);
            case REASONING_BODY -> startBody(true);
        }
        return drain();
    }

    /** An end-of-generation token is never passed to {@link #next}, so a message may end here. */
    @Override
    public byte[] flush() {
        if (state == State.START) {
            output.append(header);
        }
        endMessage();
        return drain();
    }

    private void read(String piece) {
        switch (state) {
            case START -> start(piece);
            case HEADER -> appendHeader(piece);
            case TEXT -> output.append(piece);
            case BEFORE_ARGUMENTS -> startArguments(piece.stripLeading());
            case ARGUMENTS -> readArguments(piece);
            case DROPPED -> {}
        }
    }

    private void start(String piece) {
        String buffered = header.append(piece).toString();
        if (buffered.startsWith(RECIPIENT_PREFIX)) {
            state = State.HEADER;
        } else if (!RECIPIENT_PREFIX.startsWith(buffered)) {
            output.append(buffered);
            header.setLength(0);
            hasContent = true;
            state = State.TEXT;
        }
    }

    private void appendHeader(String more) {
        if (header.length() < MAX_HEADER_BYTES) {
            header.append(more);
        }
    }

    private void startBody(boolean reasoning) {
        endMessage();
        Matcher channel = CHANNEL.matcher(header);
        boolean analysis = channel.lookingAt() && channel.group(1).equals("analysis");
        Matcher recipient = RECIPIENT.matcher(header);
        String name = recipient.find() ? recipient.group(2) : "user";
        // Muse Spark addresses what it tells the user before a call to "commentary".
        boolean toClient =
                name.equals("user")
                        || name.equals("assistant")
                        || (name.equals("commentary") && !tools.contains(name));
        if (!toClient && (recipient.group(1) != null || tools.contains(name))) {
            tool = name;
            startContent(State.BEFORE_ARGUMENTS);
        } else if (reasoning || analysis || !toClient) { // to itself, or to a built-in tool
            startReasoning();
        } else {
            startContent(State.TEXT);
        }
        header.setLength(0);
    }

    private void startReasoning() {
        if (hasContent) {
            state = State.DROPPED;
            return;
        }
        output.append(inReasoning ? "\n\n" : REASONING_BEGIN);
        inReasoning = true;
        state = State.TEXT;
    }

    private void startContent(State next) {
        output.append(inReasoning ? REASONING_END : "").append(hasContent ? "\n\n" : "");
        inReasoning = false;
        hasContent = true;
        state = next;
    }

    /** A body that is not JSON is left to a {@link ToolCallTranslator}. */
    private void startArguments(String piece) {
        if (piece.startsWith("{")) {
            output.append("<tool_call>\n{\"name\": \"").append(tool).append("\", \"arguments\": ");
            arguments = new JsonEnd();
            state = State.ARGUMENTS;
        } else if (piece.isEmpty()) {
            return;
        } else {
            state = State.TEXT;
        }
        read(piece);
    }

    private void readArguments(String piece) {
        for (int i = 0; i < piece.length() && state == State.ARGUMENTS; i++) {
            output.append(piece.charAt(i));
            if (arguments.closes(piece.charAt(i))) {
                output.append("}\n</tool_call>");
                state = State.DROPPED;
            }
        }
    }

    private void endMessage() {
        if (state == State.BEFORE_ARGUMENTS) {
            startArguments("{}");
        }
        state = State.HEADER;
    }

    private byte[] drain() {
        byte[] bytes = output.toString().getBytes(ISO_8859_1);
        output.setLength(0);
        return bytes;
    }
}
