package coop.sahkar.client;

import coop.sahkar.client.pool.PoolDefaults;
import coop.sahkar.client.pool.PoolProvider;
import coop.sahkar.client.provider.AnswerThreads;
import coop.sahkar.client.provider.Patience;
import coop.sahkar.client.provider.Profile;
import coop.sahkar.client.provider.Provider;
import coop.sahkar.client.routing.Policy;
import coop.sahkar.client.routing.TokenEstimate;
import coop.sahkar.proto.ReasoningSupport;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Sends inference requests to a pool and, if more providers are configured, falls back to them.
 * Thread-safe; create one client and reuse it.
 *
 * {@snippet file="coop/sahkar/client/ExampleTest.java" region="example"}
 *
 * <p>With several providers, a {@link Policy} controls their order, retries and failover:
 *
 * {@snippet file="coop/sahkar/client/ExampleTest.java" region="providers"}
 *
 * <p>Failures are {@link InferenceException}s. Their nested classes distinguish the causes, and
 * they list every provider that was tried.
 */
public final class InferenceClient implements AutoCloseable {
    private static final Policy PATIENT_FALLBACK =
            new Policy(
                    Policy.Preference.ORDER,
                    Policy.FALLBACK.retries(),
                    Policy.FALLBACK.backoff(),
                    Policy.PATIENT.waitAtMost(),
                    Policy.PATIENT.attemptsAtMost(),
                    true,
                    false,
                    false);

    private final Dispatcher dispatcher;

    /** Null for the default. */
    private final @Nullable Policy policy;

    private InferenceClient(Dispatcher dispatcher, @Nullable Policy policy) {
        this.dispatcher = dispatcher;
        this.policy = policy;
    }

    /** See {@link Builder#policy}. */
    private Policy policy() {
        if (policy != null) {
            return policy;
        }
        List<Provider> providers = dispatcher.providers();
        if (providers.stream().noneMatch(PoolProvider.class::isInstance)) {
            return Policy.FALLBACK;
        }
        if (providers.size() > 1) {
            return PATIENT_FALLBACK;
        }
        return dispatcher.hasAnswered()
                ? Policy.PATIENT
                : Policy.PATIENT.retries(Policy.FALLBACK.retries());
    }

    /**
     * Creates a client for the pool with these coordinators. It connects on the first request, with
     * the API key in {@code SAHKAR_API_KEY}, if that is set.
     *
     * @param addresses each {@code https://host}, {@code http://host:port}, {@code host:port} or
     *     {@code host}
     * @throws IllegalArgumentException if an address is invalid
     */
    public static InferenceClient connect(String... addresses) {
        return builder().addresses(Arrays.asList(addresses)).build();
    }

    public static Builder builder() {
        return new Builder();
    }

    /**
     * Returns a client with another policy that shares this client's connections and provider
     * state. Closing either client closes both.
     */
    public InferenceClient under(Policy other) {
        return new InferenceClient(dispatcher, other);
    }

    /**
     * Sends a request and waits for the full completion. An interrupt cancels the generation.
     *
     * @throws InferenceException if the request fails
     */
    public Completion complete(InferenceRequest request) {
        try (TokenStream stream = stream(request)) {
            return stream.completion();
        }
    }

    /**
     * Sends a request whose answer must match a record's schema, and returns that record. The
     * record's descriptions, enums and nullable components are listed in a chat's system message.
     *
     * @throws InferenceException if the request fails, or the answer is cut off
     * @throws IllegalArgumentException if the type is not a JSON object, or has a component that is
     *     not supported
     */
    public <T> T complete(InferenceRequest request, Class<T> type) {
        Completion completion = complete(request.with(AnswerFormat.JsonSchema.of(type)));
        return JavaTypes.parse(
                completion.answer(),
                type,
                switch (completion.finishReason()) {
                    case LENGTH ->
                            "it was cut off, so raise maxTokens, which includes any reasoning";
                    case TOOL_CALLS -> "it called a tool, so set ToolChoice.NONE";
                    case STOP, FILTERED -> "try again, or use another model";
                });
    }

    /**
     * Like {@link #complete(InferenceRequest)}, without blocking. Cancelling the future, or its
     * timeout, cancels the generation.
     */
    public CompletableFuture<Completion> completeAsync(InferenceRequest request) {
        return async(() -> complete(request));
    }

