package coop.sahkar.client.http;

import coop.sahkar.client.Answering;
import coop.sahkar.client.Completion;
import coop.sahkar.client.Completion.FinishReason;
import coop.sahkar.client.TextPiece;
import coop.sahkar.client.ToolCall;
import coop.sahkar.client.json.Json;
import coop.sahkar.client.provider.AnswerEvent;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** Reads one answer in OpenAI's form, streamed or in one piece, of a chat or of a prompt. */
final class OpenAiResponseParser implements Dialect.ResponseParser {
    private final String service;
    private final ToolCallAccumulator calls = new ToolCallAccumulator();
    private boolean started;
    private final StringBuilder thoughts = new StringBuilder();
    private boolean thinks;
    private boolean refuses;
    private String ending = "";
    private Optional<Completion.Usage> usage = Optional.empty();

    OpenAiResponseParser(String service) {
        this.service = service;
    }

    @Override
    public List<AnswerEvent> event(String name, String data) throws MalformedResponseException {
        if (data.strip().equals("[DONE]")) {
            return end();
        }
        Json chunk =
                Json.parse(data)
                        .filter(Json::isObject)
                        .orElseThrow(() ->
                                new MalformedResponseException(
                                        "sent an event that is no JSON object"));
        Json error = chunk.get("error");
        if (error.isPresent() || name.equals("error")) {
            Json said = error.isPresent() ? error : chunk;
            return List.of(new AnswerEvent.Failed(ErrorResponses.inStream(service, said)));
        }
        List<AnswerEvent> events = new ArrayList<>();
        start(chunk, events);
        count(chunk);
        Json choice = chunk.get("choices").get(0);
        if (choice.get("error").isPresent()) {
            return List.of(
                    new AnswerEvent.Failed(ErrorResponses.inStream(service, choice.get("error"))));
        }
        read(choice, choice.get("delta"), events);
        return events;
    }

    @Override
    public List<AnswerEvent> whole(Json body) throws MalformedResponseException {
        if (body.get("error").isPresent()) {
            return List.of(
                    new AnswerEvent.Failed(ErrorResponses.inStream(service, body.get("error"))));
        }
        Json choice = body.get("choices").get(0);
        if (!choice.isObject()) {
            throw new MalformedResponseException("sent JSON without an answer in it");
        }
        List<AnswerEvent> events = new ArrayList<>();
        start(body, events);
        count(body);
        read(choice, choice.get("message"), events);
        return wholeOr(events, end());
    }

    private void read(Json choice, Json message, List<AnswerEvent> events)
            throws MalformedResponseException {
        calls.add(message.get("tool_calls"));
        think(message);
        String refusal = message.get("refusal").text();
        refuses |= !refusal.isEmpty();
        text(
                (message.isPresent() ? content(message.get("content")) : choice.get("text").text())
                        + refusal,
                events);
        finish(choice);
    }

    /** Text, or parts of which some are text and others thoughts. */
    private static String content(Json content) {
        StringBuilder text = new StringBuilder(content.text());
        content.elements().forEach(part -> text.append(part.get("text").text()));
        return text.toString();
    }

    @Override
    public List<AnswerEvent> end() {
        Optional<FinishReason> reason = FinishReasons.reason(ending);
        if (reason.isEmpty()) {
            return List.of(FinishReasons.failure(service, ending));
        }
        List<ToolCall> wanted = calls.complete(service, thinks ? thoughts.toString() : null);
        FinishReason why = reason.get();
        if (refuses) {
            why = FinishReason.FILTERED;
        } else if (why == FinishReason.STOP && !wanted.isEmpty()) {
            why = FinishReason.TOOL_CALLS;
        }
        return List.of(new AnswerEvent.Finished(why, usage, Optional.empty(), wanted));
    }

    private void start(Json chunk, List<AnswerEvent> events) {
        if (!started) {
            started = true;
            events.add(
                    new AnswerEvent.Started(
                            new Answering(
                                    chunk.get("id").text(),
                                    chunk.get("model").text(),
                                    0,
                                    List.of())));
        }
    }

    private void count(Json chunk) {
        Json counted = chunk.get("usage");
        if (counted.isObject()) {
            usage =
                    Optional.of(
                            new Completion.Usage(
                                    counted.get("prompt_tokens").integer(),
                                    counted.get("completion_tokens").integer(),
                                    counted.get("prompt_tokens_details")
                                            .get("cached_tokens")
                                            .integer(),
                                    false));
        }
    }

    private static void text(String text, List<AnswerEvent> events) {
        events.add(
                text.isEmpty()
                        ? new AnswerEvent.Alive()
                        : new AnswerEvent.Piece(new TextPiece(text, -1, 0)));
    }

    /** DeepSeek wants its thoughts back with the results of tools, also when it had none. */
    private void think(Json message) {
        Json more = message.get("reasoning_content");
        if (more.isPresent()
                && thoughts.length() + more.text().length() <= ResponseLimits.MAX_EVENT_CHARS) {
            thinks = true;
            thoughts.append(more.text());
        }
    }

    private void finish(Json choice) {
        String said = choice.get("finish_reason").text();
        // Some say "null" for null.
        if (!said.isEmpty() && !said.equals("null")) {
            ending = said;
        }
    }
}
