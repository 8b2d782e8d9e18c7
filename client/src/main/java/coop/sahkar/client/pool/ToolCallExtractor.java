package coop.sahkar.client.pool;

import coop.sahkar.client.Tool;
import coop.sahkar.client.ToolCall;
import coop.sahkar.proto.CallReader;
import coop.sahkar.proto.CallRules;
import coop.sahkar.proto.CalledFunctions;
import coop.sahkar.proto.v1.Started;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Separates tool calls from the content of a pool's response. Confined to the thread that reads the
 * response.
 */
final class ToolCallExtractor {
    private final Set<String> toolNames;
    private final CalledFunctions calledTools = new CalledFunctions();
    private @Nullable CallReader reader;
    private String requestId = "";

    ToolCallExtractor(List<Tool> tools) {
        toolNames = tools.stream().map(Tool::name).collect(Collectors.toUnmodifiableSet());
    }

    /**
     * Creates the parser for the model's tool call syntax. Ignores the repeated event after a
     * failover.
     */
    void onStarted(Started started) {
        if (reader == null && !toolNames.isEmpty()) {
            reader = new CallRules(toolNames, true).reader(started);
            requestId = started.getRequestId();
        }
    }

    /** Parses more output and returns the part that is content. */
    String read(String chunk) {
        return reader == null ? chunk : collect(reader.read(chunk));
    }

    /** Ends parsing and returns the content that was held back. */
    String flush() {
        return reader == null ? "" : collect(reader.end());
    }

    private String collect(List<CallReader.Part> parts) {
        StringBuilder content = new StringBuilder();
        for (CallReader.Part part : parts) {
            if (part instanceof CallReader.Part.Text textPart) {
                content.append(textPart.text());
            } else {
                calledTools.add(part);
            }
        }
        return content.toString();
    }

    /** Returns the tool calls parsed so far. */
    List<ToolCall> toolCalls() {
        List<ToolCall> calls = new ArrayList<>();
        for (int i = 0; i < calledTools.count(); i++) {
            calls.add(
                    new ToolCall(
                            "call_%s_%s".formatted(requestId, i),
                            calledTools.name(i),
                            calledTools.arguments(i)));
        }
        return calls;
    }
}
