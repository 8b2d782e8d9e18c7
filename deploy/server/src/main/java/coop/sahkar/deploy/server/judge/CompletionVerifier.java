package coop.sahkar.deploy.server.judge;

import coop.sahkar.client.ChatMessage;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.InferenceRequest.Input;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.proto.v1.TokenChance;
import io.grpc.Channel;
import io.grpc.StatusRuntimeException;
import java.util.Arrays;
import java.util.Comparator;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * Verifies a completion on a healthy pool: forces the tokens that were generated, and reads their
 * logprobs.
 */
public final class CompletionVerifier {
    /** The forced token and the top two, of which one is its best alternative. */
    private static final int LOGPROBS = 1 + 2;

    private static final int TIMEOUT_MINUTES = 10;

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
     * @param tokens the completion's tokens, from a {@link TokenRecorder}
     * @throws VerificationException if the pool cannot score the tokens, or they do not spell the
     *     text
     */
    public Verdict judge(
            InferenceRequest original, String baseline, String text, List<Integer> tokens) {
        if (text.equals(baseline)) {
            return new Verdict.Same();
        }
        Delta scored = score(original, tokens);
        if (scored.getChancesCount() != tokens.size() || !scored.getText().equals(text)) {
            throw new VerificationException(
                    "The pool did not reproduce the completion from its tokens.");
        }
        return DivergenceJudge.judge(
                baseline,
                text,
                scored.getChancesList().stream()
                        .map(logprobs -> marginOf(logprobs.getChancesList()))
                        .toList());
    }

    /**
     * Judges a completion against the baseline with which it shares the longest prefix.
     *
     * @param baseline at least one baseline
     */
    public Verdict judge(
            InferenceRequest original, List<String> baseline, String text, List<Integer> tokens) {
        String nearest =
                baseline.stream()
                        .max(Comparator.comparingInt(other -> commonPrefixLength(other, text)))
                        .orElseThrow();
        return judge(original, nearest, text, tokens);
    }

    private static int commonPrefixLength(String first, String second) {
        int mismatch = Arrays.mismatch(first.toCharArray(), second.toCharArray());
        return mismatch < 0 ? first.length() : mismatch;
    }

    /** Returns the text and logprobs of the forced tokens as one delta. */
    private Delta score(InferenceRequest original, List<Integer> tokens) {
        GenerateRequest request =
                toGenerateRequest(original)
                        .setMaxTokens(tokens.size())
                        .setWithoutDrafts(true)
                        .setSampling(
                                SamplingMessage.newBuilder()
                                        .setChances(LOGPROBS)
                                        .addAllForced(tokens))
                        .build();
        Delta.Builder scored = Delta.newBuilder();
        StringBuilder text = new StringBuilder();
        try {
            Iterator<GenerationEvent> events =
                    GenerationGrpc.newBlockingStub(coordinator)
                            .withDeadlineAfter(TIMEOUT_MINUTES, TimeUnit.MINUTES)
                            .generate(request);
            while (events.hasNext()) {
                GenerationEvent event = events.next();
                if (event.hasFailed()) {
                    throw new VerificationException(
                            "A completion cannot be verified: "
                                    + event.getFailed().getProblem().getMessage());
                }
                scored.addAllChances(event.getDelta().getChancesList());
                text.append(event.getDelta().getText());
            }
        } catch (StatusRuntimeException e) {
            throw new VerificationException(
                    "A completion cannot be verified: " + e.getMessage(), e);
        }
        return scored.setText(text.toString()).build();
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
}
