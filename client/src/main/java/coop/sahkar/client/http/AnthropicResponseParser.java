package coop.sahkar.client.http;

import coop.sahkar.client.Answering;
import coop.sahkar.client.Completion;
import coop.sahkar.client.Completion.FinishReason;
import coop.sahkar.client.TextPiece;
import coop.sahkar.client.json.Json;
import coop.sahkar.client.provider.AnswerEvent;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** Parses one response of Anthropic's Messages API. */
final class AnthropicResponseParser implements Dialect.Reading {
    private final String service;
    private final ReasoningBuffer unreadReasoning = new ReasoningBuffer();
    private final ToolCallAccumulator toolCalls = new ToolCallAccumulator();
    private final SignedReasoning signedReasoning = new SignedReasoning();
    private volatile boolean generating;
    private int promptTokens;
    private int completionTokens;
    private String stopReason = "";

    AnthropicResponseParser(String service) {
        this.service = service;
    }

    @Override
    public List<AnswerEvent> event(String name, String data) throws NotAnAnswer {
        Json event =
                Json.parse(data)
                        .filter(Json::isObject)
                        .orElseThrow(
                                () -> new NotAnAnswer("sent an event that is not a JSON object"));
        return switch (event.get("type").text()) {
            case "message_start" -> onMessageStart(event.get("message"));
            case "content_block_start" -> onBlockStart(event.get("content_block"));
            case "content_block_delta" -> onBlockDelta(event.get("delta"));
            case "message_delta" -> {
                completionTokens = event.get("usage").get("output_tokens").integer();
                setStopReason(event.get("delta").get("stop_reason").text());
                yield List.of(new AnswerEvent.Alive());
            }
            case "message_stop" -> end();
            case "error" ->
                    List.of(
                            new AnswerEvent.Failed(
                                    ErrorResponses.ofStreamError(service, event.get("error"))));
            // Unknown event types may be added at any time; treat them as keep-alives.
            default -> List.of(new AnswerEvent.Alive());
        };
    }

    @Override
    public List<AnswerEvent> whole(Json body) throws NotAnAnswer {
        if (!body.get("type").text().equals("message")) {
            throw new NotAnAnswer("sent JSON that contains no completion");
        }
        List<AnswerEvent> events = new ArrayList<>(onMessageStart(body));
        for (Json block : body.get("content").elements()) {
            events.addAll(onBlockStart(block));
            toolCalls.append(block.get("input").isObject() ? Json.write(block.get("input")) : "");
        }
        completionTokens = body.get("usage").get("output_tokens").integer();
        setStopReason(body.get("stop_reason").text());
        return wholeOr(events, end());
    }

    @Override
    public List<AnswerEvent> end() {
        Optional<FinishReason> reason = FinishReasons.parse(stopReason);
        if (reason.isEmpty()) {
            return List.of(FinishReasons.failure(service, stopReason));
        }
        return List.of(
                new AnswerEvent.Finished(
                        reason.get(),
                        Optional.of(new Completion.Usage(promptTokens, completionTokens)),
                        Optional.empty(),
                        toolCalls.build(service, null, signedReasoning.blocks(), reason.get())));
    }

    @Override
    public boolean isGenerating() {
        return generating;
    }

    @Override
    public String takeReasoning() {
        return unreadReasoning.take();
    }

    private List<AnswerEvent> onMessageStart(Json message) {
        Json usage = message.get("usage");
        promptTokens =
                usage.get("input_tokens").integer()
                        + usage.get("cache_creation_input_tokens").integer()
                        + usage.get("cache_read_input_tokens").integer();
        return List.of(
                new AnswerEvent.Started(
                        new Answering(
                                message.get("id").text(),
                                message.get("model").text(),
                                promptTokens,
                                List.of())));
    }

    private List<AnswerEvent> onBlockStart(Json block) throws NotAnAnswer {
        generating = true;
        String type = block.get("type").text();
        if (type.equals("thinking") || type.equals("redacted_thinking")) {
            signedReasoning.start(block);
        } else if (type.equals("tool_use")) {
            toolCalls.startCall(block.get("id").text(), block.get("name").text());
        }
        unreadReasoning.append(block.get("thinking").text());
        return textEvents(block.get("text").text());
    }

    private List<AnswerEvent> onBlockDelta(Json delta) throws NotAnAnswer {
        if (delta.get("thinking").isPresent() || delta.get("signature").isPresent()) {
            signedReasoning.append(delta);
        }
        toolCalls.append(delta.get("partial_json").text());
        unreadReasoning.append(delta.get("thinking").text());
        return textEvents(delta.get("text").text());
    }

    private static List<AnswerEvent> textEvents(String text) {
        return List.of(
                text.isEmpty()
                        ? new AnswerEvent.Alive()
                        : new AnswerEvent.Piece(new TextPiece(text, -1, 0)));
    }

    private void setStopReason(String value) {
        stopReason = value.isEmpty() ? stopReason : value;
    }
}
