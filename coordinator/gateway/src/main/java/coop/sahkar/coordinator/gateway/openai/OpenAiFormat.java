package coop.sahkar.coordinator.gateway.openai;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import coop.sahkar.coordinator.gateway.completion.ApiFormat;
import coop.sahkar.coordinator.gateway.completion.ProgressEvents;
import coop.sahkar.coordinator.gateway.completion.PromptProgress;
import coop.sahkar.coordinator.gateway.core.GatewayTimeouts;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.generation.GenerationRun;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.gateway.http.ServerSentEvents;
import coop.sahkar.proto.CallReader;
import coop.sahkar.proto.CallRules;
import coop.sahkar.proto.CalledFunctions;
import coop.sahkar.proto.OutputParser;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Started;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ObjectNode;

/** Writes completions in OpenAI's format; streams are server-sent events. */
public final class OpenAiFormat implements ApiFormat {
    private static final HttpData DONE = HttpData.ofUtf8("data: [DONE]\n\n");

    private final int[] textOffsets;
    private final @Nullable CallRules rules;
    private final @Nullable OutputParser[] parsers;
    private final boolean multiplePrompts;
    private final boolean hidesReasoning;
    private final @Nullable ProgressEvents progressEvents;
    private final @Nullable PromptProgress progress;
    private CompletionJson completionJson;

    /**
     * Creates a format in which each choice may have its own prompt.
     *
     * @param progressEvents the source of progress events; null for none
     * @param progress reports prefill progress; null if the client did not ask for it
     */
    OpenAiFormat(
            CompletionJson completionJson,
            int choices,
            @Nullable CallRules rules,
            boolean multiplePrompts,
            boolean hidesReasoning,
            @Nullable ProgressEvents progressEvents,
            @Nullable PromptProgress progress) {
        this.progressEvents = progressEvents;
        this.progress = progress;
        this.multiplePrompts = multiplePrompts;
        this.hidesReasoning = hidesReasoning;
        this.completionJson = completionJson;
        this.textOffsets = new int[choices];
        this.rules = rules;
        this.parsers = new OutputParser[choices];
    }

    @Override
    public Optional<String> responseId() {
        return Optional.of(completionJson.id());
    }

    @Override
    public void onStarted(Started started) {
        completionJson = completionJson.withModel(started.getModelId());
        for (int i = 0; completionJson.chat() && i < parsers.length; i++) {
            parsers[i] = parsers[i] == null ? OutputParser.of(started, rules) : parsers[i];
        }
    }

    @Override
    public boolean hasMultiplePrompts() {
        return multiplePrompts;
    }

    @Override
    public MediaType streamContentType() {
        return MediaType.EVENT_STREAM;
    }

    @Override
    public HttpData ping(String reason) {
        return progressEvents == null
                ? ApiFormat.pingComment(reason)
                : progressEvents.waitingEvent(reason);
    }

    @Override
    public void onRunBegin(GenerationRun run) {
        if (progressEvents != null) {
            progressEvents.onRunBegin(run);
        }
    }

    @Override
    public GatewayTimeouts timeouts(GatewayTimeouts defaults) {
        return progressEvents == null ? defaults : ProgressEvents.withFastPings(defaults);
    }

    @Override
    public List<HttpData> progressEvents(GenerationEvent event) {
        List<HttpData> events =
                new ArrayList<>(
                        progressEvents == null ? List.of() : progressEvents.eventsFor(event));
        ObjectNode progressJson = progress == null ? null : progress.toJson(event);
        if (progressJson != null) {
            events.add(event(completionJson.progressChunk(progressJson)));
        }
        return events;
    }

    @Override
    public List<HttpData> startEvents(int choice) {
        return completionJson.chat() ? List.of(event(completionJson.roleChunk(choice))) : List.of();
    }

