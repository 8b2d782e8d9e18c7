package coop.sahkar.worker.external;

import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.worker.external.api.Completer;
import coop.sahkar.worker.external.api.CompletionRequest;
import coop.sahkar.worker.external.api.EngineException;
import coop.sahkar.worker.llama.sampling.TokenGrammar;
import coop.sahkar.worker.llama.sampling.TokenTexts;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.TokenLogprob;
import coop.sahkar.worker.stage.Vocabulary;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import org.jspecify.annotations.Nullable;

/** An engine's completion as tokens of the pool's vocabulary. Owned by one thread. */
final class EngineTokens implements AutoCloseable {
    /** Replaces negative infinity, which JSON cannot represent. */
    private static final float MIN_LOGPROB = -9_999;

    /** A generated token, with its logprobs if they were requested. */
    record Token(int id, List<TokenLogprob> logprobs) {}

    private final Completer.Stream stream;
    private final Vocabulary vocabulary;
    private final TextCodec codec;
    private final Sampling sampling;
    private final Queue<Token> pending = new ArrayDeque<>();

    /** Checks the output, since llama-server ignores a grammar that it cannot parse. */
    private final @Nullable TokenGrammar grammar;

    private boolean ended;
    private boolean textMatchesIds = true;

    EngineTokens(
            Completer completer, CompletionRequest request, Vocabulary vocabulary, TextCodec codec)
            throws EngineException, InterruptedException {
        this.vocabulary = vocabulary;
        this.codec = codec;
        this.sampling = request.sampling();
        // An engine that takes only a schema compiles it to a grammar of its own.
        CompletionRequest withoutSchema =
                new CompletionRequest(request.tokens(), "", request.maxTokens(), sampling, "");
        this.grammar =
                EngineRequests.isStrict(sampling) && completer.unsupported(withoutSchema).isEmpty()
                        ? TokenGrammar.of(
                                sampling.grammar(),
                                new TokenTexts(
                                        vocabulary.size(),
                                        vocabulary::pieceWithSpecial,
                                        vocabulary::isEndOfGeneration))
                        : null;
        this.stream = completer.complete(request);
    }

    /** Waits for the next token; empty at the end. */
    Optional<Token> next() throws EngineException, InterruptedException {
        while (pending.isEmpty() && !ended) {
            Optional<Completer.Chunk> chunk = stream.next();
            ended = chunk.isEmpty();
            if (chunk.isPresent()) {
                add(chunk.get());
            }
        }
        return Optional.ofNullable(pending.poll());
    }

    /** Skips to the end; for use after the last token that was asked for. */
    Completer.End end() throws EngineException, InterruptedException {
        for (int extra = 0; next().isPresent(); extra++) {
            if (extra > EngineGeneration.MAX_TOKEN_DRIFT) {
                throw malformed("it generates more tokens than it was asked for");
            }
        }
        return stream.end();
    }

    private void add(Completer.Chunk chunk) throws EngineException {
        int[] ids =
                chunk.tokens().length > 0
                        ? chunk.tokens()
                        : codec.tokens(chunk.bytes())
                                .orElseThrow(() -> malformed("its text is not the model's"));
        for (int id : ids) {
            if (id < 0 || id >= vocabulary.size()) {
                throw malformed("it has returned a token that the model does not have");
            }
            if (grammar != null && !grammar.accept(id)) {
                throw new EngineException(
                        EngineException.Kind.REJECTED, "its output breaks the requested grammar");
            }
            pending.add(new Token(id, logprobs(id, chunk.logprobs())));
        }
        if (ids.length == 1 && chunk.bytes().length > 0) {
            String piece = new String(vocabulary.pieceWithSpecial(ids[0]), UTF_8).strip();
            textMatchesIds &=
                    piece.contains("\uFFFD") || new String(chunk.bytes(), UTF_8).contains(piece);
        }
    }

    /** False if an id has come with other text than it has in the pool's vocabulary. */
    boolean textMatchesIds() {
        return textMatchesIds;
    }

    private List<TokenLogprob> logprobs(int sampled, List<Completer.Logprob> reported)
            throws EngineException {
        if (sampling.logprobs() == 0 || vocabulary.isEndOfGeneration(sampled)) {
            return List.of();
        }
        if (reported.isEmpty()) {
            throw new EngineException(EngineException.Kind.REJECTED, "it has returned no logprobs");
        }
        List<TokenLogprob> logprobs = new ArrayList<>();
        for (Completer.Logprob entry : reported) {
            int[] ids =
                    logprobs.isEmpty() || entry.token() >= 0
                            ? new int[] {logprobs.isEmpty() ? sampled : entry.token()}
                            : codec.tokens(entry.bytes()).orElse(new int[0]);
            if (ids.length == 1
                    && ids[0] < vocabulary.size()
                    && logprobs.size() < sampling.logprobs()) {
                logprobs.add(new TokenLogprob(ids[0], Math.clamp(entry.logprob(), MIN_LOGPROB, 0)));
            }
        }
        return logprobs;
    }

    private static EngineException malformed(String reason) {
        return new EngineException(EngineException.Kind.MALFORMED, reason);
    }

    @Override
    public void close() {
        stream.close();
    }
}
