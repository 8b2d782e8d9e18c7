package coop.sahkar.client.pool;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.client.Embeddings;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.ModelInfo;
import coop.sahkar.client.RankedDocument;
import coop.sahkar.client.RetrievalOptions;
import coop.sahkar.client.provider.Allowance;
import coop.sahkar.client.provider.Answer;
import coop.sahkar.client.provider.AnswerEvent;
import coop.sahkar.client.provider.Call;
import coop.sahkar.client.provider.DataUse;
import coop.sahkar.client.provider.Failure;
import coop.sahkar.client.provider.Feature;
import coop.sahkar.client.provider.Offer;
import coop.sahkar.client.provider.Patience;
import coop.sahkar.client.provider.Profile;
import coop.sahkar.client.provider.Provider;
import coop.sahkar.client.routing.Policy;
import coop.sahkar.proto.Capabilities;
import coop.sahkar.proto.Internal;
import coop.sahkar.proto.ReasoningSupport;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.CountTokensReply;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.ListModelsRequest;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.RestrictedGenerationGrpc;
import io.grpc.CallOptions;
import io.grpc.stub.ClientCalls;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A provider backed by a Sahkar pool. A request goes to the coordinator that last responded and
 * fails over to the next if that one is unreachable. This also works mid-stream: the generation
 * resumes after the text already received. The pool itself reroutes around lost workers and detects
 * stalled generations.
 */
public final class PoolProvider implements Provider {
    /** The default provider name. */
    public static final String NAME = "pool";

    /** The maximum number of texts for {@link #sendBatch}. */
    @Internal public static final int MAX_BATCH_TEXTS = 256;

    private static final Duration RPC_TIMEOUT = Duration.ofSeconds(15);
    private static final Set<String> PARAMETERS =
            Stream.concat(
                            PoolSampling.EXTENDED_FIELDS.keySet().stream(),
                            Stream.of(
                                    "seed",
                                    "logprobs",
                                    "top_k",
                                    "min_p",
                                    "typical_p",
                                    "repetition_penalty",
                                    "frequency_penalty",
                                    "presence_penalty",
                                    "penalty_window",
                                    "logit_bias",
                                    "reasoning_effort",
                                    "served_by"))
                    .collect(Collectors.toUnmodifiableSet());

    private static final Set<Feature> FEATURES =
            Set.of(
                    Feature.CHAT,
                    Feature.PROMPT,
                    Feature.TOOLS,
                    Feature.VISION,
                    Feature.JSON_OBJECT,
                    Feature.JSON_SCHEMA);

    private final Profile profile;
    private final CoordinatorRing ring;
    private final Time time;
    private final Connection connection;
    private final String defaultKey;

    /**
     * How to reach the pool.
     *
     * @param key null if the caller has set none
     */
    private record Connection(
            List<CoordinatorAddress> addresses,
            Duration timeout,
            @Nullable String key,
            Transport transport,
            Time time) {
        Connection {
            if (addresses.isEmpty()) {
                throw new IllegalArgumentException("name at least one coordinator");
            }
        }

        private Connection with(@Nullable String newKey, Transport newTransport) {
            return new Connection(addresses, timeout, newKey, newTransport, time);
        }
    }

    private PoolProvider(
            String name, List<Offer> offers, Connection connection, String defaultKey) {
        String key = connection.key == null ? defaultKey : connection.key;
        if (!key.matches("[!-~]*")) {
            throw new IllegalArgumentException(
                    "an API key must be printable ASCII, without spaces or line breaks");
        }
        this.connection = connection;
        this.defaultKey = defaultKey;
        this.time = connection.time;
        this.ring =
                new CoordinatorRing(
                        connection.addresses,
                        at ->
                                CoordinatorChannel.create(
                                        at,
                                        connection.timeout,
                                        key,
                                        connection.transport,
                                        connection.time));
        this.profile =
                new Profile(
                        name,
                        offers,
                        FEATURES,
                        PARAMETERS,
                        DataUse.NO_TRAINING,
                        Allowance.UNBOUNDED,
                        new Patience(connection.timeout, Patience.FOREVER, Patience.FOREVER));
    }

