package coop.sahkar.client.http;

import coop.sahkar.client.Answering;
import coop.sahkar.client.Completion;
import coop.sahkar.client.Completion.FinishReason;
import coop.sahkar.client.TextPiece;
import coop.sahkar.client.TokenLogprob;
import coop.sahkar.client.ToolCall;
import coop.sahkar.client.json.Json;
import coop.sahkar.client.provider.AnswerEvent;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.stream.Stream;

/** Parses one OpenAI-format response: chat or raw completion, streamed or not. */
final class OpenAiResponseParser implements Dialect.Reading {
    private final String service;
    private final ReasoningBuffer unreadReasoning = new ReasoningBuffer();
    private final ToolCallAccumulator calls = new ToolCallAccumulator();
    private final SignedReasoning signedReasoning = new SignedReasoning();
    private volatile boolean generating;
    private boolean started;
    private final StringBuilder reasoning = new StringBuilder();
    private boolean hasReasoning;
    private boolean refused;
    private String finishReason = "";
    private volatile OptionalInt reasoningTokens = OptionalInt.empty();
    private Optional<Completion.Usage> usage = Optional.empty();

    OpenAiResponseParser(String service) {
        this.service = service;
    }

    @Override
    public List<AnswerEvent> event(String name, String data) throws NotAnAnswer {
        if (data.strip().equals("[DONE]")) {
            return end();
        }
        Json chunk =
                Json.parse(data)
                        .filter(Json::isObject)
                        .orElseThrow(
                                () -> new NotAnAnswer("sent an event that is not a JSON object"));
        Json error = chunk.get("error");
        if (error.isPresent() || name.equals("error")) {
            Json errorJson = error.isPresent() ? error : chunk;
            return List.of(
                    new AnswerEvent.Failed(ErrorResponses.ofStreamError(service, errorJson)));
        }
        List<AnswerEvent> events = new ArrayList<>();
        emitStarted(chunk, events);
        readUsage(chunk);
        Json choice = chunk.get("choices").get(0);
        if (choice.get("error").isPresent()) {
            return List.of(
                    new AnswerEvent.Failed(
                            ErrorResponses.ofStreamError(service, choice.get("error"))));
        }
        readChoice(choice, choice.get("delta"), events);
        return events;
    }

    @Override
    public List<AnswerEvent> whole(Json body) throws NotAnAnswer {
        if (body.get("error").isPresent()) {
            return List.of(
                    new AnswerEvent.Failed(
                            ErrorResponses.ofStreamError(service, body.get("error"))));
        }
        Json choice = body.get("choices").get(0);
        if (!choice.isObject()) {
            throw new NotAnAnswer("sent JSON that contains no completion");
        }
        List<AnswerEvent> events = new ArrayList<>();
        emitStarted(body, events);
        readUsage(body);
        readChoice(choice, choice.get("message"), events);
        return wholeOr(events, end());
    }

    private void readChoice(Json choice, Json message, List<AnswerEvent> events)
            throws NotAnAnswer {
        calls.add(message.get("tool_calls"));
        readReasoning(message);
        generating |= hasOutput(message);
        String refusal = message.get("refusal").text();
        refused |= !refusal.isEmpty();
        emitText(
                (message.isPresent() ? content(message.get("content")) : choice.get("text").text())
                        + refusal,
                OpenAiLogprobs.parse(choice.get("logprobs")),
                events);
        readFinishReason(choice);
    }

    /** A chunk with only a role or empty fields is a keep-alive. */
    private static boolean hasOutput(Json message) {
        return Stream.of(
                        "content",
                        "reasoning_content",
                        "reasoning",
                        "reasoning_details",
                        "tool_calls")
                .map(message::get)
                .anyMatch(field -> !field.text().isEmpty() || !field.elements().isEmpty());
    }

    /** Extracts the text; content is a string or an array of text and reasoning parts. */
    private static String content(Json content) {
        StringBuilder text = new StringBuilder(content.text());
        content.elements().forEach(part -> text.append(part.get("text").text()));
        return text.toString();
    }

    @Override
    public List<AnswerEvent> end() {
        Optional<FinishReason> reason = FinishReasons.parse(finishReason);
        if (reason.isEmpty()) {
            return List.of(FinishReasons.failure(service, finishReason));
        }
        List<ToolCall> toolCalls =
                calls.build(
                        service,
                        hasReasoning ? reasoning.toString() : null,
                        signedReasoning.blocks(),
                        reason.get());
        FinishReason effectiveReason = reason.get();
        if (refused) {
            effectiveReason = FinishReason.FILTERED;
        } else if (effectiveReason == FinishReason.STOP && !toolCalls.isEmpty()) {
            effectiveReason = FinishReason.TOOL_CALLS;
        }
        return List.of(
                new AnswerEvent.Finished(effectiveReason, usage, Optional.empty(), toolCalls));
    }

    @Override
    public boolean isGenerating() {
        return generating;
    }

    @Override
    public OptionalInt reasoningTokens() {
        return reasoningTokens;
    }

    @Override
    public String takeReasoning() {
        return unreadReasoning.take();
    }

    private void emitStarted(Json chunk, List<AnswerEvent> events) {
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

    private void readUsage(Json chunk) {
        Json usageJson = chunk.get("usage");
        Json reasoned = usageJson.get("completion_tokens_details").get("reasoning_tokens");
        if (reasoned.isPresent()) {
            reasoningTokens = OptionalInt.of(reasoned.integer());
        }
        if (usageJson.isObject()) {
            usage =
                    Optional.of(
                            new Completion.Usage(
                                    usageJson.get("prompt_tokens").integer(),
                                    usageJson.get("completion_tokens").integer(),
                                    usageJson
                                            .get("prompt_tokens_details")
                                            .get("cached_tokens")
                                            .integer(),
                                    false));
        }
    }

    private static void emitText(
            String text, List<TokenLogprob> logprobs, List<AnswerEvent> events) {
        events.add(
                text.isEmpty() && logprobs.isEmpty()
                        ? new AnswerEvent.Alive()
                        : new AnswerEvent.Piece(new TextPiece(text, -1, 0, logprobs)));
    }

    /** DeepSeek needs its reasoning sent back with tool results, even if it was empty. */
    private void readReasoning(Json message) throws NotAnAnswer {
        for (Json detail : message.get("reasoning_details").elements()) {
            signedReasoning.addDetail(detail);
        }
        for (Json part : message.get("content").elements()) {
            unreadReasoning.append(content(part.get("thinking")));
        }
        Json delta = message.get("reasoning_content");
        unreadReasoning.append((delta.isPresent() ? delta : message.get("reasoning")).text());
        if (delta.isPresent()
                && reasoning.length() + delta.text().length() <= ResponseLimits.MAX_EVENT_CHARS) {
            hasReasoning = true;
            reasoning.append(delta.text());
        }
    }

    private void readFinishReason(Json choice) {
        String value = choice.get("finish_reason").text();
        // Some providers send the string "null" instead of null.
        if (!value.isEmpty() && !value.equals("null")) {
            finishReason = value;
        }
    }
}
