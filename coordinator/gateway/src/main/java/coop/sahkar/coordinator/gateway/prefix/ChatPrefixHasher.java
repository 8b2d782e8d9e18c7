package coop.sahkar.coordinator.gateway.prefix;

import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.proto.CallReader;
import coop.sahkar.proto.CallRules;
import coop.sahkar.proto.OutputParser;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatCall;
import coop.sahkar.proto.v1.ChatImage;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.ChatTool;
import coop.sahkar.proto.v1.ImagePixels;
import coop.sahkar.proto.v1.Started;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * Hashes the prefixes of a chat, one per message. For a message with tool calls, it hashes the text
 * and the first call as they were parsed for the caller, who sends them back that way. Whitespace
 * in the arguments is ignored because callers may reformat them.
 */
final class ChatPrefixHasher implements PrefixHasher {
    /**
     * How many prefixes before the last response are looked up. All later ones are, since any
     * number of tool results may follow it.
     */
    private static final int MAX_EARLIER_PREFIXES = 16;

    private final Deque<ByteBuffer> prefixHashes = new ArrayDeque<>();
    private final HashChain chain;
    private final Set<String> toolNames = new TreeSet<>();
    private final StringBuilder callName = new StringBuilder();
    private final StringBuilder callArguments = new StringBuilder();
    private @Nullable OutputParser parser;
    private boolean hasText;

    private ChatPrefixHasher(HashChain chain) {
        this.chain = chain;
    }

    /** Hashes a chat into a chain that already covers the account and the model. */
    static ChatPrefixHasher of(HashChain chain, Chat chat) {
        ChatPrefixHasher hasher = new ChatPrefixHasher(chain);
        for (ChatTool tool : chat.getToolsList()) {
            hasher.toolNames.add(tool.getName());
        }
        for (ChatMessage message : chat.getMessagesList()) {
            if (message.getRole().equals("assistant")) {
                hasher.dropOldPrefixes();
            }
            hasher.beginMessage(message.getRole());
            hasher.addText(message.getContent());
            message.getImagesList().forEach(hasher::addImage);
            if (message.getCallsCount() > 0) {
                ChatCall call = message.getCalls(0);
                hasher.addToolCall(call.getName(), call.getArguments());
            }
            hasher.endMessage();
        }
        hasher.beginMessage("assistant");
        return hasher;
    }

    @Override
    public void onStarted(Started started) {
        if (parser == null) {
            parser =
                    OutputParser.of(
                            started, toolNames.isEmpty() ? null : new CallRules(toolNames, true));
        }
    }

    @Override
    public void appendOutput(String text) {
        if (parser == null) {
            addText(text);
        } else {
            parser.parse(text).parts().forEach(this::addPart);
        }
    }

    @Override
    public ByteBuffer finish() {
        if (parser != null) {
            parser.end().parts().forEach(this::addPart);
        }
        if (!callName.isEmpty()) {
            addToolCall(callName.toString(), callArguments.toString());
        }
        return chain.nextHash();
    }

    private void addPart(CallReader.Part part) {
        switch (part) {
            case CallReader.Part.Text(String text) -> addText(text);
            case CallReader.Part.Begun(int index, String toolName) when index == 0 ->
                    callName.append(toolName);
            case CallReader.Part.Arguments(int index, String fragment) when index == 0 ->
                    callArguments.append(fragment);
            case CallReader.Part.Begun _, CallReader.Part.Arguments _, CallReader.Part.Ended _ -> {}
        }
    }

    @Override
    public List<ByteBuffer> prefixHashes() {
        return List.copyOf(prefixHashes);
    }

    private void beginMessage(String role) {
        chain.nextHash();
        chain.updateWithLength(role);
        hasText = false;
    }

    /**
     * Ignores leading whitespace, which the caller does not receive if only a tool call follows.
     */
    private void addText(String text) {
        String stripped = hasText ? text : text.stripLeading();
        hasText |= !stripped.isEmpty();
        chain.update(stripped);
    }

    private void addToolCall(String toolName, String argumentsJson) {
        chain.updateWithLength(toolName);
        chain.updateWithLength(Json.compact(argumentsJson));
    }

    /** Ends the hash of the text first, so that no text can imitate an image. */
    private void addImage(ChatImage image) {
        ImagePixels pixels = image.getPixels();
        chain.nextHash();
        chain.updateWithLength(
                "image %d %d %d"
                        .formatted(image.getOffset(), pixels.getWidth(), pixels.getHeight()));
        chain.update(pixels.getData().asReadOnlyByteBuffer());
    }

    private void endMessage() {
        prefixHashes.addFirst(chain.nextHash());
    }

    private void dropOldPrefixes() {
        while (prefixHashes.size() > MAX_EARLIER_PREFIXES) {
            prefixHashes.removeLast();
        }
    }
}
