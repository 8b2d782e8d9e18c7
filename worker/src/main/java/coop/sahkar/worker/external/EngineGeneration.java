package coop.sahkar.worker.external;

import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.external.api.Completer;
import coop.sahkar.worker.external.api.CompletionRequest;
import coop.sahkar.worker.external.api.EngineException;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.HeadGeneration;
import coop.sahkar.worker.llama.sampling.ReasoningTracker;
import coop.sahkar.worker.stage.MtpDrafts;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.StageMessage;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
import org.jspecify.annotations.Nullable;

/**
 * One generation on an external engine. The engine takes the place of the ring: its tokens go to a
 * {@link HeadGeneration}, which applies stop conditions and assembles the text as on any route.
 *
 * <p>An engine knows neither a reasoning budget nor a grammar that waits for the reasoning. So a
 * generation may take several completions, each with the tokens so far as its prompt: one ends
 * where the worker must insert tokens, or where the grammar begins. Owned by one thread.
 */
final class EngineGeneration {
    /** By how many tokens an engine that reads or returns text may count differently. */
    static final int MAX_TOKEN_DRIFT = 64;

    private final HeadGeneration head;
    private final OpenModel model;
    private final Ticket ticket;
    private final Sampling sampling;
    private final String schema;
    private final @Nullable ReasoningTracker reasoning;
    private final int promptLength;
    private final int maxLength;
    private final Runnable onToken;
    private final Time time;
    private int[] tokens;
    private int committed;

    /** Exceeds {@link #committed} by the tokens that may still turn out to open no reasoning. */
    private int length;

    /** Whether the model has begun its content without reasoning, so that the grammar applies. */
    private boolean skipsReasoning;

    /**
     * Creates a generation.
     *
     * @param sampling as {@link EngineRequests#accept} has returned it
     * @param onToken called for each token from the engine
     */
    EngineGeneration(
            GenerationStart start,
            HeadGeneration head,
            Sampling sampling,
            String schema,
            OpenModel model,
            Runnable onToken,
            Time time) {
        this.head = head;
        this.model = model;
        this.ticket = start.ticket().ticket();
        this.sampling = sampling;
        this.schema = schema;
        this.promptLength = start.prompt().length;
        this.reasoning = EngineRequests.tracker(sampling, promptLength, model).orElse(null);
        this.maxLength = promptLength + start.maxTokens();
        this.onToken = onToken;
        this.time = time;
        this.tokens = start.allTokens();
        this.committed = tokens.length;
        setLength(committed);
    }

    /** Returns when the generation has finished. */
    void run() throws EngineException, InterruptedException {
        head.begin();
        while (!head.isDone()) {
            OptionalInt forced = reasoning == null ? OptionalInt.empty() : reasoning.forcedToken();
            if (forced.isPresent()) {
                insert(forced.getAsInt());
            } else {
                complete();
            }
        }
    }

    private boolean awaitsGrammar() {
        return reasoning != null && reasoning.awaitsStrictGrammar() && !skipsReasoning;
    }

    private void complete() throws EngineException, InterruptedException {
        boolean awaited = awaitsGrammar();
        int sent = length;
        int minTokens = Math.max(0, promptLength + sampling.stop().minTokens() - sent);
        Sampling applied =
                sampling.toBuilder()
                        .grammar(awaited ? "" : sampling.grammar())
                        .stop(new Sampling.Stop(sampling.stop().tokens(), minTokens))
                        .build();
        CompletionRequest request =
                model.request(
                        Arrays.copyOf(tokens, sent),
                        maxLength - sent,
                        applied,
                        awaited ? "" : schema);
        try (EngineTokens reply = model.complete(request)) {
            while (!head.isDone()) {
                Optional<EngineTokens.Token> next = reply.next();
                onToken.run();
                if (next.isEmpty() && onEnd(reply.end(), sent).lengthLimited()) {
                    head.finishAtLimit();
                    return;
                }
                EngineTokens.Token token = next.orElseGet(this::endToken);
                boolean ends = model.vocabulary().isEndOfGeneration(token.id());
                if (awaited && (ends || !tracker().precedesContent(token.id()))) {
                    leaveReasoning();
                    return;
                }
                if (next.isPresent() && (ends || length + 1 == maxLength)) {
                    var _ = onEnd(reply.end(), sent); // the usage follows the last token
                }
                append(token);
                if (awaited != awaitsGrammar()
                        || (reasoning != null && reasoning.forcedToken().isPresent())) {
                    return;
                }
            }
        }
    }

    private EngineTokens.Token endToken() {
        return new EngineTokens.Token(model.vocabulary().endTokens().getFirst(), List.of());
    }

    private ReasoningTracker tracker() {
        return Objects.requireNonNull(reasoning);
    }

    /** Replaces output that would break the grammar with what must precede the content. */
    private void leaveReasoning() {
        setLength(committed);
        String header = tracker().missingHeader();
        if (!header.isEmpty()) {
            insert(model.vocabulary().tokenizeContinuation(header, true));
        } else if (tracker().allowsContent()) {
            skipsReasoning = true;
        } else {
            Objects.requireNonNull(sampling.reasoningLimit()).forced().forEach(this::insert);
        }
    }

    private Completer.End onEnd(Completer.End end, int sent) throws EngineException {
        if (end.promptTokens() >= 0 && end.promptTokens() < sent - sent / 10 - MAX_TOKEN_DRIFT) {
            throw new EngineException(
                    EngineException.Kind.CONTEXT_EXCEEDED,
                    "it has read only %d of the prompt's %d tokens"
                            .formatted(end.promptTokens(), sent));
        }
        head.onCacheHit(sent == promptLength ? Math.max(0, end.cachedTokens()) : 0);
        return end;
    }

    private void insert(int... ids) {
        for (int id : ids) {
            append(new EngineTokens.Token(id, List.of()));
        }
    }

    private void append(EngineTokens.Token token) {
        if (length == tokens.length) {
            tokens = Arrays.copyOf(tokens, length + Math.max(16, length / 2));
        }
        tokens[length] = token.id();
        setLength(length + 1);
        if (awaitsGrammar() && tracker().allowsContent() && length < maxLength) {
            return;
        }
        for (; committed < length; committed++) {
            head.onToken(
                    new StageMessage.Token(
                            ticket.session(),
                            ticket.epoch(),
                            committed,
                            tokens[committed],
                            token.logprobs(),
                            List.of(),
                            0,
                            StageMessage.Draft.NONE,
                            MtpDrafts.NONE),
                    time.nanoTime());
        }
        head.flushDeltas();
    }

    private void setLength(int newLength) {
        length = newLength;
        if (reasoning != null) {
            reasoning.advanceTo(length, tokens);
        }
    }
}
