package coop.sahkar.coordinator.control.assignment;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.liveness.CheckBoard;
import coop.sahkar.coordinator.liveness.DistantHeads;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.PlannedPrefetches;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.Reach;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.DraftChoice;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.AssignedDraft;
import coop.sahkar.proto.v1.Assignment;
import coop.sahkar.proto.v1.CheckTask;
import coop.sahkar.proto.v1.Prefetches;
import coop.sahkar.proto.v1.TicketKey;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.function.BiFunction;
import java.util.function.BiPredicate;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Builds each worker's assignment from the current placement: the shards to hold and the sources to
 * fetch them from. Pure; not thread-safe.
 */
public final class AssignmentBuilder {
    private static final String PEER_SCHEME = "sahkar://";

    private final PoolState state;
    private final SortedMap<String, WorkerPresence> presence;
    private final BiFunction<String, ModelRecord, List<String>> publishedSources;
    private PlannedPrefetches.Snapshot prefetches = PlannedPrefetches.Snapshot.NONE;
    private CheckBoard checks = new CheckBoard();
    private BiPredicate<String, AssignedShard> isDistant = (_, _) -> true;
    private @Nullable ModelHolders holders;

    /** Creates a builder for one snapshot of the state and the workers. */
    public AssignmentBuilder(PoolState state, SortedMap<String, WorkerPresence> presence) {
        this(state, presence, (_, model) -> model.sources());
    }

    /**
     * Creates a builder that adapts the sources to each worker.
     *
     * @param publishedSources returns the sources of a model that a worker, by id, can use
     */
    public AssignmentBuilder(
            PoolState state,
            SortedMap<String, WorkerPresence> presence,
            BiFunction<String, ModelRecord, List<String>> publishedSources) {
        this.publishedSources = publishedSources;
        this.state = state;
        this.presence = presence;
    }

    /** Includes the shards that workers should download ahead of a change. */
    public AssignmentBuilder prefetching(PlannedPrefetches.Snapshot planned) {
        prefetches = planned;
        return this;
    }

    /** Leaves out the draft models that the pool has chosen for heads which would not gain. */
    public AssignmentBuilder measuring(DistantHeads heads) {
        isDistant = heads::isDistant;
        return this;
    }

    /** Includes the leader's check tasks. */
    public AssignmentBuilder checking(CheckBoard board) {
        checks = board;
        return this;
    }

    /** Computed lazily: only needed if a worker has something to fetch or has shards on disk. */
    private ModelHolders holders() {
        ModelHolders cached = holders;
        if (cached == null) {
            cached = new ModelHolders(state, presence.values());
            holders = cached;
        }
        return cached;
    }

    /**
     * Builds an assignment that lets the worker evict the models, by id, of which the coordinator
     * has a copy.
     */
    public Assignment of(String workerId, Predicate<String> hasCopy) {
        Assignment.Builder assignment =
                Assignment.newBuilder()
                        .setGeneration(state.placement().generation())
                        .setCacheOnDisk(state.policy().cacheOnDisk())
                        .addAllTicketKeys(ticketKeys(state));
        shards(workerId).forEach(assignment::addShards);
        lastCopies(workerId).stream()
                .filter(held -> !hasCopy.test(held.getModelId()))
                .forEach(assignment::addLastCopies);
        if (prefetches.leading()) {
            assignment.setPrefetches(Prefetches.newBuilder().addAllShards(prefetches(workerId)));
        }

        if (checks.isLeading() && presence.containsKey(workerId)) {
            Exclusion exclusion = state.members().excluded().get(workerId);
            assignment
                    .getChecksBuilder()
                    .addAllTasks(checkTasks(workerId))
                    .setRecord(CheckAdapter.toWire(checks.findings(workerId)))
                    .setQuarantine(exclusion == null ? "" : exclusion.reason());
        }
        return assignment.build();
    }

    private List<CheckTask> checkTasks(String workerId) {
        List<CheckTask> tasks = new ArrayList<>();
        for (CheckBoard.Task task : checks.tasks(workerId)) {
            ModelRecord model = state.models().get(task.layers().modelId());
            if (model != null) {
                CheckTask.Builder wire =
                        CheckTask.newBuilder()
                                .setId(task.id())
                                .setSeed(task.seed())
                                .setInput(task.input())
                                .setLayers(
                                        shard(
                                                        workerId,
                                                        new AssignedShard(
                                                                model.id(),
                                                                task.layers().span(),
                                                                0),
                                                        model)
                                                .toBuilder()
                                                .clearDraft());
                if (task.shard() != null) {
                    wire.setShard(Wire.toWire(task.shard())).getLayersBuilder().clearSources();
                }
                tasks.add(wire.build());
            }
        }
        return tasks;
    }

