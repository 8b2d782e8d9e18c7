package coop.sahkar.deploy.cli.connect;

import coop.sahkar.base.ModelNames;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.ModelInfo;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.PoolStatusRequest;
import io.grpc.ClientInterceptor;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.MetadataUtils;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.stream.Collectors;

/** Coordinator calls that the CLI needs beyond those of the client library. */
public final class PoolCalls {
    private static final int TIMEOUT_SECONDS = 15;

    private PoolCalls() {}

    /**
     * Makes the call on the first available coordinator.
     *
     * @param errorMessage builds the error message when a coordinator rejects the call
     */
    public static <T> T callFirst(
            List<CoordinatorAddress> coordinators,
            Transport transport,
            Function<ManagedChannel, T> call,
            BiFunction<CoordinatorAddress, Status, String> errorMessage) {
        StatusRuntimeException unavailable = null;
        for (CoordinatorAddress address : coordinators) {
            ManagedChannel channel = transport.to(address.toString(), PeerRule.COORDINATOR).build();
            try {
                return call.apply(channel);
            } catch (StatusRuntimeException e) {
                if (!ConnectionDiagnosis.isUnavailable(e)) {
                    String message = errorMessage.apply(address, e.getStatus());
                    throw new CommandFailure(ExitCode.FAILED, message, e);
                }
                unavailable = e;
            } finally {
                channel.shutdownNow();
            }
        }
        throw ConnectionDiagnosis.failure(coordinators, transport, unavailable);
    }

    /** Fetches the pool status from the first available coordinator. */
    public static PoolStatus status(List<CoordinatorAddress> coordinators, Transport transport) {
        return status(coordinators, transport, "");
    }

    /** Attaches an API key to calls; empty for none. */
    public static ClientInterceptor withKey(String key) {
        Metadata headers = new Metadata();
        if (!key.isEmpty()) {
            headers.put(
                    Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER),
                    "Bearer " + key);
        }
        return MetadataUtils.newAttachHeadersInterceptor(headers);
    }

    static PoolStatus status(
            List<CoordinatorAddress> coordinators, Transport transport, String key) {
        return callFirst(
                coordinators,
                transport,
                channel ->
                        PoolGrpc.newBlockingStub(channel)
                                .withInterceptors(withKey(key))
                                .withDeadlineAfter(TIMEOUT_SECONDS, TimeUnit.SECONDS)
                                .status(PoolStatusRequest.getDefaultInstance()),
                (address, status) ->
                        "The coordinator at %s did not return its status: %s."
                                .formatted(address, SpokenStatus.of(status)));
    }

    /**
     * The model to use when none was named: the only name, else the alias {@code default}, else a
     * home pool's latest model, else the only model that is ready.
     */
    public static String defaultModel(InferenceClient client, PoolOptions pool) {
        List<ModelInfo> models = client.models();
        List<ModelInfo> ready = models.stream().filter(ModelInfo::ready).toList();
        if (models.isEmpty()) {
            throw new CommandFailure(
                    ExitCode.MODEL_NOT_FOUND,
                    "The pool has no model yet; publish one with 'sahkar publish FILE.gguf'.");
        }
        if (models.size() == 1) {
            return models.getFirst().id();
        }
        if (models.stream().map(ModelInfo::name).distinct().count() == 1) {
            return models.getFirst().name();
        }
        PoolStatus status = status(pool.addresses(), pool.transport());
        if (status.getAliasesList().contains(ModelNames.DEFAULT_ALIAS)) {
            return ModelNames.DEFAULT_ALIAS;
        }
        if (!status.getDefaultModel().isEmpty()) {
            return status.getDefaultModel();
        }
        if (ready.size() == 1) {
            return ready.getFirst().id();
        }
        throw new CommandFailure(
                ExitCode.USAGE,
                "The pool has %d models; name one with --model: %s."
                        .formatted(
                                models.size(),
                                models.stream()
                                        .map(ModelInfo::name)
                                        .collect(Collectors.joining(", "))));
    }
}
