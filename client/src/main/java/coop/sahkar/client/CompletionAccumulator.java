package coop.sahkar.client;

import coop.sahkar.client.provider.AnswerEvent;
import coop.sahkar.client.routing.Course;
import coop.sahkar.client.routing.TokenEstimate;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Accumulates the output of one request across all providers that contributed to it. */
final class CompletionAccumulator {
    private final StringBuilder text = new StringBuilder();
    private final StringBuilder reasoning = new StringBuilder();
    private final StringBuilder answer = new StringBuilder();
    private final List<Part> parts = new ArrayList<>();
    private final List<TokenLogprob> logprobs = new ArrayList<>();
    private volatile @Nullable Answering answering;
    private int countedTokens;

    StringBuilder text() {
        return text;
    }

    Optional<Answering> answering() {
        return Optional.ofNullable(answering);
    }

    void answering(Answering source) {
        answering = source;
    }

    void add(TextPiece piece) {
        text.append(piece.text());
        countedTokens += piece.tokens();
        logprobs.addAll(piece.logprobs());
    }

    void add(String reasoningText, String answerText) {
        reasoning.append(reasoningText);
        answer.append(answerText);
    }

    /**
     * Drops a failed attempt's reasoning and logprobs, unless another provider continues its text.
     */
    void onAttemptFailed() {
        if (text.length() == 0) {
            reasoning.setLength(0);
            logprobs.clear();
        }
    }

    /**
     * Returns the number of tokens delivered: the provider's count where reported, otherwise an
     * estimate.
     */
    int tokens() {
        return Math.max(countedTokens, TokenEstimate.of(text.toString()));
    }

    /** Records the text range that the attempt produced, if any. */
    void endPart(Attempt attempt) {
        if (attempt.textLength() > 0) {
            var pair = attempt.candidate().pair();
            parts.add(new Part(pair.provider(), pair.model(), firstChar(attempt), text.length()));
        }
    }

    /** Returns the index in the text at which the latest attempt's output starts. */
    private int firstChar(Attempt latest) {
        return text.length() - latest.textLength();
    }

    Completion toCompletion(Attempt attempt, AnswerEvent.Finished finished, Course history) {
        endPart(attempt);
        Answering source = answering;
        if (source == null) {
            source = new Answering("", attempt.candidate().pair().model(), 0, List.of());
        }
        return new Completion(
                text.toString(),
                finished.reason(),
                usage(attempt, finished),
                finished.timings().orElseGet(attempt::timings),
                source,
                finished.toolCalls(),
                parts,
                tried(history),
                reasoning.toString(),
                answer.toString(),
                logprobs);
    }

    private Completion.Usage usage(Attempt attempt, AnswerEvent.Finished finished) {
        Completion.Usage lastUsage = finished.usage().orElseGet(attempt::estimateUsage);
        if (firstChar(attempt) == 0) {
            return lastUsage;
        }
        int earlierTokens = TokenEstimate.of(text.substring(0, firstChar(attempt)));
        return new Completion.Usage(
                lastUsage.promptTokens(),
                earlierTokens + lastUsage.completionTokens(),
                lastUsage.cachedTokens(),
                true);
    }

    static List<Tried> tried(Course history) {
        return history.missed().stream()
                .map(m ->
                        new Tried(
                                m.candidate().pair().provider(),
                                m.candidate().pair().model(),
                                m.failure()))
                .toList();
    }
}
