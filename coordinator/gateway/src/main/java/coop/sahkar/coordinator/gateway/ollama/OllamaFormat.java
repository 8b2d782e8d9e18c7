package coop.sahkar.coordinator.gateway.ollama;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import coop.sahkar.coordinator.gateway.completion.ApiFormat;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.http.OllamaErrors;
import coop.sahkar.coordinator.gateway.openai.Logprobs;
import coop.sahkar.coordinator.gateway.openai.OpenAiFormat;
import coop.sahkar.proto.CallReader;
import coop.sahkar.proto.CallRules;
import coop.sahkar.proto.CalledFunctions;
import coop.sahkar.proto.OutputParser;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.Started;
import coop.sahkar.proto.v1.TokenChances;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ObjectNode;

/** Writes a completion in Ollama's format: one choice, streamed as one JSON object per line. */
final class OllamaFormat implements ApiFormat {
    private static final MediaType NDJSON = MediaType.parse("application/x-ndjson");
    private static final long NANOS_PER_MICRO = 1_000;

    private final Time time;
    private final long startNanos;
    private final boolean chat;
    private final boolean hidesReasoning;
    private final String model;
    private final @Nullable CallRules rules;
    private final @Nullable OllamaContext conversation;
    private final long id;
    private final CalledFunctions toolCalls = new CalledFunctions();

    /** Logprobs of streamed tokens whose text has not been sent yet. */
    private final List<TokenChances> pendingLogprobs = new ArrayList<>();

    private @Nullable OutputParser parser;

    /**
     * Creates the format of one response.
     *
     * @param chat true for {@code /api/chat}, false for {@code /api/generate}
     * @param model the model's name
     * @param rules how to recognize tool calls; null if there are no tools
     * @param conversation what the response's {@code context} continues; null to return none
     * @param id a random number, which makes the ids of tool calls unique
     */
    OllamaFormat(
            boolean chat,
            String model,
            @Nullable CallRules rules,
            boolean hidesReasoning,
            @Nullable OllamaContext conversation,
            long id,
            Time time) {
        this.time = time;
        this.startNanos = time.nanoTime();
        this.chat = chat;
        this.model = model;
        this.rules = rules;
        this.hidesReasoning = hidesReasoning;
        this.id = id;
        this.conversation = conversation;
    }

    /** The response to a request without a prompt, which only loads or unloads the model. */
    HttpResponse loadResponse(boolean unload) {
        ObjectNode json = line("");
        json.put("done", true);
        json.put("done_reason", unload ? "unload" : "load");
        return Json.response(200, json);
    }

    /** Keeps the model name, because clients expect the one that they asked for. */
    @Override
    public void onStarted(Started started) {
        parser = parser == null ? OutputParser.of(started, rules) : parser;
    }

    @Override
    public MediaType streamContentType() {
        return NDJSON;
    }

    @Override
    public HttpData ping(String reason) {
        return toNdjson(line("").put("done", false));
    }

    @Override
    public List<HttpData> startEvents(int choice) {
        return List.of();
    }

    @Override
    public List<HttpData> deltaEvents(int choice, Delta delta) {
        pendingLogprobs.addAll(delta.getChancesList());
        if (delta.getText().isEmpty()) {
            return List.of();
        }
        return toLines(OutputParser.parseOrText(parser, delta.getText()));
    }

    /** A tool call is sent only once it is complete. */
    private List<HttpData> toLines(OutputParser.Chunk chunk) {
        List<HttpData> lines = new ArrayList<>();
        if (!hidesReasoning && !chunk.reasoning().isEmpty()) {
            lines.add(contentLine(withThinking(line(""), chunk.reasoning())));
        }
        for (CallReader.Part part : chunk.parts()) {
            toolCalls.add(part);
            if (part instanceof CallReader.Part.Text(String text)) {
                lines.add(contentLine(line(text)));
            } else if (part instanceof CallReader.Part.Ended(int index)) {
                ObjectNode line = line("");
                addCall(line, index);
                lines.add(contentLine(line));
            }
        }
        return lines;
    }

