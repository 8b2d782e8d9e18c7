package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.CallReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * What an answer of {@code /v1/messages} consists of, as it grows: blocks of text and calls of
 * tools, one after the other. Owned by whoever writes the answer.
 */
final class AnthropicBlocks {
    private static final String THOUGHT = "thinking";
    private static final String SIGNATURE = "signature";

    private final String name;
    private final boolean thinking;
    private final ArrayNode content = Json.array();
    private final StringBuilder grown = new StringBuilder();

    /** Blanks that may stand before a call: its readers refuse blocks of blanks. */
    private final StringBuilder blanks = new StringBuilder();

    private @Nullable ObjectNode open;
    private boolean called;

    /**
     * @param name what the ids of calls are made of
     * @param thinking whether thoughts are told
     */
    AnthropicBlocks(String name, boolean thinking) {
        this.thinking = thinking;
        this.name = name;
    }

    /** The answer goes on; gives the events that say so. */
    List<ObjectNode> take(OutputParser.Chunk more) {
        List<ObjectNode> events = new ArrayList<>();
        if (thinking && !more.thought().isEmpty()) {
            think(more.thought(), events);
        }
        for (CallReader.Part part : more.parts()) {
            switch (part) {
                case CallReader.Part.Text(String text) -> text(text, events);
                case CallReader.Part.Begun(_, String function) -> call(function, events);
                case CallReader.Part.Arguments(_, String arguments) -> {
                    grown.append(arguments);
                    delta("input_json_delta", "partial_json", arguments, events);
                }
                case CallReader.Part.Ended _ -> close(events);
            }
        }
        return events;
    }

    /** The answer is complete; it has at least one block. */
    List<ObjectNode> end() {
        List<ObjectNode> events = new ArrayList<>();
        if (content.isEmpty()) {
            begin(Json.object().put("type", "text").put("text", ""), events);
        }
        close(events);
        return events;
    }

    /** All blocks; the answer must have ended. */
    ArrayNode content() {
        return content;
    }

    /** Whether a tool is called. */
    boolean called() {
        return called;
    }

    private void think(String more, List<ObjectNode> events) {
        if (open == null) {
            ObjectNode block = Json.object().put("type", THOUGHT);
            begin(block.put(THOUGHT, "").put(SIGNATURE, ""), events);
        }
        grown.append(more);
        delta("thinking_delta", THOUGHT, more, events);
    }

    private void text(String more, List<ObjectNode> events) {
        if (open != null && open.has(THOUGHT)) {
            close(events);
        }
        boolean goesOn = open != null;
        if (!goesOn && more.isBlank()) {
            blanks.append(more);
            return;
        }
        if (!goesOn) {
            begin(Json.object().put("type", "text").put("text", ""), events);
        }
        String all = blanks + more;
        blanks.setLength(0);
        grown.append(all);
        delta("text_delta", "text", all, events);
    }

    private void call(String function, List<ObjectNode> events) {
        close(events);
        called = true;
        ObjectNode block = Json.object().put("type", "tool_use");
        block.put("id", "toolu_" + name + "_" + content.size());
        block.put("name", function);
        block.putObject("input");
        block.putObject("caller").put("type", "direct");
        begin(block, events);
    }

    private void begin(ObjectNode block, List<ObjectNode> events) {
        content.add(block);
        open = block;
        grown.setLength(0);
        events.add(event("content_block_start").set("content_block", block.deepCopy()));
    }

    private void delta(String type, String field, String more, List<ObjectNode> events) {
        ObjectNode event = event("content_block_delta");
        event.putObject("delta").put("type", type).put(field, more);
        events.add(event);
    }

    private void close(List<ObjectNode> events) {
        ObjectNode block = open;
        blanks.setLength(0);
        if (block == null) {
            return;
        }
        if (block.has("input")) {
            block.set("input", input(grown.toString()));
        } else if (block.has(THOUGHT)) {
            block.put(THOUGHT, grown.toString());
            delta("signature_delta", SIGNATURE, "", events); // its readers wait for one
        } else {
            block.put("text", grown.toString());
        }
        events.add(event("content_block_stop"));
        open = null;
    }

    /** Arguments as the model wrote them; those that were cut off cannot be told whole. */
    private static ObjectNode input(String arguments) {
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
