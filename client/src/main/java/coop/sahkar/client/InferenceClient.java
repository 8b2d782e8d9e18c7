package coop.sahkar.client;

import coop.sahkar.client.pool.PoolProvider;
import coop.sahkar.client.provider.AnswerThreads;
import coop.sahkar.client.provider.Profile;
import coop.sahkar.client.provider.Provider;
import coop.sahkar.client.routing.Policy;
import coop.sahkar.client.routing.TokenEstimate;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PublicTrust;
import coop.sahkar.proto.tls.Transport;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;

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
    private final Dispatcher dispatcher;
    private final Policy policy;

    private InferenceClient(Dispatcher dispatcher, Policy policy) {
        this.dispatcher = dispatcher;
        this.policy = policy;
    }

    /**
     * Creates a client for the pool with these coordinators. It connects on the first request.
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
     * state.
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

    /** Sends a request and returns a stream from which the caller pulls the completion. */
    public TokenStream stream(InferenceRequest request) {
        long seed = ThreadLocalRandom.current().nextLong();
        return new TokenStream(request, request.options().seed().orElse(seed), dispatcher, policy);
    }

    /**
     * Sends a request and pushes the completion to a listener as it is generated.
     *
     * @return an action that cancels the generation
     */
    public Runnable stream(InferenceRequest request, GenerationListener listener) {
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
        return dispatcher.providers().stream()
                .filter(PoolProvider.class::isInstance)
                .map(PoolProvider.class::cast)
                .findFirst()
                .orElseThrow(() -> new IllegalStateException("this client has no pool"))
                .models();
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

    /** Cancels running requests and closes the connections. */
    @Override
    public void close() {
        dispatcher.close();
    }

    private static void forward(TokenStream stream, GenerationListener listener) {
        try (stream) {
            while (stream.hasNext()) {
                listener.piece(stream.next());
            }
            listener.completed(stream.completion());
        } catch (InferenceException e) {
            listener.failed(e);
        }
    }

    /** Builds a client. */
    public static final class Builder {
        private final List<Provider> providers = new ArrayList<>();
        private List<CoordinatorAddress> addresses =
                List.of(new CoordinatorAddress("127.0.0.1", CoordinatorAddress.DEFAULT_PORT));
        private Duration connectTimeout = Duration.ofSeconds(5);
        private String key = "";
        private Optional<Policy> policy = Optional.empty();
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
            addresses = values.stream().map(Builder::parse).distinct().toList();
            https = values.stream().anyMatch(CoordinatorAddress::isHttps);
            return this;
        }

        private static CoordinatorAddress parse(String address) {
            return CoordinatorAddress.isHttps(address)
                    ? CoordinatorAddress.parseHttps(address)
                    : CoordinatorAddress.parse(address);
        }

        private Transport transport() {
            try {
                return https && transport.equals(Transport.OPEN)
                        ? Transport.publiclyTrusted(PublicTrust.system())
                        : transport;
            } catch (IOException e) {
                throw new IllegalArgumentException(e.getMessage(), e);
            }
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
         * Sets the API key issued by the pool's operator. Default: none, for pools that allow
         * anonymous access. Ignored if {@link #providers} is set.
         */
        public Builder key(String value) {
            key = value;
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
         * Sets the retry and failover policy. Default: {@link Policy#FALLBACK}, or {@link
         * Policy#ONCE} if {@link #providers} is not set.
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
            if (providers.isEmpty()) {
                Provider pool =
                        PoolProvider.at(
                                PoolProvider.NAME,
                                addresses,
                                connectTimeout,
                                key,
                                transport(),
                                time);
                return new InferenceClient(
                        new Dispatcher(List.of(pool), listener, time), policy.orElse(Policy.ONCE));
            }
            return new InferenceClient(
                    new Dispatcher(providers, listener, time), policy.orElse(Policy.FALLBACK));
        }
    }
}