    /**
     * Creates a provider for the pool with these coordinators. It connects on the first request,
     * with the API key in {@code SAHKAR_API_KEY} unless {@link #key} sets another.
     *
     * @param addresses each {@code https://host}, {@code http://host:port}, {@code host:port} or
     *     {@code host}
     * @throws IllegalArgumentException if an address is invalid
     */
    public static PoolProvider at(String... addresses) {
        return new PoolProvider(
                NAME,
                List.of(),
                new Connection(
                        Arrays.stream(addresses)
                                .map(CoordinatorAddress::parseAny)
                                .distinct()
                                .toList(),
                        Duration.ofSeconds(5),
                        null,
                        PoolDefaults.transport(
                                Arrays.stream(addresses).anyMatch(CoordinatorAddress::isHttps)),
                        Time.system()),
                PoolDefaults.key());
    }

    /**
     * Creates a named provider for the pool with these coordinators; at least one is required.
     *
     * @param connectTimeout how long to wait for a connection before trying the next coordinator
     */
    public static PoolProvider at(
            String name, List<CoordinatorAddress> addresses, Duration connectTimeout) {
        return at(name, addresses, connectTimeout, "", Transport.OPEN);
    }

    /**
     * Creates a provider with an API key and optional TLS.
     *
     * @param key the API key issued by the pool's operator; empty for none
     * @param transport plaintext, or TLS from {@link Transport#trusting}
     * @throws IllegalArgumentException if there is no address or the key has invalid characters
     */
    public static PoolProvider at(
            String name,
            List<CoordinatorAddress> addresses,
            Duration connectTimeout,
            String key,
            Transport transport) {
        return at(name, addresses, connectTimeout, key, transport, Time.system());
    }

    /**
     * Creates a provider with a clock for its timeouts, which should be the client's.
     *
     * @throws IllegalArgumentException if there is no address or the key has invalid characters
     */
    public static PoolProvider at(
            String name,
            List<CoordinatorAddress> addresses,
            Duration connectTimeout,
            String key,
            Transport transport,
            Time time) {
        return new PoolProvider(
                name,
                List.of(),
                new Connection(
                        addresses, connectTimeout, key.isEmpty() ? null : key, transport, time),
                "");
    }

    /**
     * Returns a provider for the same pool that is restricted to these models and their aliases.
     */
    public PoolProvider offering(Offer... offers) {
        return new PoolProvider(profile.name(), List.of(offers), connection, defaultKey);
    }

    /** Returns a provider for the same pool under another name, for a client with several pools. */
    public PoolProvider name(String name) {
        return new PoolProvider(name, profile.offers(), connection, defaultKey);
    }

    /**
     * Returns a provider for the same pool with this API key; empty for none.
     *
     * @throws IllegalArgumentException if the key has invalid characters
     */
    public PoolProvider key(String key) {
        return new PoolProvider(
                profile.name(),
                profile.offers(),
                connection.with(key, connection.transport),
                defaultKey);
    }

    /** Returns a provider for the same pool that uses this API key unless it has one of its own. */
    @Internal
    public PoolProvider defaultKey(String key) {
        return connection.key == null ? key(key) : this;
    }

    /**
     * Returns a provider for the same pool that trusts only this CA certificate, the pool's {@code
     * ca.pem}.
     *
     * @throws IllegalArgumentException if the file contains no certificate
     */
    public PoolProvider authority(Path certificate) {
        try {
            return new PoolProvider(
                    profile.name(),
                    profile.offers(),
                    connection.with(connection.key, Transport.trusting(certificate)),
                    defaultKey);
        } catch (IOException e) {
            throw new IllegalArgumentException(e.getMessage(), e);
        }
    }

    /**
     * Embeds texts without retries, as {@link InferenceClient#embed(String, List,
     * RetrievalOptions)} describes.
     */
    public Embeddings embed(String model, List<String> texts, RetrievalOptions options) {
        return withoutRetries().embed(model, texts, options);
    }