    @Override
    public List<HttpData> deltaEvents(int choice, Delta delta) {
        if (delta.getText().isEmpty() && delta.getChancesCount() == 0) {
            return List.of();
        }
        ObjectNode logprobs =
                Logprobs.of(completionJson.chat(), delta.getChancesList(), textOffsets[choice]);
        textOffsets[choice] += Logprobs.textLength(delta.getChancesList());
        OutputParser parser = parsers[choice];
        if (parser == null) {
            return List.of(event(completionJson.textChunk(choice, delta.getText(), logprobs)));
        }
        List<ObjectNode> chunks = chunks(choice, parser.parse(delta.getText()));
        if (logprobs != null) {
            chunks.addFirst(completionJson.textChunk(choice, "", logprobs));
        }
        return chunks.stream().map(OpenAiFormat::event).toList();
    }

    private List<ObjectNode> chunks(int choice, OutputParser.Chunk parsed) {
        List<ObjectNode> chunks = new ArrayList<>();
        if (!hidesReasoning && !parsed.reasoning().isEmpty()) {
            chunks.add(completionJson.reasoningChunk(choice, parsed.reasoning()));
        }
        for (CallReader.Part part : parsed.parts()) {
            switch (part) {
                case CallReader.Part.Text(String text) ->
                        chunks.add(completionJson.textChunk(choice, text, null));
                case CallReader.Part.Begun(int callIndex, String name) ->
                        chunks.add(completionJson.toolCallChunk(choice, callIndex, name));
                case CallReader.Part.Arguments(int callIndex, String arguments) ->
                        chunks.add(completionJson.argumentsChunk(choice, callIndex, arguments));
                case CallReader.Part.Ended _ -> {}
            }
        }
        return chunks;
    }

    @Override
    public List<HttpData> finishEvents(int choice, Finished finished) {
        OutputParser parser = parsers[choice];
        List<ObjectNode> chunks = parser == null ? new ArrayList<>() : chunks(choice, parser.end());
        chunks.add(
                completionJson.finishChunk(
                        choice, finished, parser != null && parser.toolCallCount() > 0));
        return chunks.stream().map(OpenAiFormat::event).toList();
    }

    @Override
    public List<HttpData> endEvents(Finished total) {
        return completionJson.includeUsage()
                ? List.of(event(completionJson.usageChunk(total)), DONE)
                : List.of(DONE);
    }

    /** OpenAI's format is an unnamed event, but LangChain4j reports only one named "error". */
    @Override
    public HttpData errorEvent(Problem problem) {
        String json = Json.write(OpenAiErrors.json(problem));
        return ServerSentEvents.concat(
                ServerSentEvents.event(json), ServerSentEvents.namedEvent("error", json));
    }

    @Override
    public HttpData responseBody(List<Choice> choices, Finished total) {
        List<ObjectNode> parts = new ArrayList<>();
        for (int i = 0; i < choices.size(); i++) {
            Choice choice = choices.get(i);
            var tokenLogprobs =
                    choice.deltas().stream().flatMap(d -> d.getChancesList().stream()).toList();
            ObjectNode logprobs = Logprobs.of(completionJson.chat(), tokenLogprobs, 0);
            CalledFunctions output = new CalledFunctions();
            String reasoning = parseAll(parsers[i], choice.text(), output);
            parts.add(
                    completionJson.responseChoice(
                            i,
                            output,
                            hidesReasoning ? "" : reasoning,
                            choice.finished(),
                            logprobs));
        }
        return HttpData.wrap(Json.bytes(completionJson.response(parts, total)));
    }

    /** Parses a complete output, collects its text and tool calls, and returns its reasoning. */
    public static String parseAll(
            @Nullable OutputParser parser, String text, CalledFunctions output) {
        if (parser == null) {
            output.add(new CallReader.Part.Text(text));
            return "";
        }
        OutputParser.Chunk first = parser.parse(text);
        OutputParser.Chunk rest = parser.end();
        first.parts().forEach(output::add);
        rest.parts().forEach(output::add);
        return first.reasoning() + rest.reasoning();
    }

    @Override
    public HttpResponse errorResponse(Problem problem) {
        return OpenAiErrors.response(problem);
    }

    private static HttpData event(ObjectNode json) {
        return ServerSentEvents.event(Json.bytes(json));
    }
}