    /** Like {@link #complete(InferenceRequest, Class)}, without blocking. */
    public <T> CompletableFuture<T> completeAsync(InferenceRequest request, Class<T> type) {
        return async(() -> complete(request, type));
    }

    /** Like {@link #embed(String, List, RetrievalOptions)}, without blocking. */
    public CompletableFuture<Embeddings> embedAsync(
            String model, List<String> texts, RetrievalOptions options) {
        return async(() -> embed(model, texts, options));
    }

    /** Like {@link #rerank(String, String, List, RetrievalOptions)}, without blocking. */
    public CompletableFuture<List<RankedDocument>> rerankAsync(
            String model, String query, List<String> documents, RetrievalOptions options) {
        return async(() -> rerank(model, query, documents, options));
    }

    private static <T> CompletableFuture<T> async(Supplier<T> call) {
        CompletableFuture<T> result = new CompletableFuture<>();
        Thread thread =
                AnswerThreads.thread(
                        "sahkar-answer",
                        () -> {
                            try {
                                result.complete(call.get());
                            } catch (Throwable thrown) {
                                result.completeExceptionally(thrown);
                            }
                        });
        thread.start();
        Future<?> unused =
                result.whenComplete((value, failure) -> {
                    if (!thread.equals(Thread.currentThread())) {
                        thread.interrupt();
                    }
                });
        return result;
    }

    /** Returns a text's embedding; see {@link #embed(String, List, RetrievalOptions)}. */
    public float[] embed(String model, String text) {
        return embed(model, List.of(text)).vectors().get(0);
    }

    /** Embeds texts with default options; see {@link #embed(String, List, RetrievalOptions)}. */
    public Embeddings embed(String model, List<String> texts) {
        return embed(model, texts, RetrievalOptions.DEFAULT);
    }

    /**
     * Embeds any number of texts at the client's pool. There is no fallback, because another
     * model's vectors would not match. The texts are sent in batches, each of which is retried as
     * the {@linkplain Builder#policy policy} allows. An interrupt cancels the call.
     *
     * @throws InferenceException if the request fails; {@link
     *     InferenceException#partialEmbeddings()} has the finished vectors
     * @throws IllegalStateException if none of the client's providers is a pool
     */
    public Embeddings embed(String model, List<String> texts, RetrievalOptions options) {
        return new BulkCall(dispatcher, policy(), model, texts, options).embed();
    }

    /**
     * Reranks documents with default options; see {@link #rerank(String, String, List,
     * RetrievalOptions)}.
     */
    public List<RankedDocument> rerank(String model, String query, List<String> documents) {
        return rerank(model, query, documents, RetrievalOptions.DEFAULT);
    }

    /**
     * Sorts any number of documents by relevance to a query, the best first, at the client's pool.
     * Batches are retried as for {@link #embed(String, List, RetrievalOptions)}.
     *
     * @throws InferenceException if the request fails; {@link InferenceException#partialRanking()}
     *     has the finished scores
     * @throws IllegalStateException if none of the client's providers is a pool
     */
    public List<RankedDocument> rerank(
            String model, String query, List<String> documents, RetrievalOptions options) {
        return new BulkCall(dispatcher, policy(), model, documents, options)
                .rerank(Objects.requireNonNull(query, "query"));
    }

    /** Sends a request and returns a stream from which the caller pulls the completion. */
    public TokenStream stream(InferenceRequest request) {
        long seed = ThreadLocalRandom.current().nextLong();
        return new TokenStream(
                request, request.options().seed().orElse(seed), dispatcher, policy());
    }

    /**
     * Sends a request and pushes the completion to a listener as it is generated.
     *
     * @return an action that cancels the generation
     */
    public Runnable stream(InferenceRequest request, GenerationListener listener) {
        Objects.requireNonNull(listener, "listener");
        TokenStream stream = stream(request);
        AnswerThreads.thread("sahkar-answer", () -> forward(stream, listener)).start();
        return stream::cancel;
    }

    /** Returns the completion as a publisher; the request is sent on subscription. */
    public AnswerPublisher publish(InferenceRequest request) {
        return new AnswerPublisher(() -> stream(request));
    }