    /**
     * Reranks documents without retries, as {@link InferenceClient#rerank(String, String, List,
     * RetrievalOptions)} describes.
     */
    public List<RankedDocument> rerank(
            String model, String query, List<String> documents, RetrievalOptions options) {
        return withoutRetries().rerank(model, query, documents, options);
    }

    /** The client holds nothing but this provider, so it is not closed. */
    private InferenceClient withoutRetries() {
        return InferenceClient.builder().providers(this).policy(Policy.ONCE).time(time).build();
    }

    /**
     * Sends one batch of an embedding or rerank call, once.
     *
     * @param query null to embed; otherwise each text's vector holds its score
     * @param first the index of the batch's first text in the caller's list, for error messages
     */
    @Internal
    public Embeddings sendBatch(
            String model,
            @Nullable String query,
            List<String> texts,
            int first,
            RetrievalOptions options) {
        return new PoolRetrieval(model, query, texts, options).send(ring, first);
    }

    @Override
    public Profile profile() {
        return profile;
    }

    @Override
    public Answer ask(Call call) {
        return ask(call, false);
    }

    /**
     * Like {@link #ask(Call)}; with a fallback, the request does not wait for a worker's restart.
     */
    @Internal
    public Answer ask(Call call, boolean hasFallback) {
        try {
            return new PoolResponse(call, hasFallback, ring, time);
        } catch (InferenceException refused) {
            return new Refused(PoolImages.refusal(String.valueOf(refused.getMessage())));
        }
    }

    /** The response to a request that could not be sent. */
    private record Refused(Failure failure) implements Answer {
        @Override
        public AnswerEvent take(Duration timeout) {
            return new AnswerEvent.Failed(failure);
        }

        @Override
        public void cancel() {}
    }

    /**
     * Lists the pool's models, sorted by name.
     *
     * @throws InferenceException if no coordinator responds
     */
    public List<ModelInfo> models() {
        return statuses().stream().map(PoolMessages::model).toList();
    }

    /**
     * Returns whether each of the pool's models reasons, by id.
     *
     * @throws InferenceException if no coordinator responds
     */
    public Map<String, ReasoningSupport> reasoningSupport() {
        return statuses().stream()
                .collect(
                        Collectors.toUnmodifiableMap(
                                ModelStatus::getModelId, ReasoningSupport::of));
    }

    private List<ModelStatus> statuses() {
        return ring.call(channel ->
                        ModelsGrpc.newBlockingStub(channel)
                                .withDeadlineAfter(
                                        time.stretch(RPC_TIMEOUT.toMillis()), TimeUnit.MILLISECONDS)
                                .list(ListModelsRequest.getDefaultInstance()))
                .getModelsList();
    }

    @Override
    public OptionalInt countTokens(InferenceRequest request, String model) {
        GenerateRequest message = PoolMessages.input(request, model, "").build();
        var method =
                Capabilities.hasImages(message.getChat())
                        ? RestrictedGenerationGrpc.getCountTokensWithImagesMethod()
                        : request.options().servedBy().isEmpty()
                                ? GenerationGrpc.getCountTokensMethod()
                                : RestrictedGenerationGrpc.getCountTokensMethod();
        Duration limit = Duration.ofMillis(time.stretch(RPC_TIMEOUT.toMillis()));
        Duration timeout =
                request.options().timeout().filter(own -> own.compareTo(limit) < 0).orElse(limit);
        CountTokensReply reply =
                ring.call(channel ->
                        ClientCalls.blockingUnaryCall(
                                channel,
                                method,
                                CallOptions.DEFAULT.withDeadlineAfter(
                                        timeout.toMillis(), TimeUnit.MILLISECONDS),
                                message));
        if (reply.hasProblem()) {
            throw InferenceException.of(
                    PoolMessages.failure(coop.sahkar.proto.Wire.fromWire(reply.getProblem())));
        }
        return OptionalInt.of(reply.getTokens());
    }

    @Override
    public List<String> modelNames() {
        return models().stream().map(ModelInfo::id).toList();
    }

    @Override
    public void close() {
        ring.close();
    }
}
