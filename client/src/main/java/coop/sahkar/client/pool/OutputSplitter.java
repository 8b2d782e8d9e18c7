package coop.sahkar.client.pool;

import coop.sahkar.client.Tool;
import coop.sahkar.client.ToolCall;
import coop.sahkar.proto.CallReader;
import coop.sahkar.proto.CallRules;
import coop.sahkar.proto.CalledFunctions;
import coop.sahkar.proto.OutputParser;
import coop.sahkar.proto.v1.Started;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Splits a pool's output into reasoning, answer and tool calls. The text of the pieces lacks only
 * the calls, so it has a parser of its own. Confined to the thread that reads the response.
 */
final class OutputSplitter {
    /** Marks a {@link ToolCall#signature} as the reasoning that preceded a pool's call. */
    static final String SIGNATURE_PREFIX = "pool-reasoning:";

    private final Set<String> toolNames;
    private final boolean constrained;
    private final CalledFunctions calledTools = new CalledFunctions();
    private @Nullable CallReader reader;
    private @Nullable OutputParser parser;
    private final StringBuilder reasoning = new StringBuilder();
    private final StringBuilder allReasoning = new StringBuilder();
    private final StringBuilder answer = new StringBuilder();
    private boolean started;
    private String requestId = "";

    /**
     * Creates a splitter.
     *
     * @param constrained whether callers parse the text, which must then lack the reasoning too
     */
    OutputSplitter(List<Tool> tools, boolean constrained) {
        this.constrained = constrained;
        toolNames = tools.stream().map(Tool::name).collect(Collectors.toUnmodifiableSet());
    }

    /** Creates the parsers for the model's syntax. Ignores the repeated event after a failover. */
    void onStarted(Started event) {
        if (!started) {
            started = true;
            CallRules rules = toolNames.isEmpty() ? null : new CallRules(toolNames, true);
            reader = rules == null || constrained ? null : rules.reader(event);
            parser = OutputParser.of(event, rules);
            requestId = event.getRequestId();
        }
    }

    /** Parses more output and returns the part that is content. */
    String read(String chunk) {
        String content = collect(OutputParser.parseOrText(parser, chunk));
        if (constrained) {
            return content;
        }
        return reader == null ? chunk : text(reader.read(chunk));
    }

    /** Ends parsing and returns the content that was held back. */
    String flush() {
        String content = parser == null ? "" : collect(parser.end());
        if (constrained) {
            return content;
        }
        return reader == null ? "" : text(reader.end());
    }

    /** Returns the chunk's part of the answer. */
    private String collect(OutputParser.Chunk chunk) {
        String content = text(chunk.parts());
        reasoning.append(chunk.reasoning());
        if (!toolNames.isEmpty()) {
            allReasoning.append(chunk.reasoning());
        }
        answer.append(content);
        chunk.parts().stream()
                .filter(part -> !(part instanceof CallReader.Part.Text))
                .forEach(calledTools::add);
        return content;
    }

    private static String text(List<CallReader.Part> parts) {
        return parts.stream()
                .map(part -> part instanceof CallReader.Part.Text text ? text.text() : "")
                .collect(Collectors.joining());
    }

    String takeReasoning() {
        return take(reasoning);
    }

    String takeAnswer() {
        return take(answer);
    }

    private static String take(StringBuilder buffer) {
        String text = buffer.toString();
        buffer.setLength(0);
        return text;
    }

    /** Returns the tool calls parsed so far; the first carries the reasoning. */
    List<ToolCall> toolCalls() {
        List<ToolCall> calls = new ArrayList<>();
        for (int i = 0; i < calledTools.count(); i++) {
            calls.add(
                    new ToolCall(
                            "call_%s_%s".formatted(requestId, i),
                            calledTools.name(i),
                            calledTools.arguments(i),
                            i > 0 || allReasoning.isEmpty()
                                    ? ""
                                    : SIGNATURE_PREFIX + allReasoning));
        }
        return calls;
    }
}