    /**
     * Lists the pool's models, sorted by name.
     *
     * @throws InferenceException if no coordinator responds
     * @throws IllegalStateException if none of the client's providers is a pool
     */
    public List<ModelInfo> models() {
        return dispatcher.whileOpen(dispatcher.pool()::models);
    }

    /**
     * Returns whether each of the pool's models reasons, by {@link ModelInfo#id}. The pool learns
     * that when a model is first loaded. Before that it is {@link ReasoningSupport#NONE}.
     *
     * @throws InferenceException if no coordinator responds
     * @throws IllegalStateException if none of the client's providers is a pool
     */
    public Map<String, ReasoningSupport> reasoningSupport() {
        return dispatcher.whileOpen(dispatcher.pool()::reasoningSupport);
    }

    /** Returns the providers' profiles in configuration order. */
    public List<Profile> providers() {
        return dispatcher.providers().stream().map(Provider::profile).toList();
    }

    /** Estimates the prompt tokens from the text length; a finished completion has exact counts. */
    public int estimateTokens(InferenceRequest request) {
        return TokenEstimate.of(request);
    }

    /**
     * Counts the prompt tokens with the tokenizer and chat template of the first provider that has
     * the model. Falls back to an estimate if that provider cannot count tokens; of the built-in
     * providers only a pool can.
     *
     * @throws InferenceException if the request to the provider fails
     */
    public int countTokens(InferenceRequest request) {
        return dispatcher.whileOpen(() -> countOrEstimateTokens(request));
    }

    private int countOrEstimateTokens(InferenceRequest request) {
        for (Provider provider : dispatcher.providers()) {
            var offer = provider.profile().offer(request.model());
            boolean allowed =
                    request.options().servedBy().isEmpty()
                            || provider.profile().parameters().contains("served_by");
            if (offer.isPresent() && allowed) {
                return provider.countTokens(request, offer.get().model())
                        .orElseGet(() -> estimateTokens(request));
            }
        }
        return estimateTokens(request);
    }

    /**
     * Closes the connections. Running and later calls fail with {@link
     * InferenceException.Cancelled}. Idempotent, and does not wait for callbacks on other threads.
     */
    @Override
    public void close() {
        dispatcher.close();
    }

    private static void forward(TokenStream stream, GenerationListener listener) {
        Completion completion;
        try {
            stream.onReasoning(listener::reasoning)
                    .onAnswer(listener::answer)
                    .onProgress(listener::progress);
            while (stream.hasNext()) {
                listener.piece(stream.next());
            }
            completion = stream.completion();
        } catch (Throwable thrown) {
            InferenceException failure = stream.failBecauseOf(thrown);
            Callbacks.run("GenerationListener.failed", () -> listener.failed(failure));
            return;
        }
        Callbacks.run("GenerationListener.completed", () -> listener.completed(completion));
    }

    /** Builds a client. */
    public static final class Builder {
        private final List<Provider> providers = new ArrayList<>();
        private List<CoordinatorAddress> addresses =
                List.of(new CoordinatorAddress("127.0.0.1", CoordinatorAddress.DEFAULT_PORT));
        private Duration connectTimeout = Duration.ofSeconds(5);
        private Optional<String> key = Optional.empty();
        private final List<Provider> fallbacks = new ArrayList<>();
        private Optional<Policy> policy = Optional.empty();
        private Duration fallbackAfter = Duration.ofSeconds(15);
        private Transport transport = Transport.OPEN;
        private boolean https;
        private ClientListener listener = ClientListener.NONE;
        private Time time = Time.system();

        private Builder() {}

        /**
         * Sets the coordinators, the preferred one first. Default: the one on localhost. Ignored if
         * {@link #providers} is set, which may include a {@link PoolProvider}.
         *
         * <p>An {@code https://} address enables TLS for all of them. Without an {@link
         * #authority}, the pool needs a certificate that the JVM's roots or those in {@code
         * SSL_CERT_FILE} verify.
         *
         * @throws IllegalArgumentException if an address is invalid or the list is empty
         */
        public Builder addresses(List<String> values) {
            if (values.isEmpty()) {
                throw new IllegalArgumentException("name at least one coordinator");
            }
            addresses = values.stream().map(CoordinatorAddress::parseAny).distinct().toList();
            https = values.stream().anyMatch(CoordinatorAddress::isHttps);
            return this;
        }

