package coop.sahkar.client;

import coop.sahkar.client.pool.PoolProvider;
import coop.sahkar.client.provider.Offer;
import coop.sahkar.client.routing.Candidate;
import coop.sahkar.client.routing.Need;
import coop.sahkar.client.routing.Policy;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * One embedding or rerank call, split into batches. Each batch is a request of its own to the
 * router, whose only candidate is the pool; all batches share the call's deadline.
 */
final class BulkCall {
    /** Keeps a batch well below the gateway's limit; a longer text is a batch of its own. */
    private static final int MAX_BATCH_CHARS = 1 << 20;

    private final Dispatcher dispatcher;
    private final PoolProvider pool;
    private final Candidate candidate;
    private final Need need;
    private final List<String> texts;
    private final RetrievalOptions options;
    private final Policy policy;
    private final Optional<Long> deadlineNanos;
    private final List<float[]> vectors = new ArrayList<>();
    private String model;
    private int tokens;

    BulkCall(
            Dispatcher dispatcher,
            Policy policy,
            String model,
            List<String> texts,
            RetrievalOptions options) {
        this.dispatcher = dispatcher;
        this.pool = dispatcher.pool();
        this.model = pool.profile().offer(model).map(Offer::model).orElse(model);
        this.candidate =
                new Candidate(
                        dispatcher.providers().indexOf(pool),
                        pool.profile(),
                        Offer.of(this.model.isBlank() ? "default" : this.model));
        this.need = new Need(model, Set.of(), Collections.emptySortedSet(), 0, 0);
        this.texts = List.copyOf(texts);
        this.options = options;
        this.policy = policy;
        this.deadlineNanos = RetryLoop.deadline(options.timeout(), dispatcher.time());
    }

    Embeddings embed() {
        try {
            compute(null);
            return embeddings();
        } catch (InferenceException e) {
            throw vectors.isEmpty() ? e : e.attachEmbeddings(embeddings());
        }
    }

    List<RankedDocument> rerank(String query) {
        try {
            compute(query);
            return ranking();
        } catch (InferenceException e) {
            throw e.attachRanking(ranking());
        }
    }

    private Embeddings embeddings() {
        return new Embeddings(model, vectors, tokens);
    }

    private List<RankedDocument> ranking() {
        return IntStream.range(0, vectors.size())
                .mapToObj(i -> new RankedDocument(i, texts.get(i), vectors.get(i)[0]))
                .sorted(Comparator.comparingDouble(RankedDocument::score).reversed())
                .toList();
    }

    private void compute(@Nullable String query) {
        while (vectors.size() < texts.size()) {
            Embeddings batch = send(query, nextBatch());
            vectors.addAll(batch.vectors());
            tokens += batch.tokens();
            model = batch.modelId(); // even if the name is given to another model meanwhile
        }
    }

    private List<String> nextBatch() {
        int first = vectors.size();
        int limit = Math.min(texts.size(), first + PoolProvider.MAX_BATCH_TEXTS);
        int end = first;
        long chars = 0;
        while (end < limit
                && (end == first || chars + texts.get(end).length() <= MAX_BATCH_CHARS)) {
            chars += texts.get(end++).length();
        }
        return texts.subList(first, end);
    }

    private Embeddings send(@Nullable String query, List<String> batch) {
        RetryLoop loop =
                RetryLoop.open(dispatcher, policy, need, List.of(candidate), deadlineNanos);
        while (true) {
            Attempt attempt = loop.awaitAttempt();
            loop.checkRunning();
            RetrievalOptions remaining = loop.timeLeft().map(options::withTimeout).orElse(options);
            try {
                Embeddings result = pool.sendBatch(model, query, batch, vectors.size(), remaining);
                loop.complete(); // a result that arrives during an abort is still finished work
                attempt.onText(""); // the result counts as a response for the pool's health
                attempt.succeed(new Completion.Usage(result.tokens(), 0));
                return result;
            } catch (RuntimeException e) {
                loop.checkRunning();
                loop.onFailure(attempt, attempt.failureOf(e));
            }
        }
    }
}
