package coop.sahkar.coordinator.control.models;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.control.status.PoolStatusView;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ProvisionalModels;
import coop.sahkar.coordinator.log.LogFormatException;
import coop.sahkar.coordinator.log.ManifestReader;
import coop.sahkar.coordinator.operator.AdoptedModels;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.DraftChoice;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PublicationPhase;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.Command.PublishModel.Naming;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.coordinator.state.rules.Inheritance;
import coop.sahkar.coordinator.state.rules.ManifestRules;
import coop.sahkar.coordinator.state.rules.Outcome;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.model.capacity.Candidate;
import coop.sahkar.model.store.piece.ManifestCodec;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.PeerGate;
import coop.sahkar.proto.v1.AnnounceReply;
import coop.sahkar.proto.v1.FetchChunk;
import coop.sahkar.proto.v1.FitRequest;
import coop.sahkar.proto.v1.GetManifestRequest;
import coop.sahkar.proto.v1.ListFitsReply;
import coop.sahkar.proto.v1.ListFitsRequest;
import coop.sahkar.proto.v1.ListModelsReply;
import coop.sahkar.proto.v1.ListModelsRequest;
import coop.sahkar.proto.v1.Manifest;
import coop.sahkar.proto.v1.ModelFit;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.PublishReply;
import coop.sahkar.proto.v1.PublishRequest;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The gRPC service for publishing and listing models. Failures are gRPC statuses with a user-facing
 * description. Calls wait for the log on virtual threads.
 */