    private HttpData contentLine(ObjectNode line) {
        return toNdjson(withLogprobs(line.put("done", false)));
    }

    private ObjectNode withLogprobs(ObjectNode line) {
        if (!pendingLogprobs.isEmpty()) {
            line.set("logprobs", Logprobs.tokens(pendingLogprobs, false));
            pendingLogprobs.clear();
        }
        return line;
    }

    private ObjectNode withThinking(ObjectNode line, String reasoning) {
        if (!hidesReasoning && !reasoning.isEmpty()) {
            (chat ? (ObjectNode) line.get("message") : line).put("thinking", reasoning);
        }
        return line;
    }

    private void addCall(ObjectNode line, int index) {
        ObjectNode function =
                ((ObjectNode) line.get("message"))
                        .withArray("/tool_calls")
                        .addObject()
                        .put("id", "call_%x_%d".formatted(id, index))
                        .putObject("function")
                        .put("index", index)
                        .put("name", toolCalls.name(index));
        String arguments = toolCalls.arguments(index);
        try {
            function.set("arguments", Json.object(arguments.getBytes(StandardCharsets.UTF_8)));
        } catch (InvalidRequestException malformed) {
            function.put("arguments", arguments);
        }
    }

    @Override
    public List<HttpData> finishEvents(int choice, Finished finished) {
        List<HttpData> lines = new ArrayList<>(parser == null ? List.of() : toLines(parser.end()));
        lines.add(toNdjson(finalLine("", finished)));
        return lines;
    }

    @Override
    public List<HttpData> endEvents(Finished total) {
        return List.of();
    }

    @Override
    public HttpData errorEvent(Problem problem) {
        return toNdjson(OllamaErrors.json(problem));
    }

    @Override
    public HttpData responseBody(List<Choice> choices, Finished total) {
        String text = choices.getFirst().text();
        choices.getFirst()
                .deltas()
                .forEach(delta -> pendingLogprobs.addAll(delta.getChancesList()));
        String reasoning = OpenAiFormat.parseAll(parser, text, toolCalls);
        ObjectNode line = withThinking(finalLine(toolCalls.text(), total), reasoning);
        for (int i = 0; i < toolCalls.count(); i++) {
            addCall(line, i);
        }
        return HttpData.wrap(Json.bytes(line));
    }

    @Override
    public String historyField() {
        return chat ? "messages" : "prompt";
    }

    @Override
    public HttpResponse errorResponse(Problem problem) {
        return OllamaErrors.response(problem);
    }

    private ObjectNode line(String text) {
        ObjectNode json = Json.object();
        json.put("model", model);
        json.put("created_at", time.now().toString());
        if (chat) {
            json.putObject("message").put("role", "assistant").put("content", text);
        } else {
            json.put("response", text);
        }
        return json;
    }

    private ObjectNode finalLine(String text, Finished finished) {
        ObjectNode json = line(text);
        boolean hitLimit = finished.getReason() == FinishReason.FINISH_REASON_LENGTH;
        json.put("done", true);
        json.put("done_reason", hitLimit ? "length" : "stop");
        if (conversation != null) {
            json.set(OllamaContext.FIELD, conversation.encode(toolCalls.text()));
        }
        json.put("total_duration", time.nanoTime() - startNanos);
        json.put("load_duration", 0);
        json.put("prompt_eval_count", finished.getPromptTokens());
        json.put("prompt_eval_cached_count", finished.getReusedTokens());
        json.put("prompt_eval_duration", finished.getFirstTokenMicros() * NANOS_PER_MICRO);
        json.put("eval_count", finished.getCompletionTokens());
        json.put("eval_duration", finished.getDecodeMicros() * NANOS_PER_MICRO);
        return withLogprobs(json);
    }

    private static HttpData toNdjson(ObjectNode json) {
        String line = new String(Json.bytes(json), StandardCharsets.UTF_8);
        return HttpData.ofUtf8(line + "\n");
    }
}
