package coop.sahkar.worker.headservice;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.LogitBias;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.ReasoningBudgets;
import coop.sahkar.proto.SamplingRanges;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.RunRequest;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.proto.v1.TextBias;
import coop.sahkar.worker.draft.DraftPrompt;
import coop.sahkar.worker.draft.Drafter;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.prompt.ChatTurn;
import coop.sahkar.worker.prompt.Conversation;
import coop.sahkar.worker.prompt.MarkerEscaper;
import coop.sahkar.worker.prompt.ReasoningLimits;
import coop.sahkar.worker.prompt.ReasoningTags;
import coop.sahkar.worker.prompt.RejectedRequestException;
import coop.sahkar.worker.ring.SamplingAdapter;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.Vocabulary;
import java.nio.charset.StandardCharsets;
import java.time.LocalDateTime;
import java.util.List;
import java.util.Optional;

/**
 * A validated and tokenized request, ready for the head's engine.
 *
 * @param prompt at least one token; must not be modified
 * @param committed tokens that a previous head committed after the prompt; must not be modified
 * @param maxTokens maximum tokens after the prompt, including {@code committed}, capped by the
 *     context
 * @param drafter proposes draft tokens
 * @param historyRewritten whether the chat was changed so that its template accepts it
 * @param images the images in the prompt
 */