    private List<coop.sahkar.proto.v1.AssignedShard> prefetches(String workerId) {
        List<coop.sahkar.proto.v1.AssignedShard> shards = new ArrayList<>();
        for (HeldShard prefetch : prefetches.of(workerId)) {
            ModelRecord model = state.models().get(prefetch.modelId());
            if (model != null && shards.size() < Limits.MAX_ASSIGNED_SHARDS) {
                AssignedShard shard = new AssignedShard(model.id(), prefetch.span(), 0);
                shards.add(shard(workerId, shard, model).toBuilder().clearDraft().build());
            }
        }
        // A worker downloads one shard at a time, and published models come first.
        return shards.isEmpty() ? provisionalShards(workerId) : shards;
    }

    private List<coop.sahkar.proto.v1.AssignedShard> provisionalShards(String workerId) {
        return prefetches.provisional().stream()
                .flatMap(entry ->
                        entry.spans().getOrDefault(workerId, List.of()).stream()
                                .map(span ->
                                        shard(
                                                        workerId,
                                                        new AssignedShard(
                                                                entry.model().id(), span, 0),
                                                        entry.model())
                                                .toBuilder()
                                                .clearDraft()
                                                .build()))
                .limit(Limits.MAX_ASSIGNED_SHARDS)
                .toList();
    }

    /** Returns the assigned shards, the prefetches and the layers to check. */
    private Stream<coop.sahkar.proto.v1.AssignedShard> downloads(String workerId) {
        return Stream.of(
                        shards(workerId).stream(),
                        prefetches(workerId).stream(),
                        checkTasks(workerId).stream().map(CheckTask::getLayers))
                .flatMap(shards -> shards);
    }

    /**
     * Returns the shards on a worker's disk with blocks that no other present worker has. Models
     * with a web source are ignored, since they can be fetched again.
     */
    public List<coop.sahkar.proto.v1.HeldShard> lastCopies(String workerId) {
        WorkerPresence self = presence.get(workerId);
        List<coop.sahkar.proto.v1.HeldShard> copies = new ArrayList<>();
        for (HeldShard held : self == null ? List.<HeldShard>of() : self.onDisk()) {
            ModelRecord model = state.models().get(held.modelId());
            if (model != null
                    && model.sources().stream().noneMatch(ModelRecord::isWebSource)
                    && holders().isLastCopy(workerId, held)) {
                copies.add(
                        coop.sahkar.proto.v1.HeldShard.newBuilder()
                                .setModelId(held.modelId())
                                .setSpan(Wire.toWire(held.span()))
                                .build());
            }
        }
        return copies;
    }

    /**
     * Adjusts the assignment of a worker that is about to leave. The placement keeps an
     * irreplaceable shard for the worker's return, but the worker need not wait for a replacement,
     * so the shard is omitted.
     *
     * @param replaceable whether a model, by id, is complete without the leaving workers
     */
    public static Assignment forLeavingWorker(
            Assignment assignment, Predicate<String> replaceable) {
        return assignment.toBuilder()
                .clearShards()
                .addAllShards(
                        assignment.getShardsList().stream()
                                .filter(shard -> replaceable.test(shard.getModelId()))
                                .toList())
                .build();
    }

    public List<coop.sahkar.proto.v1.AssignedShard> shards(String workerId) {
        List<coop.sahkar.proto.v1.AssignedShard> shards = new ArrayList<>();
        for (AssignedShard shard : state.placement().of(workerId)) {
            ModelRecord model = state.models().get(shard.modelId());
            if (model != null) {
                shards.add(shard(workerId, shard, model));
            }
        }
        return shards;
    }

