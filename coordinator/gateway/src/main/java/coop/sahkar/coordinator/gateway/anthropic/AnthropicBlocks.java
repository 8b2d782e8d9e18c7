package coop.sahkar.coordinator.gateway.anthropic;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.request.ReasoningCipher;
import coop.sahkar.proto.CallReader;
import coop.sahkar.proto.OutputParser;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Builds the content blocks of a {@code /v1/messages} response (thinking, text and tool use) as the
 * generation proceeds. Confined to the writer of the response.
 */
final class AnthropicBlocks {
    private static final String THINKING = "thinking";
    private static final String SIGNATURE = "signature";

    private final String idSuffix;
    private final boolean includeThinking;
    private final @Nullable ReasoningCipher cipher;
    private final ArrayNode content = Json.array();
    private final StringBuilder blockText = new StringBuilder();

    /** Whitespace that may precede a tool call; held back because clients reject blank blocks. */
    private final StringBuilder pendingWhitespace = new StringBuilder();

    private @Nullable ObjectNode openBlock;
    private boolean hasToolCall;

    /**
     * Creates an empty response.
     *
     * @param idSuffix the random part of tool call ids
     * @param includeThinking whether to include reasoning
     * @param cipher moves the reasoning into its block's signature; null to show it
     */
    AnthropicBlocks(String idSuffix, boolean includeThinking, @Nullable ReasoningCipher cipher) {
        this.cipher = cipher;
        this.includeThinking = includeThinking;
        this.idSuffix = idSuffix;
    }

    /** Appends parsed output and returns its stream events. */
    List<ObjectNode> append(OutputParser.Chunk chunk) {
        List<ObjectNode> events = new ArrayList<>();
        if (includeThinking && !chunk.reasoning().isEmpty()) {
            appendThinking(chunk.reasoning(), events);
        }
        for (CallReader.Part part : chunk.parts()) {
            switch (part) {
                case CallReader.Part.Text(String text) -> appendText(text, events);
                case CallReader.Part.Begun(_, String toolName) -> startToolUse(toolName, events);
                case CallReader.Part.Arguments(_, String arguments) -> {
                    blockText.append(arguments);
                    addDelta("input_json_delta", "partial_json", arguments, events);
                }
                case CallReader.Part.Ended _ -> closeBlock(events);
            }
        }
        return events;
    }

    /** Ends the response, which always has at least one block, and returns the final events. */
    List<ObjectNode> end() {
        List<ObjectNode> events = new ArrayList<>();
        if (content.isEmpty()) {
            startBlock(Json.object().put("type", "text").put("text", ""), events);
        }
        closeBlock(events);
        return events;
    }

    /** Returns all blocks. Call {@link #end} first. */
    ArrayNode content() {
        return content;
    }

    boolean hasToolCall() {
        return hasToolCall;
    }

    private void appendThinking(String fragment, List<ObjectNode> events) {
        if (openBlock == null) {
            ObjectNode block = Json.object().put("type", THINKING);
            startBlock(block.put(THINKING, "").put(SIGNATURE, ""), events);
        }
        blockText.append(fragment);
        if (cipher == null) {
            addDelta("thinking_delta", THINKING, fragment, events);
        }
    }

    private void appendText(String fragment, List<ObjectNode> events) {
        if (openBlock != null && openBlock.has(THINKING)) {
            closeBlock(events);
        }
        boolean blockOpen = openBlock != null;
        if (!blockOpen && fragment.isBlank()) {
            pendingWhitespace.append(fragment);
            return;
        }
        if (!blockOpen) {
            startBlock(Json.object().put("type", "text").put("text", ""), events);
        }
        String all = pendingWhitespace + fragment;
        pendingWhitespace.setLength(0);
        blockText.append(all);
        addDelta("text_delta", "text", all, events);
    }

    private void startToolUse(String toolName, List<ObjectNode> events) {
        closeBlock(events);
        hasToolCall = true;
        ObjectNode block = Json.object().put("type", "tool_use");
        block.put("id", "toolu_" + idSuffix + "_" + content.size());
        block.put("name", toolName);
        block.putObject("input");
        block.putObject("caller").put("type", "direct");
        startBlock(block, events);
    }

    private void startBlock(ObjectNode block, List<ObjectNode> events) {
        content.add(block);
        openBlock = block;
        blockText.setLength(0);
        events.add(event("content_block_start").set("content_block", block.deepCopy()));
    }

    private void addDelta(String type, String field, String fragment, List<ObjectNode> events) {
        ObjectNode event = event("content_block_delta");
        event.putObject("delta").put("type", type).put(field, fragment);
        events.add(event);
    }

    private void closeBlock(List<ObjectNode> events) {
        ObjectNode block = openBlock;
        pendingWhitespace.setLength(0);
        if (block == null) {
            return;
        }
        if (block.has("input")) {
            block.set("input", parseInput(blockText.toString()));
        } else if (block.has(THINKING)) {
            String reasoning = blockText.toString();
            String signature = cipher == null ? "" : cipher.encrypt(reasoning);
            block.put(THINKING, cipher == null ? reasoning : "").put(SIGNATURE, signature);
            addDelta("signature_delta", SIGNATURE, signature, events); // clients expect a signature
        } else {
            block.put("text", blockText.toString());
        }
        events.add(event("content_block_stop"));
        openBlock = null;
    }

    /** Parses the model's tool arguments; truncated arguments yield an empty object. */
    private static ObjectNode parseInput(String arguments) {
        try {
            return Json.object(arguments.getBytes(StandardCharsets.UTF_8));
        } catch (InvalidRequestException malformed) {
            return Json.object();
        }
    }

    private ObjectNode event(String type) {
        return Json.object().put("type", type).put("index", content.size() - 1);
    }
}