public final class ModelsService extends ModelsGrpc.ModelsImplBase implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ModelsService.class);

    private static final ByteString UNKNOWN_SHA256 = ByteString.copyFrom(new byte[32]);
    private static final CommandId DRY_RUN = new CommandId(0, 0);

    private final ReplicatedLog log;
    private final PoolStatusView statusView;
    private final ModelFits fits;
    private final Liveness liveness;
    private final Supplier<List<String>> coordinators;
    private final AdoptedModels adopted;
    private final KeyValueSections sections;
    private final LongSupplier unixMillis;
    private final ExecutorService executor = Executors.newVirtualThreadPerTaskExecutor();

    /**
     * Creates the service.
     *
     * @param coordinators supplies the addresses of the coordinators
     * @param adopted knows the models that this coordinator has read itself
     * @param unixMillis the clock for publication timestamps
     */
    public ModelsService(
            ReplicatedLog log,
            PoolStatusView statusView,
            ModelFits fits,
            Liveness liveness,
            Supplier<List<String>> coordinators,
            AdoptedModels adopted,
            KeyValueSections sections,
            LongSupplier unixMillis) {
        this.sections = sections;
        this.adopted = adopted;
        this.log = log;
        this.statusView = statusView;
        this.fits = fits;
        this.liveness = liveness;
        this.coordinators = coordinators;
        this.unixMillis = unixMillis;
    }

    @Override
    public void publish(PublishRequest request, StreamObserver<PublishReply> out) {
        Optional<NodeName> publisher = PeerGate.caller();
        respond(out, () -> publish(request, publisher));
    }

    private PublishReply publish(PublishRequest request, Optional<NodeName> publisher) {
        ModelManifest manifest = validManifest(request);
        boolean alreadyPublished = log.state().models().containsKey(manifest.id());
        propose(command(request, manifest, publisher));
        if (request.getWithoutDraft() && DraftChoice.isSupported(log.state())) {
            propose(
                    actor(publisher, manifest.id())
                            .attribute(
                                    new Command.SetDraftModel(manifest.id(), DraftChoice.NONE),
                                    log.state()));
        }
        return PublishReply.newBuilder()
                .setModelId(manifest.id())
                .setAlreadyPublished(alreadyPublished)
                .build();
    }

    @Override
    public void announce(PublishRequest request, StreamObserver<AnnounceReply> out) {
        Optional<NodeName> publisher = PeerGate.caller();
        respond(out, () -> announce(request, publisher));
    }

    /** Applies the publication to a copy of the state, so that the same rules refuse both. */
    private AnnounceReply announce(PublishRequest request, Optional<NodeName> publisher) {
        ModelManifest manifest = validManifest(request);
        boolean hasChecksums =
                request.getManifest().getTensorsList().stream()
                        .anyMatch(tensor -> !tensor.getData().getSha256().equals(UNKNOWN_SHA256));
        if (hasChecksums || !request.getSourcesList().stream().allMatch(ModelRecord::isWebSource)) {
            throw failure(
                    Status.INVALID_ARGUMENT,
                    "an announcement has only web sources and no checksums; publish the model instead");
        }
        PoolState state = log.state();
        Outcome outcome =
                Transition.apply(
                        state,
                        new LoggedCommand(
                                DRY_RUN,
                                command(request, manifest, publisher),
                                0,
                                unixMillis.getAsLong()));
        throwIfRefused(outcome.refusal());
        ModelRecord model = Objects.requireNonNull(outcome.state().models().get(manifest.id()));
        AnnounceReply.Builder reply = AnnounceReply.newBuilder();
        if (ProvisionalModels.isPublished(model, state)) {
            return reply.build();
        }
        ProvisionalModels announced = liveness.prefetches().provisional();
        ProvisionalModels.Entry entry =
                await(fits.planDownloads(model, outcome.state(), announced.find(model.id())));
        if (!announced.put(entry, liveness.clockMillis())) {
            throw failure(
                    Status.RESOURCE_EXHAUSTED,
                    "%d models are being read already; workers download this one once it is published"
                            .formatted(ProvisionalModels.MAX_MODELS));
        }
        return reply.setWorkers(log.isLeader() ? entry.spans().size() : 0)
                .addAllCoordinators(coordinators.get())
                .build();
    }

    private ModelManifest validManifest(PublishRequest request) {
        ModelManifest manifest;
        try {
            manifest = ManifestReader.read(request.getManifest().toByteArray());
        } catch (LogFormatException e) {
            throw failure(Status.INVALID_ARGUMENT, String.valueOf(e.getMessage()));
        }
        // Validate before proposing: a coordinator could not even parse some invalid entries.
        Optional<String> problem = ManifestRules.validate(manifest, log.state().cluster().level());
        if (problem.isPresent()) {
            throw failure(Status.INVALID_ARGUMENT, problem.get());
        }
        return manifest;
    }

    private Command command(
            PublishRequest request, ModelManifest manifest, Optional<NodeName> publisher) {
        ModelRecord existing = log.state().models().get(manifest.id());
        Naming naming = naming(request, manifest.id());
        Optional<ModelRecord> replaced =
                log.state()
                        .nameHolder(manifest.name())
                        .filter(other ->
                                naming == Naming.REPLACE && !other.id().equals(manifest.id()));
        Optional<String> loss =
                replaced.flatMap(other -> Inheritance.check(log.state(), other, manifest));
        if (loss.isPresent()) {
            throw failure(Status.FAILED_PRECONDITION, loss.get());
        }
        int previousMinStages =
                existing == null
                                || (replaced.isPresent()
                                        && existing.phase() == PublicationPhase.REPLACED)
                        ? replaced.map(ModelRecord::minStages).orElse(0)
                        : existing.minStages();
        return actor(publisher, manifest.id())
                .attribute(
                        new PublishModel(
                                manifest,
                                existing == null
                                        ? request.getSourcesList()
                                        : existing.mergeSources(request.getSourcesList()),
                                request.hasMinStages() ? request.getMinStages() : previousMinStages,
                                unixMillis.getAsLong(),
                                naming),
                        log.state());
    }

    /** A model that members have adopted replaces another exactly if their proposal says so. */
    private Naming naming(PublishRequest request, String modelId) {
        // A draft model needs no vote, so only the pool's own choice may be added as one.
        if (request.getDraftOnly() && adopted.hasReadAsDraft(modelId)) {
            return Naming.DRAFT_ONLY;
        }
        PoolState state = log.state();
        Optional<String> proposal =
                adopted.proposalFor(modelId)
                        .or(() ->
                                Optional.ofNullable(
                                        state.governance().approvedModels().get(modelId)));
        return proposal.map(state::isAdoptedAsReplacement).orElse(request.getReplace())
                ? Naming.REPLACE
                : Naming.UNIQUE;
    }

    /**
     * Names the publisher for the public record. An account's certificate publishes only while the
     * account is an operator.
     */
    private Actor actor(Optional<NodeName> publisher, String modelId) {
        PoolState state = log.state();
        Optional<String> owner =
                publisher
                        .map(name ->
                                state.members().nodes().get(NodeRecord.key(name.role(), name.id())))
                        .map(NodeRecord::owner)
                        .filter(id -> !id.isEmpty());
        if (owner.isPresent() && !state.accounts().operators().contains(owner.get())) {
            throw failure(
                    Status.PERMISSION_DENIED,
                    "%s is no longer an operator; propose the model with 'sahkar vote propose --publish MODEL'"
                            .formatted(state.accounts().nameOf(owner.get())));
        }
        long now = unixMillis.getAsLong();
        return adopted.proposalFor(modelId)
                .map(proposal -> Actor.proposal(proposal, now))
                .orElseGet(() -> new Actor(owner.orElse(Actor.HOST), "", "", now));
    }

    @Override
    public void list(ListModelsRequest request, StreamObserver<ListModelsReply> out) {
        respond(out, () -> ListModelsReply.newBuilder().addAllModels(statusView.models()).build());
    }

    @Override
    public void getManifest(GetManifestRequest request, StreamObserver<Manifest> out) {
        respond(out, () -> manifest(request.getModelId()));
    }

    @Override
    public void getKeyValues(GetManifestRequest request, StreamObserver<FetchChunk> out) {
        respond(
                out,
                () -> FetchChunk.newBuilder().setData(keyValues(request.getModelId())).build());
    }

    private ByteString keyValues(String modelId) {
        try {
            return sections.get(ManifestCodec.decode(manifest(modelId)));
        } catch (StoreException | IOException e) {
            // The cause names sources, which only operators may see.
            LOG.warn("the tokenizer of {} cannot be fetched: {}", modelId, e.getMessage());
            throw failure(
                    Status.UNAVAILABLE,
                    "no source of the model is online; an operator must publish it again");
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
            throw failure(Status.UNAVAILABLE, "this coordinator is shutting down");
        }
    }

    private Manifest manifest(String modelId) {
        ModelRecord model =
                Optional.ofNullable(log.state().models().get(modelId))
                        .or(() ->
                                liveness.prefetches()
                                        .provisional()
                                        .find(modelId)
                                        .map(ProvisionalModels.Entry::model))
                        .orElse(null);
        if (model == null) {
            throw failure(
                    Status.NOT_FOUND, "no model %s is published".formatted(truncate(modelId)));
        }
        try {
            return Manifest.parseFrom(model.manifest().encoded().bytes());
        } catch (com.google.protobuf.InvalidProtocolBufferException e) {
            throw new IllegalStateException(
                    "a manifest in the replicated state cannot be parsed", e);
        }
    }

    public ModelFits fits() {
        return fits;
    }

    @Override
    public void fit(FitRequest request, StreamObserver<ModelFit> out) {
        respond(
                out,
                () -> await(fits.fit(candidate(request), Math.max(0, request.getContextTokens()))));
    }

    @Override
    public void fitForNode(FitRequest request, StreamObserver<ModelFit> out) {
        fit(request, out);
    }

    @Override
    public void listFits(ListFitsRequest request, StreamObserver<ListFitsReply> out) {
        respond(out, () -> await(fits.list()));
    }

    private Candidate candidate(FitRequest request) {
        if (!request.hasManifest()) {
            return ModelFits.find(log.state(), request.getModel())
                    .orElseThrow(() ->
                            failure(
                                    Status.NOT_FOUND,
                                    "no model %s is published"
                                            .formatted(truncate(request.getModel()))));
        }
        try {
            return ModelFits.candidate(log.state(), request.getManifest().toByteArray(), "");
        } catch (IllegalArgumentException e) {
            throw failure(Status.INVALID_ARGUMENT, String.valueOf(e.getMessage()));
        }
    }

    private static <T> T await(CompletableFuture<T> plan) {
        try {
            return plan.get();
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
            throw failure(Status.UNAVAILABLE, "this coordinator is shutting down");
        } catch (ExecutionException e) {
            if (e.getCause() instanceof RejectedExecutionException busy) {
                throw failure(Status.RESOURCE_EXHAUSTED, String.valueOf(busy.getMessage()));
            }
            throw new IllegalStateException("a model could not be planned", e);
        }
    }

    private void propose(Command command) {
        try {
            throwIfRefused(log.propose(command).orElse(null));
        } catch (LogUnavailableException e) {
            throw failure(Status.UNAVAILABLE, String.valueOf(e.getMessage()));
        }
    }

    private static void throwIfRefused(@Nullable Refusal refusal) {
        if (refusal != null) {
            Status status =
                    switch (refusal.reason()) {
                        case INVALID -> Status.INVALID_ARGUMENT;
                        case NOT_FOUND -> Status.NOT_FOUND;
                        case STALE -> Status.ABORTED;
                        case FULL -> Status.RESOURCE_EXHAUSTED;
                    };
            throw failure(status, refusal.message());
        }
    }

    private <T> void respond(StreamObserver<T> out, Supplier<T> call) {
        try {
            executor.execute(() -> run(out, call));
        } catch (RejectedExecutionException e) {
            out.onError(failure(Status.UNAVAILABLE, "this coordinator is shutting down"));
        }
    }

    private static <T> void run(StreamObserver<T> out, Supplier<T> call) {
        T reply;
        try {
            reply = call.get();
        } catch (StatusRuntimeException e) {
            out.onError(e);
            return;
        } catch (RuntimeException e) {
            LOG.error("a call to Models failed", e);
            out.onError(failure(Status.INTERNAL, "internal error in the coordinator; see its log"));
            return;
        }
        out.onNext(reply);
        out.onCompleted();
    }

    private static StatusRuntimeException failure(Status status, String message) {
        return status.withDescription(message).asRuntimeException();
    }

    private static String truncate(String name) {
        return name.substring(0, Math.min(120, name.length()));
    }

    @Override
    public void close() {
        executor.shutdownNow();
        fits.close();
    }
}
