package coop.sahkar.worker.head;

import coop.sahkar.proto.CallSyntax;
import coop.sahkar.proto.ExtendedSampling;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.LogitBias;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.RunRequest;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.proto.v1.TextBias;
import coop.sahkar.worker.draft.Drafter;
import coop.sahkar.worker.engine.Sampling;
import coop.sahkar.worker.engine.Vocabulary;
import coop.sahkar.worker.ring.SamplingAdapter;
import java.io.Serial;
import java.nio.charset.StandardCharsets;
import java.time.LocalDateTime;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;

/**
 * A request that was checked and tokenized: what the head's engine is to do.
 *
 * @param prompt at least one token; not to be changed
 * @param committed what an earlier head has committed after it; not to be changed
 * @param maxTokens most tokens after the prompt, {@code committed} included, cut to the context
 * @param drafter guesses what comes next
 * @param historyRewritten whether the chat was changed so that its template accepts it
 */
@SuppressWarnings("ArrayRecordComponent")
record PreparedRequest(
        Sampling sampling,
        int[] prompt,
        int[] committed,
        int maxTokens,
        List<String> stops,
        Drafter drafter,
        boolean historyRewritten) {

    /** A tokenized prompt. */
    record Prompt(int[] tokens, boolean historyRewritten) {}

    /** The request cannot be run. */
    static final class Rejected extends Exception {
        @Serial private static final long serialVersionUID = 1L;

        private final transient Problem problem;

        Rejected(Problem problem) {
            super(problem.message(), null, false, false);
            this.problem = problem;
        }

        Problem problem() {
            return problem;
        }
    }

    /**
     * Checks a request and tokenizes its prompt.
     *
     * @param ticket what was granted
     * @param now the date that some chat templates put in
     */
    static PreparedRequest of(
            RunRequest run, Ticket ticket, HeadHost.HeadModel model, LocalDateTime now)
            throws Rejected {
        GenerateRequest request = run.getRequest();
        Vocabulary vocabulary = model.vocabulary();
        checkExtendedSampling(request.getSampling(), ticket);
        SamplingMessage asked = withTextBias(vocabulary, sampling(request, model.chatTemplate()));
        Sampling sampling = SamplingAdapter.fromWire(naming(vocabulary, asked));
        Optional<Problem> outOfRange = SamplingAdapter.check(sampling, vocabulary.size());
        if (outOfRange.isPresent()) {
            throw new Rejected(outOfRange.get());
        }
        checkStops(request.getStopList());
        Prompt tokenized = prompt(request, model, now, true);
        int[] prompt = tokenized.tokens();
        int[] committed = committed(run, vocabulary);
        int room = Math.min(model.contextLength(), ticket.maxPositions()) - prompt.length;
        if (room < 1 || committed.length > room) {
            throw new Rejected(tooLong(prompt.length, committed.length, room + prompt.length));
        }
        int wanted = request.getMaxTokens() == 0 ? Integer.MAX_VALUE : request.getMaxTokens();
        if (wanted < 0) {
            throw rejected("max_tokens", "max_tokens must be 0 (as many as fit) or positive.");
        }
        int most = Math.min(wanted, room);
        if (committed.length > most) {
            throw rejected(
                    "max_tokens",
                    "%d tokens are committed already and max_tokens is %d."
                            .formatted(committed.length, most));
        }
        return new PreparedRequest(
                sampling.from(prompt.length),
                prompt,
                committed,
                most,
                List.copyOf(request.getStopList()),
                drafter(request, prompt, vocabulary),
                tokenized.historyRewritten());
    }

    /** Whether thoughts may stand before an answer; one that has a form is all form. */
    static boolean mayThink(GenerateRequest request) {
        String grammar = request.getSampling().getGrammar();
        return request.hasChat() && (grammar.isEmpty() || CallSyntax.allowsText(grammar));
    }

    private static Drafter drafter(GenerateRequest request, int[] prompt, Vocabulary vocabulary)
            throws Rejected {
        String prediction = request.getPrediction();
        requireBytes(utf8(prediction), "prediction");
        List<Integer> forced = request.getSampling().getForcedList();
        int[] tokens =
                prediction.isEmpty()
                        ? forced.stream().mapToInt(Integer::intValue).toArray()
                        : vocabulary.tokenize(prediction, false, false);
        return new Drafter(prompt, tokens, request.getWithoutDrafts());
    }

    /** A grammar for calls becomes one for calls as this model writes them. */
    private static SamplingMessage sampling(GenerateRequest request, ChatTemplate template) {
        SamplingMessage asked = request.getSampling();
        return asked.getGrammar().isEmpty() || request.getChat().getToolsCount() == 0
                ? asked
                : asked.toBuilder().setGrammar(template.callGrammar(asked.getGrammar())).build();
    }

    private static void checkExtendedSampling(SamplingMessage asked, Ticket ticket)
            throws Rejected {
        Optional<Problem> outOfRange = ExtendedSampling.check(asked);
        if (outOfRange.isPresent()) {
            throw new Rejected(outOfRange.get());
        }
        List<String> used = ExtendedSampling.used(asked);
        if (!used.isEmpty() && !ticket.extendedSampling()) {
            throw rejected(
                    used.getFirst(),
                    "The coordinator that routed this request is too old for %s; upgrade it."
                            .formatted(String.join(", ", used)));
        }
    }

    /** Tokenizes the texts of the logit bias and merges their tokens into it. */
    private static SamplingMessage withTextBias(Vocabulary vocabulary, SamplingMessage asked) {
        SamplingMessage.Builder merged = asked.toBuilder().clearTextBias();
        for (TextBias text : asked.getTextBiasList()) {
            for (int token : vocabulary.tokenize(text.getText(), false, false)) {
                float before = merged.getLogitBiasOrDefault(token, 0);
                merged.putLogitBias(token, LogitBias.combine(before, text.getBias()));
            }
        }
        return merged.build();
    }

    /** The tail bans what ends an answer too early, and must be told what does. */
    private static SamplingMessage naming(Vocabulary vocabulary, SamplingMessage asked) {
        return asked.getMinTokens() == 0
                ? asked
                : asked.toBuilder()
                        .addAllStopTokens(
                                IntStream.range(0, vocabulary.size())
                                        .filter(vocabulary::endsGeneration)
                                        .boxed()
                                        .toList())
                        .build();
    }

    /**
     * The tokens of a request's prompt.
     *
     * @param answerNext whether a chat's ends with what begins an answer
     */
    static Prompt prompt(
            GenerateRequest request,
            HeadHost.HeadModel model,
            LocalDateTime now,
            boolean answerNext)
            throws Rejected {
        Prompt prompt =
                switch (request.getInputCase()) {
                    case PROMPT -> {
                        requireBytes(utf8(request.getPrompt()), "prompt");
                        yield new Prompt(plain(request, model), false);
                    }
                    case TOKENS -> new Prompt(ids(request.getTokens().getTokensList()), false);
                    case CHAT -> chat(request, model, now, answerNext);
                    case INPUT_NOT_SET ->
                            throw rejected("prompt", "Give a prompt, or the messages of a chat.");
                };
        if (prompt.tokens().length == 0) {
            throw rejected(
                    "prompt", "The prompt is empty and the model has no token to begin with.");
        }
        return prompt;
    }

    private static int[] ids(List<Integer> tokens) throws Rejected {
        if (tokens.size() > Limits.MAX_POSITIONS) {
            throw rejected("prompt", "The prompt has more tokens than a session may hold.");
        }
        return tokens.stream().mapToInt(Integer::intValue).toArray();
    }

    /** Who writes a chat's markup himself means control tokens; what is embedded is but text. */
    private static int[] plain(GenerateRequest request, HeadHost.HeadModel model) {
        String text = request.getPrompt();
        boolean markup = !request.getSampling().getEmbedding();
        boolean begins = markup && model.chatTemplate().startsWithBos(text);
        return model.vocabulary().tokenize(text, !begins, markup);
    }

    private static Prompt chat(
            GenerateRequest request,
            HeadHost.HeadModel model,
            LocalDateTime now,
            boolean answerNext)
            throws Rejected {
        MarkerEscaper typed = MarkerEscaper.of(model);
        ChatTemplate.Rendered written = written(request, model, now, answerNext, typed);
        return new Prompt(
                typed.tokenize(written.text(), !written.startsWithBos()), written.rewritten());
    }

    /** A chat as the model's template writes it; the text of control tokens in it is marked. */
    private static ChatTemplate.Rendered written(
            GenerateRequest request,
            HeadHost.HeadModel model,
            LocalDateTime now,
            boolean answerNext,
            MarkerEscaper typed)
            throws Rejected {
        Conversation said = Conversation.of(request.getChat());
        List<ChatTurn> turns = said.turns().stream().map(typed::marked).toList();
        boolean begun = request.getChat().getContinuesLast();
        List<ChatTurn> before = begun ? turns.subList(0, turns.size() - 1) : turns;
        String beginning = begun ? turns.getLast().content() : "";
        return switch (model.chatTemplate()
                .render(
                        before,
                        typed.marked(said.tools()),
                        answerNext || begun,
                        now,
                        typed.marked(said.values()))) {
            case ChatTemplate.Refused refused -> throw new Rejected(refused.problem());
            case ChatTemplate.Rendered(String text, boolean startsWithBos, boolean rewritten) ->
                    new ChatTemplate.Rendered(
                            text
                                    + (begun || (answerNext && !mayThink(request))
                                            ? withoutThought(text, model)
                                            : "")
                                    + beginning,
                            startsWithBos,
                            rewritten);
        };
    }

    private static String withoutThought(String prompt, HeadHost.HeadModel model) {
        return model.chatTemplate().thoughts().map(tags -> tags.beforeAnswer(prompt)).orElse("");
    }

    /** The text of a chat's prompt. */
    static String text(
            GenerateRequest request,
            HeadHost.HeadModel model,
            LocalDateTime now,
            boolean answerNext)
            throws Rejected {
        MarkerEscaper typed = MarkerEscaper.of(model);
        return MarkerEscaper.plain(written(request, model, now, answerNext, typed).text());
    }

    private static int[] committed(RunRequest run, Vocabulary vocabulary) throws Rejected {
        if (run.getCommittedCount() > Limits.MAX_POSITIONS) {
            throw rejected("committed", "More tokens are committed than a session may hold.");
        }
        int[] tokens = new int[run.getCommittedCount()];
        for (int i = 0; i < tokens.length; i++) {
            tokens[i] = run.getCommitted(i);
            if (tokens[i] < 0 || tokens[i] >= vocabulary.size()) {
                throw rejected(
                        "committed", "committed names a token which the model does not have.");
            }
        }
        return tokens;
    }

    private static void checkStops(List<String> stops) throws Rejected {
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

    private static Problem tooLong(int prompt, int committed, int context) {
        String answer = committed == 0 ? "" : " and %d of the answer".formatted(committed);
        return Problem.of(
                Problem.Kind.CONTEXT_LENGTH_EXCEEDED,
                "The prompt has %d tokens%s, and the context holds %d; shorten it so that the answer has room."
                        .formatted(prompt, answer, context));
    }

    private static long utf8(String text) {
        return text.getBytes(StandardCharsets.UTF_8).length;
    }

    static void requireBytes(long bytes, String field) throws Rejected {
        if (bytes > Limits.MAX_PROMPT_BYTES) {
            throw rejected(
                    field,
                    "%s has %d bytes; at most %d are allowed."
                            .formatted(field, bytes, Limits.MAX_PROMPT_BYTES));
        }
    }

    private static Rejected rejected(String field, String message) {
        return new Rejected(Problem.inField(field, message));
    }
}
