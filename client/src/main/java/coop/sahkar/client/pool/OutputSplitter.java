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
    private final Set<String> toolNames;
    private final CalledFunctions calledTools = new CalledFunctions();
    private @Nullable CallReader reader;
    private @Nullable OutputParser parser;
    private final StringBuilder reasoning = new StringBuilder();
    private final StringBuilder answer = new StringBuilder();
    private boolean started;
    private String requestId = "";

    OutputSplitter(List<Tool> tools) {
        toolNames = tools.stream().map(Tool::name).collect(Collectors.toUnmodifiableSet());
    }

    /** Creates the parsers for the model's syntax. Ignores the repeated event after a failover. */
    void onStarted(Started event) {
        if (!started) {
            started = true;
            CallRules rules = toolNames.isEmpty() ? null : new CallRules(toolNames, true);
            reader = rules == null ? null : rules.reader(event);
            parser = OutputParser.of(event, rules);
            requestId = event.getRequestId();
        }
    }

    /** Parses more output and returns the part that is content. */
    String read(String chunk) {
        collect(OutputParser.parseOrText(parser, chunk));
        return reader == null ? chunk : text(reader.read(chunk));
    }

    /** Ends parsing and returns the content that was held back. */
    String flush() {
        if (parser != null) {
            collect(parser.end());
        }
        return reader == null ? "" : text(reader.end());
    }

    private void collect(OutputParser.Chunk chunk) {
        reasoning.append(chunk.reasoning());
        answer.append(text(chunk.parts()));
        chunk.parts().stream()
                .filter(part -> !(part instanceof CallReader.Part.Text))
                .forEach(calledTools::add);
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