        /** Sets the pool's coordinators; see {@link #addresses(List)}. */
        public Builder pool(String... values) {
            return addresses(List.of(values));
        }

        private PoolProvider pool() {
            return PoolProvider.at(
                    PoolProvider.NAME,
                    addresses,
                    connectTimeout,
                    key.orElseGet(PoolDefaults::key),
                    transport.equals(Transport.OPEN) ? PoolDefaults.transport(https) : transport,
                    time);
        }

        /**
         * Enables TLS and trusts only coordinators certified by the CA certificate in this file.
         * Default: public CAs for {@code https://} addresses, otherwise plaintext. Ignored if
         * {@link #providers} is set.
         *
         * @throws IllegalArgumentException if the file contains no certificate
         */
        public Builder authority(Path certificate) {
            try {
                transport = Transport.trusting(certificate);
            } catch (IOException e) {
                throw new IllegalArgumentException(e.getMessage(), e);
            }
            return this;
        }

        /** How long to wait for a connection before the next coordinator is tried. Default 5 s. */
        public Builder connectTimeout(Duration value) {
            connectTimeout = value;
            return this;
        }

        /**
         * Sets the API key. Default: the value of {@code SAHKAR_API_KEY}, or else none. With {@link
         * #providers}, it is for the first of them that is a pool, unless that has a key of its
         * own.
         */
        public Builder key(String value) {
            key = Optional.of(value);
            return this;
        }

        /** Adds providers to try after the pool, in order; the client closes them. */
        public Builder fallback(Provider... values) {
            fallbacks.addAll(Arrays.asList(values));
            return this;
        }

        /**
         * Sets how long a request waits at a pool without progress before it goes to another
         * provider; at most half of the request's own timeout applies. Moving up in the queue,
         * loading the model and computing are progress. A request stays if no other provider is
         * ready for it. Default: 15 s.
         *
         * @throws IllegalArgumentException if the limit is not positive
         */
        public Builder fallbackAfter(Duration limit) {
            if (limit.isZero() || limit.isNegative()) {
                throw new IllegalArgumentException("the time before a fallback must be positive");
            }
            fallbackAfter = limit.compareTo(Patience.FOREVER) < 0 ? limit : Patience.FOREVER;
            return this;
        }

        /**
         * Adds providers in order of preference; the client closes them. Default: only the pool.
         */
        public Builder providers(Provider... values) {
            providers.addAll(Arrays.asList(values));
            return this;
        }

        /**
         * Sets the retry and failover policy. A pool alone defaults to {@link Policy#PATIENT}, with
         * only two retries until it has answered once, so that a wrong address is reported quickly.
         * Other providers default to {@link Policy#FALLBACK}; beside a pool, with as long a wait
         * for limits as {@code PATIENT} has.
         */
        public Builder policy(Policy value) {
            policy = Optional.of(value);
            return this;
        }

        /** Sets the listener for client events. Default: none. */
        public Builder listener(ClientListener value) {
            listener = value;
            return this;
        }

        /**
         * The clock for timeouts, backoffs and rate limits. Its timeout factor multiplies the
         * timeouts for silent providers, but not a request's own timeout. Give the same clock to
         * each of the {@link #providers}. Default: {@link Time#system()}.
         */
        public Builder time(Time value) {
            time = value;
            return this;
        }

        /**
         * Builds the client.
         *
         * @throws IllegalArgumentException if two providers have the same name or the key has
         *     invalid characters
         */
        public InferenceClient build() {
            List<Provider> all = new ArrayList<>(providers.isEmpty() ? List.of(pool()) : providers);
            for (int i = 0; i < providers.size(); i++) {
                if (providers.get(i) instanceof PoolProvider pool) {
                    all.set(i, key.map(pool::defaultKey).orElse(pool));
                    break;
                }
            }
            all.addAll(fallbacks);
            return new InferenceClient(
                    new Dispatcher(all, listener, time, fallbackAfter), policy.orElse(null));
        }
    }
}
