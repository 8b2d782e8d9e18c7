package coop.sahkar.client.pool;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.ModelInfo;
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
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.CountTokensReply;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.ListModelsRequest;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.RestrictedGenerationGrpc;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ClientCalls;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * A provider backed by a Sahkar pool. A request goes to the coordinator that last responded and
 * fails over to the next if that one is unreachable. This also works mid-stream: the generation
 * resumes after the text already received. The pool itself reroutes around lost workers and detects
 * stalled generations.
 */
public final class PoolProvider implements Provider {
    /** The default provider name. */
    public static final String NAME = "pool";

    private static final Duration RPC_TIMEOUT = Duration.ofSeconds(15);
    private static final Set<String> PARAMETERS =
            Set.of(
                    "seed",
                    "top_k",
                    "min_p",
                    "typical_p",
                    "repetition_penalty",
                    "frequency_penalty",
                    "presence_penalty",
                    "penalty_window",
                    "logit_bias",
                    "served_by");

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

    private PoolProvider(
            String name,
            List<Offer> offers,
            CoordinatorRing ring,
            Duration connectTimeout,
            Time time) {
        this.ring = ring;
        this.time = time;
        this.profile =
                new Profile(
                        name,
                        offers,
                        FEATURES,
                        PARAMETERS,
                        DataUse.NO_TRAINING,
                        Allowance.UNBOUNDED,
                        new Patience(connectTimeout, Patience.FOREVER, Patience.FOREVER));
    }

    /**
     * Creates a provider for the pool with these coordinators. It connects on the first request.
     *
     * @throws IllegalArgumentException if an address is invalid
     */
    public static PoolProvider at(String... addresses) {
        return at(
                NAME,
                Arrays.stream(addresses).map(CoordinatorAddress::parse).distinct().toList(),
                Duration.ofSeconds(5));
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
        if (!key.matches("[!-~]*")) {
            throw new IllegalArgumentException(
                    "an API key must be printable ASCII, without spaces or line breaks");
        }
        if (addresses.isEmpty()) {
            throw new IllegalArgumentException("name at least one coordinator");
        }
        CoordinatorRing ring =
                new CoordinatorRing(
                        addresses,
                        at -> CoordinatorChannel.create(at, connectTimeout, key, transport, time));
        return new PoolProvider(name, List.of(), ring, connectTimeout, time);
    }

    /**
     * Returns a provider for the same pool that is restricted to these models and their aliases.
     */
    public PoolProvider offering(Offer... offers) {
        return new PoolProvider(
                profile.name(), List.of(offers), ring, profile.patience().connect(), time);
    }

    @Override
    public Profile profile() {
        return profile;
    }

    @Override
    public Answer ask(Call call) {
        try {
            return new PoolResponse(call, ring, time);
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
        return callAnyCoordinator(channel ->
                        ModelsGrpc.newBlockingStub(channel)
                                .withDeadlineAfter(
                                        time.stretch(RPC_TIMEOUT.toMillis()), TimeUnit.MILLISECONDS)
                                .list(ListModelsRequest.getDefaultInstance()))
                .getModelsList()
                .stream()
                .map(PoolMessages::model)
                .toList();
    }

    @Override
    public OptionalInt countTokens(InferenceRequest request, String model) {
        GenerateRequest message = PoolMessages.input(request, model, "").build();
        var method =
                PoolImages.areIn(message)
                        ? RestrictedGenerationGrpc.getCountTokensWithImagesMethod()
                        : request.options().servedBy().isEmpty()
                                ? GenerationGrpc.getCountTokensMethod()
                                : RestrictedGenerationGrpc.getCountTokensMethod();
        CountTokensReply reply =
                callAnyCoordinator(channel ->
                        ClientCalls.blockingUnaryCall(
                                channel,
                                method,
                                CallOptions.DEFAULT.withDeadlineAfter(
                                        time.stretch(RPC_TIMEOUT.toMillis()),
                                        TimeUnit.MILLISECONDS),
                                message));
        if (reply.hasProblem()) {
            throw InferenceException.of(
                    PoolMessages.failure(coop.sahkar.proto.Wire.fromWire(reply.getProblem())));
        }
        return OptionalInt.of(reply.getTokens());
    }

    /** Runs a unary RPC on the first reachable coordinator. */
    private <A> A callAnyCoordinator(Function<Channel, A> rpc) {
        List<String> unreachable = new ArrayList<>();
        Status lastStatus = Status.UNAVAILABLE;
        for (CoordinatorChannel coordinator : ring.inOrder()) {
            try {
                A reply = rpc.apply(coordinator.channel());
                ring.prefer(coordinator);
                return reply;
            } catch (StatusRuntimeException e) {
                String address = coordinator.address().toString();
                lastStatus = e.getStatus();
                if (lastStatus.getCode() != Status.Code.UNAVAILABLE) {
                    throw InferenceException.of(
                            PoolMessages.failure(PoolMessages.problem(lastStatus, address)));
                }
                unreachable.add(address);
            }
        }
        throw InferenceException.of(CoordinatorRing.unreachable(unreachable, lastStatus));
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