    /**
     * Builds one shard with its sources. Peers are omitted if the shard or draft model is already
     * loaded: it needs no source, and listing peers would turn every change elsewhere into a new
     * assignment for this worker.
     */
    private coop.sahkar.proto.v1.AssignedShard shard(
            String workerId, AssignedShard shard, ModelRecord model) {
        WorkerPresence self = presence.get(workerId);
        coop.sahkar.proto.v1.AssignedShard.Builder assigned =
                coop.sahkar.proto.v1.AssignedShard.newBuilder()
                        .setModelId(model.id())
                        .setSpan(Wire.toWire(shard.span()))
                        .addAllSources(publishedSources.apply(workerId, model))
                        .setKvCells(shard.kvCells())
                        .setMtp(model.footprint().hasMtp(shard.span()));
        if (self == null || !serves(self, model.id(), shard.span())) {
            assigned.addAllSources(peerSources(workerId, model.id(), shard.span()));
        }
        ModelRecord draft =
                shard.span().isHead() ? DraftChoice.of(state, model).orElse(null) : null;
        if (draft != null
                && (!DraftChoice.isAutomatic(state, model)
                        || gains(workerId, shard, model, draft))) {
            AssignedDraft.Builder assignedDraft =
                    AssignedDraft.newBuilder()
                            .setModelId(draft.id())
                            .addAllSources(publishedSources.apply(workerId, draft));
            if (self == null || !runsDraftModel(self, shard, draft.id())) {
                Span allBlocks = new Span(0, draft.manifest().blockCount());
                assignedDraft.addAllSources(peerSources(workerId, draft.id(), allBlocks));
            }
            assigned.setDraft(assignedDraft);
        }
        return assigned.build();
    }

    /**
     * A running draft model stays, since a coordinator that has just started knows no latencies.
     */
    private boolean gains(
            String workerId, AssignedShard head, ModelRecord model, ModelRecord draft) {
        WorkerPresence self = presence.get(workerId);

        return self != null
                && !head.span().isTail(model.manifest().blockCount())
                && (DraftChoice.isSibling(draft, model)
                        || self.traits().has(Capability.DRAFT_TRANSLATION))
                && (runsDraftModel(self, head, draft.id()) || isDistant.test(workerId, head));
    }

    private List<String> peerSources(String workerId, String modelId, Span span) {
        return PeerSources.choose(
                        workerId,
                        new HeldShard(modelId, span),
                        holders().of(modelId),
                        holders()::isGuest)
                .stream()
                .map(this::sourceUrl)
                .toList();
    }

    private String sourceUrl(WorkerPresence worker) {
        WorkerRecord record = state.workers().get(worker.workerId());
        return PEER_SCHEME + worker.endpointOr(record == null ? "" : record.endpoint());
    }

    /**
     * Returns whether a worker's assignment lists the other as a source through this coordinator's
     * relay.
     */
    public boolean hasRelayedSource(String workerId, String sourceId) {
        WorkerPresence source = presence.get(sourceId);
        if (source == null || source.reach() != Reach.RELAYED) {
            return false;
        }
        String relayed = PEER_SCHEME + source.endpoint();
        return downloads(workerId)
                .anyMatch(s ->
                        s.getSourcesList().contains(relayed)
                                || s.getDraft().getSourcesList().contains(relayed));
    }

    /**
     * Returns whether a worker is assigned or prefetches a shard of the model, or runs it as a
     * draft model.
     */
    public boolean needsModel(String workerId, String modelId) {
        return downloads(workerId)
                .anyMatch(s ->
                        s.getModelId().equals(modelId)
                                || s.getDraft().getModelId().equals(modelId));
    }

    /** Returns whether the worker reports the draft model as loaded for this head shard. */
    private static boolean runsDraftModel(
            WorkerPresence worker, AssignedShard head, String draftId) {
        return worker.shards().stream()
                .anyMatch(shard ->
                        shard.modelId().equals(head.modelId())
                                && shard.span().equals(head.span())
                                && shard.draft().modelId().equals(draftId));
    }

    private static boolean serves(WorkerPresence worker, String modelId, Span span) {
        return worker.shards().stream()
                .anyMatch(shard ->
                        shard.serving()
                                && shard.modelId().equals(modelId)
                                && shard.span().equals(span));
    }

    public static List<TicketKey> ticketKeys(PoolState state) {
        return state.ticketKeys().values().stream()
                .map(k ->
                        TicketKey.newBuilder()
                                .setKeyId(k.keyId())
                                .setPublicKey(ByteString.copyFrom(k.publicKey().bytes()))
                                .build())
                .toList();
    }
}
