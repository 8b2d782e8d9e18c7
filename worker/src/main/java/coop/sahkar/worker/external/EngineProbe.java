package coop.sahkar.worker.external;

import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.external.api.CompletionRequest;
import coop.sahkar.worker.external.api.EngineException;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.prompt.ChatTurn;
import coop.sahkar.worker.stage.Sampling;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * Tests a model of an engine before it serves: the engine must read a prompt as the pool's
 * tokenizer does, and its output must depend on the prompt and on nothing else.
 */
final class EngineProbe {
    private static final int TOKENS = 6;
    private static final String COUNTING = "1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11,";
    private static final String CHAT = "Wie geht's, 世界? नमस्ते! Count to 1234.";

    private final OpenModel model;
    private final Time time;

    EngineProbe(OpenModel model, Time time) {
        this.model = model;
        this.time = time;
    }

    /** Returns the microseconds per generated token. */
    int run() throws EngineException, InterruptedException {
        int[] counting = model.vocabulary().tokenize(COUNTING, true, false);
        Reply first = complete(counting);
        Reply other = complete(chatPrompt());
        Reply again = complete(counting);
        if (first.tokens.isEmpty() || first.tokens.equals(other.tokens)) {
            throw garbage("its output does not depend on the prompt");
        }
        if (again.tokens.isEmpty() || !again.tokens.getFirst().equals(first.tokens.getFirst())) {
            throw garbage("its output at temperature 0 is random");
        }
        return Math.clamp(again.tokenMicros, 1, Integer.MAX_VALUE);
    }

    private int[] chatPrompt() {
        return model.template()
                                .render(
                                        List.of(new ChatTurn("user", CHAT)),
                                        true,
                                        LocalDateTime.ofEpochSecond(0, 0, ZoneOffset.UTC))
                        instanceof ChatTemplate.Rendered chat
                ? model.vocabulary().tokenize(chat.text(), !chat.startsWithBos(), true)
                : model.vocabulary().tokenize(CHAT, true, false);
    }

    private record Reply(List<Integer> tokens, long tokenMicros) {}

    private Reply complete(int[] prompt) throws EngineException, InterruptedException {
        CompletionRequest request = model.request(prompt, TOKENS, Sampling.builder().build(), "");
        List<Integer> tokens = new ArrayList<>();
        try (EngineTokens reply = model.complete(request)) {
            long firstNanos = 0;
            while (tokens.size() < TOKENS) {
                Optional<EngineTokens.Token> token = reply.next();
                if (token.isEmpty()) {
                    break;
                }
                firstNanos = tokens.isEmpty() ? time.nanoTime() : firstNanos;
                tokens.add(token.get().id());
            }
            long micros = TimeUnit.NANOSECONDS.toMicros(time.nanoTime() - firstNanos);
            int counted = reply.end().promptTokens();
            if (counted >= 0 && counted != prompt.length) {
                throw otherTokenizer(
                        "it counts %d tokens in a prompt of %d".formatted(counted, prompt.length));
            }
            if (!reply.textMatchesIds()) {
                throw otherTokenizer("its token ids stand for other text");
            }
            return new Reply(tokens, micros / Math.max(1, tokens.size() - 1));
        }
    }

    private static EngineException otherTokenizer(String finding) {
        return new EngineException(
                EngineException.Kind.MALFORMED,
                finding + ", so it has another tokenizer or adds a chat template to raw prompts");
    }

    private static EngineException garbage(String finding) {
        return new EngineException(
                EngineException.Kind.MALFORMED, finding + ", so it does not compute correctly");
    }
}
