package coop.sahkar.deploy.judge;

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
 * Judges answers by a pool that nothing happens to: it gives an answer once more, under a grammar
 * that allows no other text, and tells how likely each token was. That takes as long as the answer.
 */
public final class CompletionVerifier {
    /** The chosen token and so many candidates are told. */
    private static final int CHANCES = 1 + 20;

    /** The same text may be cut into a few tokens more. */
    private static final int SPARE_TOKENS = 8;

    private static final int PATIENCE_MINUTES = 10;

    /** Behind the text, in the grammar. */
    private static final String ANYTHING = " [^\\x00]*";

    private final Channel coordinator;

    /**
     * @param coordinator one that serves the model, which may be another pool's
     */
    public CompletionVerifier(Channel coordinator) {
        this.coordinator = coordinator;
    }

    /**
     * Judges an answer. The pool is only asked where the texts differ.
     *
     * @param asked for a greedy answer, without tools or format
     * @param known what was answered to it when nothing happened
     * @throws VerificationException in a sentence, if the pool does not answer
     */
    public Verdict judge(InferenceRequest asked, String known, Completion answer) {
        if (answer.text().equals(known)) {
            return new Verdict.Same();
        }
        String text = DivergenceJudge.judged(answer.text());
        boolean ended =
                answer.finishReason() == Completion.FinishReason.STOP && text.equals(answer.text());
        GenerateRequest.Builder again =
                question(asked)
                        .setMaxTokens(answer.usage().completionTokens() + SPARE_TOKENS)
                        .setWithoutDrafts(true);
        List<TokenMargin> choices =
                retell(again, text, ended)
                        .or(() -> retell(again, text, false))
                        .orElseThrow(() ->
                                new VerificationException(
                                        "The pool did not say the answer again."));
        return DivergenceJudge.judge(known, answer.text(), choices);
    }

    /**
     * The same where several texts are known: beside the one that the answer goes along with the
     * longest.
     *
     * @param known at least one
     */
    public Verdict judge(InferenceRequest asked, List<String> known, Completion answer) {
        String nearest =
                known.stream()
                        .max(Comparator.comparingInt(text -> common(text, answer.text())))
                        .orElseThrow();
        return judge(asked, nearest, answer);
    }

    /** How many characters two texts begin with alike. */
    private static int common(String one, String other) {
        int parted = Arrays.mismatch(one.toCharArray(), other.toCharArray());
        return parted < 0 ? one.length() : parted;
    }

    /**
     * Has an answer given once more.
     *
     * @param ended whether to ask, too, how likely it was to end there; the pool may say anything
     *     behind the text then
     * @return its tokens; nothing if the last one went on beyond the text
     */
    private Optional<List<TokenMargin>> retell(
            GenerateRequest.Builder request, String text, boolean ended) {
        SamplingMessage sampling =
                SamplingMessage.newBuilder()
                        .setChances(CHANCES)
                        .setGrammar("root ::= " + literal(text) + (ended ? ANYTHING : ""))
                        .build();
        int due = text.getBytes(StandardCharsets.UTF_8).length;
        try (Context.CancellableContext call = Context.current().withCancellation()) {
            return call.call(() -> {
                Iterator<GenerationEvent> events =
                        GenerationGrpc.newBlockingStub(coordinator)
                                .withDeadlineAfter(PATIENCE_MINUTES, TimeUnit.MINUTES)
                                .generate(request.setSampling(sampling).build());
                return read(events, due, ended);
            });
        } catch (Exception e) {
            throw new VerificationException("An answer cannot be judged: " + e.getMessage(), e);
        }
    }

    private static Optional<List<TokenMargin>> read(
            Iterator<GenerationEvent> events, int due, boolean ended) {
        List<TokenMargin> choices = new ArrayList<>();
        int told = 0;
        while (events.hasNext()) {
            GenerationEvent event = events.next();
            if (event.hasFailed()) {
                throw new VerificationException(event.getFailed().getProblem().getMessage());
            }
            for (TokenChances chances : event.getDelta().getChancesList()) {
                if (told == due) {
                    choices.add(new TokenMargin(0, leadOfTheEnd(chances.getChancesList())));
                    return Optional.of(choices);
                }
                TokenMargin choice = choice(chances.getChancesList());
                choices.add(choice);
                told += choice.bytes();
                if (told > due) {
                    return Optional.empty();
                }
                if (told == due && !ended) {
                    return Optional.of(choices);
                }
            }
        }
        choices.add(new TokenMargin(0, 0)); // it ended here of itself, and does not say how likely
        return told == due ? Optional.of(choices) : Optional.empty();
    }

    private static TokenMargin choice(List<TokenChance> chosenFirst) {
        TokenChance chosen = chosenFirst.getFirst();
        double best =
                chosenFirst.stream()
                        .filter(chance -> chance.getToken() != chosen.getToken())
                        .mapToDouble(TokenChance::getLogProbability)
                        .max()
                        .orElseThrow();
        return new TokenMargin(chosen.getPiece().size(), chosen.getLogProbability() - best);
    }

    /** The chosen token goes on where the answer ended, with a token that has no text. */
    private static double leadOfTheEnd(List<TokenChance> chosenFirst) {
        double end =
                chosenFirst.stream()
                        .filter(chance -> chance.getPiece().isEmpty())
                        .mapToDouble(TokenChance::getLogProbability)
                        .max()
                        .orElse(chosenFirst.getLast().getLogProbability());
        return end - chosenFirst.getFirst().getLogProbability();
    }

    private static GenerateRequest.Builder question(InferenceRequest asked) {
        GenerateRequest.Builder request = GenerateRequest.newBuilder().setModel(asked.model());
        return switch (asked.input()) {
            case Input.Prompt(String text) -> request.setPrompt(text);
            case Input.Conversation(var messages) -> {
                Chat.Builder chat = Chat.newBuilder();
                for (ChatMessage said : messages) {
                    chat.addMessagesBuilder()
                            .setRole(said.role().wireName())
                            .setContent(said.content());
                }
                yield request.setChat(chat);
            }
        };
    }

    /** A text as a grammar has it. */
    private static String literal(String text) {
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
