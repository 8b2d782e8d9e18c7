package coop.sahkar.deploy.server.judge;

import coop.sahkar.client.ChatMessage;
import coop.sahkar.client.Completion;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.InferenceRequest.Input;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.proto.v1.TokenChance;
import coop.sahkar.proto.v1.TokenChances;
import io.grpc.Channel;
import io.grpc.Context;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.Iterator;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * Verifies a completion on a healthy pool: regenerates it under a grammar that allows only that
 * text, and reads each token's logprobs. This takes as long as the original generation.
 */
public final class CompletionVerifier {
    /** The chosen token plus the top 20 alternatives. */
    private static final int LOGPROBS = 1 + 20;

    /** The same text may be tokenized into a few more tokens. */
    private static final int SPARE_TOKENS = 8;

    private static final int TIMEOUT_MINUTES = 10;

    /** A grammar suffix that matches any text. */
    private static final String ANY_SUFFIX = " [^\\x00]*";

    private final Channel coordinator;

    /**
     * Creates a verifier.
     *
     * @param coordinator any coordinator that serves the model, possibly of another pool
     */
    public CompletionVerifier(Channel coordinator) {
        this.coordinator = coordinator;
    }

    /**
     * Judges a completion; queries the pool only if the text differs from the baseline.
     *
     * @param original the original request: greedy, without tools or a response format
     * @param baseline its completion without faults
     * @throws VerificationException if the pool does not reproduce the text
     */
    public Verdict judge(InferenceRequest original, String baseline, Completion completion) {
        if (completion.text().equals(baseline)) {
            return new Verdict.Same();
        }
        String text = DivergenceJudge.validPrefix(completion.text());
        boolean ended =
                completion.finishReason() == Completion.FinishReason.STOP
                        && text.equals(completion.text());
        GenerateRequest.Builder replay =
                toGenerateRequest(original)
                        .setMaxTokens(completion.usage().completionTokens() + SPARE_TOKENS)
                        .setWithoutDrafts(true);
        List<TokenMargin> margins =
                rescore(replay, text, ended)
                        .or(() -> rescore(replay, text, false))
                        .orElseThrow(() ->
                                new VerificationException(
                                        "The pool did not reproduce the completion."));
        return DivergenceJudge.judge(baseline, completion.text(), margins);
    }

    /**
     * Judges a completion against the baseline with which it shares the longest prefix.
     *
     * @param baseline at least one baseline
     */
    public Verdict judge(InferenceRequest original, List<String> baseline, Completion completion) {
        String nearest =
                baseline.stream()
                        .max(
                                Comparator.comparingInt(
                                        text -> commonPrefixLength(text, completion.text())))
                        .orElseThrow();
        return judge(original, nearest, completion);
    }

    private static int commonPrefixLength(String first, String second) {
        int mismatch = Arrays.mismatch(first.toCharArray(), second.toCharArray());
        return mismatch < 0 ? first.length() : mismatch;
    }

    /**
     * Regenerates a text with logprobs.
     *
     * @param ended whether to also score ending there; the grammar then allows any continuation
     * @return the margin of each token; empty if the last token extends beyond the text
     */
    private Optional<List<TokenMargin>> rescore(
            GenerateRequest.Builder request, String text, boolean ended) {
        SamplingMessage sampling =
                SamplingMessage.newBuilder()
                        .setChances(LOGPROBS)
                        .setGrammar("root ::= " + grammarLiteral(text) + (ended ? ANY_SUFFIX : ""))
                        .build();
        int expectedBytes = text.getBytes(StandardCharsets.UTF_8).length;
        try (Context.CancellableContext call = Context.current().withCancellation()) {
            return call.call(() -> {
                Iterator<GenerationEvent> events =
                        GenerationGrpc.newBlockingStub(coordinator)
                                .withDeadlineAfter(TIMEOUT_MINUTES, TimeUnit.MINUTES)
                                .generate(request.setSampling(sampling).build());
                return read(events, expectedBytes, ended);
            });
        } catch (Exception e) {
            throw new VerificationException(
                    "A completion cannot be verified: " + e.getMessage(), e);
        }
    }

    private static Optional<List<TokenMargin>> read(
            Iterator<GenerationEvent> events, int expectedBytes, boolean ended) {
        List<TokenMargin> margins = new ArrayList<>();
        int receivedBytes = 0;
        while (events.hasNext()) {
            GenerationEvent event = events.next();
            if (event.hasFailed()) {
                throw new VerificationException(event.getFailed().getProblem().getMessage());
            }
            for (TokenChances logprobs : event.getDelta().getChancesList()) {
                if (receivedBytes == expectedBytes) {
                    margins.add(
                            new TokenMargin(0, endOfGenerationMargin(logprobs.getChancesList())));
                    return Optional.of(margins);
                }
                TokenMargin margin = marginOf(logprobs.getChancesList());
                margins.add(margin);
                receivedBytes += margin.bytes();
                if (receivedBytes > expectedBytes) {
                    return Optional.empty();
                }
                if (receivedBytes == expectedBytes && !ended) {
                    return Optional.of(margins);
                }
            }
        }
        margins.add(
                new TokenMargin(
                        0,
                        0)); // The generation stopped here, and no logprobs are reported for that.
        return receivedBytes == expectedBytes ? Optional.of(margins) : Optional.empty();
    }

    private static TokenMargin marginOf(List<TokenChance> chosenFirst) {
        TokenChance chosen = chosenFirst.getFirst();
        double best =
                chosenFirst.stream()
                        .filter(candidate -> candidate.getToken() != chosen.getToken())
                        .mapToDouble(TokenChance::getLogProbability)
                        .max()
                        .orElseThrow();
        return new TokenMargin(chosen.getPiece().size(), chosen.getLogProbability() - best);
    }

    /**
     * The margin of ending here (the best token without text) over the token that was chosen
     * instead.
     */
    private static double endOfGenerationMargin(List<TokenChance> chosenFirst) {
        double end =
                chosenFirst.stream()
                        .filter(candidate -> candidate.getPiece().isEmpty())
                        .mapToDouble(TokenChance::getLogProbability)
                        .max()
                        .orElse(chosenFirst.getLast().getLogProbability());
        return end - chosenFirst.getFirst().getLogProbability();
    }

    private static GenerateRequest.Builder toGenerateRequest(InferenceRequest original) {
        GenerateRequest.Builder request = GenerateRequest.newBuilder().setModel(original.model());
        return switch (original.input()) {
            case Input.Prompt(String text) -> request.setPrompt(text);
            case Input.Conversation(var messages) -> {
                Chat.Builder chat = Chat.newBuilder();
                for (ChatMessage message : messages) {
                    chat.addMessagesBuilder()
                            .setRole(message.role().wireName())
                            .setContent(message.content());
                }
                yield request.setChat(chat);
            }
        };
    }

    /** Quotes a text as a GBNF string literal. */
    private static String grammarLiteral(String text) {
        StringBuilder quoted = new StringBuilder("\"");
        text.codePoints()
                .forEach(c -> {
                    if (c == '"' || c == '\\' || c < ' ') {
                        quoted.append(String.format(Locale.ROOT, "\\x%02X", c));
                    } else {
                        quoted.appendCodePoint(c);
                    }
                });
        return quoted.append('"').toString();
    }
}