@SuppressWarnings("ArrayRecordComponent")
public record PreparedRequest(
        Sampling sampling,
        int[] prompt,
        int[] committed,
        int maxTokens,
        List<String> stops,
        Drafter drafter,
        boolean historyRewritten,
        ChatImages.Tokenized images) {

    /** How a chat's prompt ends. */
    enum Ending {
        /** With the last message. */
        LAST_MESSAGE,
        /** With the start of an assistant message. */
        GENERATION_PROMPT,
        /** With the start of an assistant message, and the text that skips its reasoning. */
        SKIPPED_REASONING;

        static Ending of(GenerateRequest request, HeadHost.HeadModel model) {
            return reasoningTags(request, model).isPresent()
                    ? GENERATION_PROMPT
                    : SKIPPED_REASONING;
        }
    }

    /** A tokenized prompt. */
    record Prompt(ChatImages.Tokenized content, boolean historyRewritten) {
        Prompt(int[] tokens) {
            this(ChatImages.Tokenized.ofText(tokens), false);
        }

        int[] tokens() {
            return content.tokens();
        }
    }

    /**
     * Validates a request and tokenizes its prompt.
     *
     * @param ticket the granted route and limits
     * @param now the date that some chat templates insert
     */
    public static PreparedRequest of(
            RunRequest run, Ticket ticket, HeadHost.HeadModel model, LocalDateTime now)
            throws RejectedRequestException {
        GenerateRequest request = run.getRequest();
        Vocabulary vocabulary = model.vocabulary();
        checkRanges(request);
        SamplingMessage requested =
                withTextBias(vocabulary, sampling(request, model.chatTemplate()));
        Sampling sampling =
                SamplingAdapter.fromWire(withEndTokens(vocabulary, requested)).under(ticket);
        Optional<Problem> outOfRange = SamplingAdapter.check(sampling, vocabulary.size());
        if (outOfRange.isPresent()) {
            throw new RejectedRequestException(outOfRange.get());
        }
        checkStops(request.getStopList());
        Ending ending = Ending.of(request, model);
        Prompt tokenized = prompt(request, model, now, ending);
        int[] prompt = tokenized.tokens();
        if (!tokenized.content().tiles().isEmpty() && !ticket.images()) {
            throw rejected(
                    "messages",
                    "The ticket allows no images; send the request through a coordinator.");
        }
        int[] committed = committed(run, vocabulary);
        int available = Math.min(model.contextLength(), ticket.maxPositions()) - prompt.length;
        if (available < 1 || committed.length > available) {
            throw new RejectedRequestException(
                    contextExceeded(prompt.length, committed.length, available + prompt.length));
        }
        int requestedTokens =
                request.getMaxTokens() == 0 ? Integer.MAX_VALUE : request.getMaxTokens();
        if (requestedTokens < 0) {
            throw rejected("max_tokens", "max_tokens must be 0 (as many as fit) or positive.");
        }
        int limit = Math.min(requestedTokens, available);
        if (committed.length > limit) {
            throw rejected(
                    "max_tokens",
                    "%d tokens are committed already and max_tokens is %d."
                            .formatted(committed.length, limit));
        }
        return new PreparedRequest(
                withReasoningLimit(sampling.startingAt(prompt.length), request, prompt, model),
                prompt,
                committed,
                limit,
                List.copyOf(request.getStopList()),
                drafter(request, prompt, vocabulary, draftPrompt(request, now, ending)),
                tokenized.historyRewritten(),
                tokenized.content());
    }

    private static Sampling withReasoningLimit(
            Sampling sampling, GenerateRequest request, int[] prompt, HeadHost.HeadModel model) {
        Optional<Sampling.ReasoningLimit> limit =
                ReasoningLimits.of(request, prompt, model.chatTemplate(), model.vocabulary());
        return sampling.toBuilder().reasoningLimit(limit.orElse(null)).build();
    }

    /** The tags of the reasoning that may precede the content; empty if none can. */
    static Optional<ReasoningTags> reasoningTags(
            GenerateRequest request, HeadHost.HeadModel model) {
        return ReasoningTags.of(model.chatTemplate(), model.vocabulary())
                .filter(tags ->
                        request.hasChat() && ReasoningLimits.allowsReasoning(request, tags));
    }

    private static DraftPrompt draftPrompt(
            GenerateRequest request, LocalDateTime now, Ending ending) {
        if (!request.hasChat()) {
            return DraftPrompt.NONE;
        }
        return (vocabulary, template) -> {
            MarkerEscaper typed = MarkerEscaper.of(vocabulary, template);
            try {
                ChatImages images = new ChatImages(request.getChat());
                ChatTemplate.Rendered rendered =
                        renderChat(request, images, template, now, ending, typed);
                return typed.tokenize(images.describe(rendered.text()), !rendered.startsWithBos());
            } catch (RejectedRequestException _) {
                return new int[0];
            }
        };
    }

    private static Drafter drafter(
            GenerateRequest request, int[] prompt, Vocabulary vocabulary, DraftPrompt draftPrompt)
            throws RejectedRequestException {
        String prediction = request.getPrediction();
        RejectedRequestException.checkSize(utf8Length(prediction), "prediction");
        List<Integer> forced = request.getSampling().getForcedList();
        int[] tokens =
                prediction.isEmpty()
                        ? forced.stream().mapToInt(Integer::intValue).toArray()
                        : vocabulary.tokenize(prediction, false, false);
        return new Drafter(prompt, draftPrompt, tokens, request.getWithoutDrafts());
    }

    /** Adapts a tool call grammar to this model's tool call syntax. */
    private static SamplingMessage sampling(GenerateRequest request, ChatTemplate template) {
        SamplingMessage requested = request.getSampling();
        return requested.getGrammar().isEmpty() || request.getChat().getToolsCount() == 0
                ? requested
                : requested.toBuilder()
                        .setGrammar(template.callGrammar(requested.getGrammar()))
                        .build();
    }

    private static void checkRanges(GenerateRequest request) throws RejectedRequestException {
        Optional<Problem> outOfRange =
                SamplingRanges.checkTextBias(request.getSampling().getTextBiasList())
                        .or(() -> ReasoningBudgets.check(request.getReasoningBudget()));
        if (outOfRange.isPresent()) {
            throw new RejectedRequestException(outOfRange.get());
        }
    }

    /** Tokenizes the texts of the logit bias and merges their tokens into it. */
    private static SamplingMessage withTextBias(Vocabulary vocabulary, SamplingMessage requested) {
        SamplingMessage.Builder merged = requested.toBuilder().clearTextBias();
        for (TextBias text : requested.getTextBiasList()) {
            for (int token : vocabulary.tokenize(text.getText(), false, false)) {
                float previous = merged.getLogitBiasOrDefault(token, 0);
                merged.putLogitBias(token, LogitBias.combine(previous, text.getBias()));
            }
        }
        return merged.build();
    }

    /** Lists the end-of-generation tokens, which the tail must ban until {@code min_tokens}. */
    private static SamplingMessage withEndTokens(Vocabulary vocabulary, SamplingMessage requested) {
        return requested.getMinTokens() == 0
                ? requested
                : requested.toBuilder().addAllStopTokens(vocabulary.endTokens()).build();
    }

    /** Tokenizes a request's prompt. */
    static Prompt prompt(
            GenerateRequest request, HeadHost.HeadModel model, LocalDateTime now, Ending ending)
            throws RejectedRequestException {
        Prompt prompt =
                switch (request.getInputCase()) {
                    case PROMPT -> {
                        RejectedRequestException.checkSize(
                                utf8Length(request.getPrompt()), "prompt");
                        yield new Prompt(tokenizeRawPrompt(request, model));
                    }
                    case TOKENS -> new Prompt(tokenIds(request.getTokens().getTokensList()));
                    case CHAT -> tokenizeChat(request, model, now, ending);
                    case BATCH, INPUT_NOT_SET ->
                            throw rejected("prompt", "Provide a prompt or chat messages.");
                };
        if (prompt.tokens().length == 0) {
            throw rejected("prompt", "The prompt is empty and the model has no BOS token.");
        }
        return prompt;
    }

    private static int[] tokenIds(List<Integer> tokens) throws RejectedRequestException {
        if (tokens.size() > Limits.MAX_POSITIONS) {
            throw rejected("prompt", "The prompt has more tokens than a session may hold.");
        }
        return tokens.stream().mapToInt(Integer::intValue).toArray();
    }

    /**
     * Parses control tokens in a raw prompt, which may contain chat markup, except for embeddings.
     */
    private static int[] tokenizeRawPrompt(GenerateRequest request, HeadHost.HeadModel model) {
        String text = request.getPrompt();
        boolean parseSpecial = !request.getSampling().getEmbedding();
        boolean startsWithBos = parseSpecial && model.chatTemplate().startsWithBos(text);
        return model.vocabulary().tokenize(text, !startsWithBos, parseSpecial);
    }

    private static Prompt tokenizeChat(
            GenerateRequest request, HeadHost.HeadModel model, LocalDateTime now, Ending ending)
            throws RejectedRequestException {
        MarkerEscaper typed = MarkerEscaper.of(model.vocabulary(), model.chatTemplate());
        ChatImages images = new ChatImages(request.getChat());
        ChatTemplate.Rendered rendered =
                renderChat(request, images, model.chatTemplate(), now, ending, typed);
        return new Prompt(
                images.tokenize(rendered.text(), !rendered.startsWithBos(), typed, model),
                rendered.rewritten());
    }

    /** Renders a chat with the model's template; control token text inside messages is escaped. */
    private static ChatTemplate.Rendered renderChat(
            GenerateRequest request,
            ChatImages images,
            ChatTemplate template,
            LocalDateTime now,
            Ending ending,
            MarkerEscaper typed)
            throws RejectedRequestException {
        Conversation conversation = Conversation.of(images.chat());
        List<ChatTurn> turns = conversation.turns().stream().map(typed::escapeMarkers).toList();
        boolean continuesLast = request.getChat().getContinuesLast();
        List<ChatTurn> completeTurns = continuesLast ? turns.subList(0, turns.size() - 1) : turns;
        String assistantPrefix = continuesLast ? turns.getLast().content() : "";
        return switch (template.render(
                completeTurns,
                typed.escapeMarkers(conversation.tools()),
                ending != Ending.LAST_MESSAGE || continuesLast,
                now,
                typed.escapeMarkers(conversation.values()))) {
            case ChatTemplate.Refused refused ->
                    throw new RejectedRequestException(refused.problem());
            case ChatTemplate.Rendered(String text, boolean startsWithBos, boolean rewritten) ->
                    new ChatTemplate.Rendered(
                            text
                                    + (continuesLast || ending == Ending.SKIPPED_REASONING
                                            ? skipReasoningText(text, template)
                                            : "")
                                    + assistantPrefix,
                            startsWithBos,
                            rewritten);
        };
    }

    private static String skipReasoningText(String prompt, ChatTemplate template) {
        return template.reasoningTags().map(tags -> tags.skipReasoningText(prompt)).orElse("");
    }

    /** The rendered prompt text of a chat. */
    static String chatPromptText(
            GenerateRequest request, HeadHost.HeadModel model, LocalDateTime now, Ending ending)
            throws RejectedRequestException {
        MarkerEscaper typed = MarkerEscaper.of(model.vocabulary(), model.chatTemplate());
        ChatImages images = new ChatImages(request.getChat());
        return images.describe(
                MarkerEscaper.stripSeparators(
                        renderChat(request, images, model.chatTemplate(), now, ending, typed)
                                .text()));
    }

    private static int[] committed(RunRequest run, Vocabulary vocabulary)
            throws RejectedRequestException {
        if (run.getCommittedCount() > Limits.MAX_POSITIONS) {
            throw rejected("committed", "More tokens are committed than a session may hold.");
        }
        int[] tokens = new int[run.getCommittedCount()];
        for (int i = 0; i < tokens.length; i++) {
            tokens[i] = run.getCommitted(i);
            if (tokens[i] < 0 || tokens[i] >= vocabulary.size()) {
                throw rejected(
                        "committed",
                        "committed contains a token that is not in the model's vocabulary.");
            }
        }
        return tokens;
    }

    private static void checkStops(List<String> stops) throws RejectedRequestException {
        if (stops.size() > Limits.MAX_STOPS) {
            throw rejected(
                    "stop",
                    "stop holds %d strings; at most %d are allowed."
                            .formatted(stops.size(), Limits.MAX_STOPS));
        }
        for (String stop : stops) {
            if (stop.isEmpty() || stop.length() > Limits.MAX_STOP_CHARS) {
                throw rejected(
                        "stop",
                        "A stop string must have 1 to %d characters, not %d."
                                .formatted(Limits.MAX_STOP_CHARS, stop.length()));
            }
        }
    }

    private static Problem contextExceeded(int prompt, int committed, int context) {
        String completion = committed == 0 ? "" : " and %d of the answer".formatted(committed);
        return Problem.of(
                Problem.Kind.CONTEXT_LENGTH_EXCEEDED,
                "The prompt has %d tokens%s, and the context holds %d; shorten it so that the answer has room."
                        .formatted(prompt, completion, context));
    }

    private static long utf8Length(String text) {
        return text.getBytes(StandardCharsets.UTF_8).length;
    }

    private static RejectedRequestException rejected(String field, String message) {
        return new RejectedRequestException(Problem.inField(field, message));
    }
}
