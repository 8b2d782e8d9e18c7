package coop.sahkar.model.store;

import coop.sahkar.model.gguf.GgufException;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.store.piece.ManifestCodec;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.AnnounceReply;
import coop.sahkar.proto.v1.GetManifestRequest;
import coop.sahkar.proto.v1.ListModelsRequest;
import coop.sahkar.proto.v1.Manifest;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.PublishReply;
import coop.sahkar.proto.v1.PublishRequest;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.nio.ByteBuffer;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A client for the coordinators' Models service. Tries each coordinator until one responds. */
public final class ModelsClient {
    private static final Logger LOG = LoggerFactory.getLogger(ModelsClient.class);

    private static final long RETRY_TIMEOUT_MILLIS = 8_000;
    private static final long CALL_TIMEOUT_MILLIS = 9_000;
    private static final long INITIAL_BACKOFF_MILLIS = 250;

    /** The upload rate assumed for call deadlines. A slower uplink cannot publish. */
    private static final long MIN_BYTES_PER_MILLI = 100;

    private final Time time;
    private final List<String> coordinators;
    private final Transport transport;

    /**
     * Creates a client without connecting.
     *
     * @param coordinators the coordinator addresses as host:port
     * @param transport how to connect to them
     */
    public ModelsClient(List<String> coordinators, Transport transport, Time time) {
        this.time = time;
        this.transport = transport;
        this.coordinators = List.copyOf(coordinators);
    }

    /**
     * Publishes a model.
     *
     * @throws StoreException if the request is rejected or no coordinator responds
     */
    public PublishReply publish(PublishRequest request)
            throws StoreException, InterruptedException {
        long millis = CALL_TIMEOUT_MILLIS + request.getSerializedSize() / MIN_BYTES_PER_MILLI;
        return callWithRetry(
                "the model cannot be published", millis, stub -> stub.publish(request));
    }

    /** Announces a model to one coordinator, without a retry; empty if that fails or is refused. */
    public Optional<AnnounceReply> announce(String coordinator, PublishRequest request) {
        long millis = CALL_TIMEOUT_MILLIS + request.getSerializedSize() / MIN_BYTES_PER_MILLI;
        try {
            return Optional.of(callOne(coordinator, millis, stub -> stub.announce(request)));
        } catch (StatusRuntimeException e) {
            LOG.debug("{} did not accept the announcement: {}", coordinator, e.getStatus());
            return Optional.empty();
        }
    }

    /** Lists the pool's models, first those that have their names. */
    public List<ModelStatus> list() throws StoreException, InterruptedException {
        return callWithRetry(
                        "the models cannot be listed",
                        CALL_TIMEOUT_MILLIS,
                        stub -> stub.list(ListModelsRequest.getDefaultInstance()))
                .getModelsList()
                .stream()
                .sorted(Comparator.comparing(ModelStatus::getNameIsTaken))
                .toList();
    }

    /** Lists the versions of a model, first the one that has the name. */
    public List<ModelStatus> versions(String name) throws StoreException, InterruptedException {
        return list().stream().filter(model -> model.getName().equals(name)).toList();
    }

    /** Fetches a manifest as it was published, without validating it. */
    public Manifest encodedManifest(String modelId) throws StoreException, InterruptedException {
        GetManifestRequest request = GetManifestRequest.newBuilder().setModelId(modelId).build();
        return callWithRetry(
                "there is no manifest of " + modelId,
                CALL_TIMEOUT_MILLIS + Limits.MAX_MANIFEST_BYTES / MIN_BYTES_PER_MILLI,
                stub -> stub.getManifest(request));
    }

    /** Fetches a model's key-value section, without verifying it. */
    ByteBuffer keyValues(String modelId) throws StoreException, InterruptedException {
        GetManifestRequest request = GetManifestRequest.newBuilder().setModelId(modelId).build();
        return callWithRetry(
                        "the tokenizer cannot be fetched",
                        CALL_TIMEOUT_MILLIS + Limits.MAX_MANIFEST_BYTES / MIN_BYTES_PER_MILLI,
                        stub -> stub.getKeyValues(request))
                .getData()
                .asReadOnlyByteBuffer();
    }

    /**
     * Fetches and validates a manifest.
     *
     * @throws StoreException if no coordinator has it or it is invalid
     */
    public GgufManifest manifest(String modelId) throws StoreException, InterruptedException {
        Manifest wire = encodedManifest(modelId);
        try {
            GgufManifest manifest = ManifestCodec.decode(wire);
            if (!manifest.id().equals(modelId)) {
                throw new StoreException(
                        "a coordinator returned the manifest of %s instead of %s"
                                .formatted(manifest.id(), modelId));
            }
            return manifest;
        } catch (GgufException e) {
            throw new StoreException(String.valueOf(e.getMessage()), e);
        }
    }

    /**
     * Tries the coordinators in turn until one succeeds. On failure, reports a coordinator's error
     * response in preference to a connection error.
     */
    private <T> T callWithRetry(
            String errorPrefix, long callMillis, Function<ModelsGrpc.ModelsBlockingStub, T> call)
            throws StoreException, InterruptedException {
        long startNanos = time.nanoTime();
        String lastError = "no coordinator is known";
        boolean gotResponse = false;
        long backoffMillis = INITIAL_BACKOFF_MILLIS;
        while (!coordinators.isEmpty()) {
            for (String coordinator : coordinators) {
                try {
                    return callOne(coordinator, callMillis, call);
                } catch (StatusRuntimeException e) {
                    boolean unreachable = e.getStatus().getCause() != null;
                    if (!gotResponse || !unreachable) {
                        lastError = coordinator + ": " + SpokenStatus.of(e.getStatus());
                    }
                    gotResponse |= !unreachable;
                    if (!isRetryable(e.getStatus())) {
                        throw new StoreException(errorPrefix + ": " + lastError, e);
                    }
                }
            }
            long elapsedMillis = TimeUnit.NANOSECONDS.toMillis(time.nanoTime() - startNanos);
            if (elapsedMillis + backoffMillis > RETRY_TIMEOUT_MILLIS) {
                break;
            }
            time.sleep(backoffMillis, TimeUnit.MILLISECONDS);
            backoffMillis *= 2;
        }
        throw new StoreException(errorPrefix + ": " + lastError);
    }

    private <T> T callOne(
            String coordinator, long callMillis, Function<ModelsGrpc.ModelsBlockingStub, T> call) {
        ManagedChannel channel =
                transport
                        .to(coordinator, PeerRule.COORDINATOR)
                        .maxInboundMessageSize(Limits.MAX_MANIFEST_BYTES)
                        .build();
        try {
            return call.apply(
                    ModelsGrpc.newBlockingStub(channel)
                            .withDeadlineAfter(time.stretch(callMillis), TimeUnit.MILLISECONDS));
        } finally {
            channel.shutdownNow();
        }
    }

    private static boolean isRetryable(Status status) {
        return switch (status.getCode()) {
            case UNAVAILABLE, DEADLINE_EXCEEDED, RESOURCE_EXHAUSTED, ABORTED, UNKNOWN -> true;
            case OK,
                    CANCELLED,
                    INVALID_ARGUMENT,
                    NOT_FOUND,
                    ALREADY_EXISTS,
                    PERMISSION_DENIED,
                    FAILED_PRECONDITION,
                    OUT_OF_RANGE,
                    UNIMPLEMENTED,
                    INTERNAL,
                    DATA_LOSS,
                    UNAUTHENTICATED ->
                    false;
        };
    }
}
