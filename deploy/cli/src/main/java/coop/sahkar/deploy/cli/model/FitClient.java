package coop.sahkar.deploy.cli.model;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.deploy.cli.connect.PoolCalls;
import coop.sahkar.deploy.cli.connect.PoolOptions;
import coop.sahkar.model.capacity.Candidate;
import coop.sahkar.model.capacity.ModelCard;
import coop.sahkar.model.capacity.ModelSize;
import coop.sahkar.model.capacity.PoolCapacity;
import coop.sahkar.model.capacity.WellKnownModels;
import coop.sahkar.model.gguf.GgufException;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.manifest.ModelSizes;
import coop.sahkar.model.store.piece.ManifestCodec;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.FitRequest;
import coop.sahkar.proto.v1.ListFitsRequest;
import coop.sahkar.proto.v1.ModelFit;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.PoolStatus;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * Asks a coordinator's planner how models would run. If none answers, it compares totals of memory
 * instead, and says so.
 *
 * @param keys the API key for each coordinator; empty for none
 * @param note receives the reason for a fallback
 */
record FitClient(
        List<CoordinatorAddress> coordinators,
        Transport transport,
        Function<CoordinatorAddress, String> keys,
        PoolStatus status,
        Consumer<String> note) {
    /** Covers the upload of a large manifest from a home, and the plans that are queued. */
    private static final int TIMEOUT_SECONDS = 120;

    /** Creates a client that authenticates as a publisher. */
    static FitClient ofPublisher(PoolOptions pool, Consumer<String> note) {
        Transport transport = pool.publisherTransport();
        return new FitClient(
                pool.addresses(),
                transport,
                _ -> "",
                PoolCalls.status(pool.addresses(), transport),
                note);
    }

    /** Plans the well-known models. */
    List<ModelFit> wellKnown(int timeoutSeconds) {
        return call(
                        timeoutSeconds,
                        stub ->
                                stub.listFits(ListFitsRequest.getDefaultInstance())
                                        .getWellKnownList())
                .orElseGet(() ->
                        WellKnownModels.ALL.stream()
                                .map(new PoolCapacity(status)::compareMemory)
                                .toList());
    }

    List<ModelFit> wellKnown() {
        return wellKnown(TIMEOUT_SECONDS);
    }

    /** Plans a published or well-known model; empty if only a planner could tell. */
    Optional<ModelFit> fit(String name, int contextTokens) {
        return plan(FitRequest.newBuilder().setModel(name).setContextTokens(contextTokens).build())
                .or(() -> WellKnownModels.find(name).map(new PoolCapacity(status)::compareMemory));
    }

    /** Plans a model from its header. */
    ModelFit fit(GgufManifest manifest, int contextTokens) {
        try {
            Optional<ModelFit> planned =
                    plan(
                            FitRequest.newBuilder()
                                    .setManifest(ManifestCodec.encode(manifest))
                                    .setContextTokens(contextTokens)
                                    .build());
            if (planned.isPresent()) {
                return planned.get();
            }
            // Experts matter only for speed, which the fallback does not estimate.
            return new PoolCapacity(status)
                    .compareMemory(
                            new Candidate(
                                    manifest.name(),
                                    "",
                                    manifest.fileBytes(),
                                    ModelCard.of(manifest.metadata()).licence(),
                                    manifest.contextLength(),
                                    manifest.architecture(),
                                    manifest.minRelease(),
                                    ModelSizes.of(manifest),
                                    0,
                                    1));
        } catch (GgufException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    /** A member's key or a node's certificate authorizes it. */
    private Optional<ModelFit> plan(FitRequest request) {
        return call(
                TIMEOUT_SECONDS,
                stub -> {
                    try {
                        return stub.fitForNode(request);
                    } catch (StatusRuntimeException e) {
                        if (!isDenied(e.getStatus())) {
                            throw e;
                        }
                        return stub.fit(request);
                    }
                });
    }

    private static boolean isDenied(Status status) {
        return status.getCode() == Status.Code.PERMISSION_DENIED
                || status.getCode() == Status.Code.UNAUTHENTICATED;
    }

    private <T> Optional<T> call(
            int timeoutSeconds, Function<ModelsGrpc.ModelsBlockingStub, T> rpc) {
        String reason = "no coordinator is known";
        for (CoordinatorAddress address : coordinators) {
            ManagedChannel channel = transport.to(address.toString(), PeerRule.COORDINATOR).build();
            try {
                return Optional.of(
                        rpc.apply(
                                ModelsGrpc.newBlockingStub(channel)
                                        .withInterceptors(PoolCalls.withKey(keys.apply(address)))
                                        .withDeadlineAfter(timeoutSeconds, TimeUnit.SECONDS)));
            } catch (StatusRuntimeException e) {
                reason =
                        isDenied(e.getStatus())
                                ? "it needs a member's key in SAHKAR_API_KEY"
                                : SpokenStatus.of(e.getStatus()).replaceFirst("\\.$", "");
                if (e.getStatus().getCode() == Status.Code.DEADLINE_EXCEEDED) {
                    break;
                }
            } finally {
                channel.shutdownNow();
            }
        }
        note.accept(
                "The planner was not asked (%s). This compares only totals of memory, for a context of at most %d tokens."
                        .formatted(reason, ModelSize.USEFUL_POSITIONS));
        return Optional.empty();
    }
}
