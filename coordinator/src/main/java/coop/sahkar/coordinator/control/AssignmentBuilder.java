package coop.sahkar.coordinator.control;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.Reach;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.AssignedDraft;
import coop.sahkar.proto.v1.Assignment;
import coop.sahkar.proto.v1.TicketKey;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * What workers should hold, as the placement in force says it, and where they can fetch that. Pure;
 * for one thread.
 */
final class AssignmentBuilder {
    /** Peers named as sources of one shard or draft model, besides the published sources. */
    private static final int MAX_PEERS = 8;

    private static final String SCHEME = "sahkar://";

    private final PoolState state;
    private final SortedMap<String, WorkerPresence> presence;
    private @Nullable ModelHolders holders;

    /** At one moment. */
    AssignmentBuilder(PoolState state, SortedMap<String, WorkerPresence> presence) {
        this.state = state;
        this.presence = presence;
    }

    /** Looked up only when a worker has something to fetch, or on its disk. */
    private ModelHolders holders() {
        ModelHolders known = holders;
        if (known == null) {
            known = new ModelHolders(state, presence.values());
            holders = known;
        }
        return known;
    }

    Assignment of(String workerId) {
        Assignment.Builder assignment =
                Assignment.newBuilder()
                        .setGeneration(state.placement().generation())
                        .addAllTicketKeys(keys(state));
        shards(workerId).forEach(assignment::addShards);
        lastCopies(workerId).forEach(assignment::addLastCopies);
        return assignment.build();
    }

    /**
     * What lies on a worker's disk and has blocks that nobody else who is here has. What can be
     * fetched from the web is no loss.
     */
    private List<coop.sahkar.proto.v1.HeldShard> lastCopies(String workerId) {
        WorkerPresence self = presence.get(workerId);
        List<coop.sahkar.proto.v1.HeldShard> last = new ArrayList<>();
        for (HeldShard held : self == null ? List.<HeldShard>of() : self.held()) {
            ModelRecord model = state.models().get(held.modelId());
            if (model != null
                    && model.sources().stream().noneMatch(ModelRecord::onTheWeb)
                    && holders().isLastCopy(held)) {
                last.add(
                        coop.sahkar.proto.v1.HeldShard.newBuilder()
                                .setModelId(held.modelId())
                                .setSpan(Wire.toWire(held.span()))
                                .build());
            }
        }
        return last;
    }

    /**
     * The same to one that is about to leave: where its part of a model cannot be replaced, the
     * placement keeps it for its return, but it need not wait.
     *
     * @param replaceable whether a model, by id, is whole without those that leave
     */
    static Assignment ofLeaver(Assignment assignment, Predicate<String> replaceable) {
        return assignment.toBuilder()
                .clearShards()
                .addAllShards(
                        assignment.getShardsList().stream()
                                .filter(shard -> replaceable.test(shard.getModelId()))
                                .toList())
                .build();
    }

    List<coop.sahkar.proto.v1.AssignedShard> shards(String workerId) {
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
     * One shard with its sources. No workers are among them where it is served already, or where
     * the draft model guesses already: it needs no source, and naming them would make every change
     * elsewhere a new assignment here.
     */
    private coop.sahkar.proto.v1.AssignedShard shard(
            String workerId, AssignedShard shard, ModelRecord model) {
        WorkerPresence self = presence.get(workerId);
        coop.sahkar.proto.v1.AssignedShard.Builder assigned =
                coop.sahkar.proto.v1.AssignedShard.newBuilder()
                        .setModelId(model.id())
                        .setSpan(Wire.toWire(shard.span()))
                        .addAllSources(model.sources())
                        .setKvCells(shard.kvCells());
        if (self == null || !holds(self, model.id(), shard.span(), true)) {
            assigned.addAllSources(peers(workerId, model.id(), shard.span()));
        }
        ModelRecord draft = state.models().get(model.draftModelId());
        if (draft != null && shard.span().isHead()) {
            AssignedDraft.Builder beside =
                    AssignedDraft.newBuilder()
                            .setModelId(draft.id())
                            .addAllSources(draft.sources());
            if (self == null || !guesses(self, shard, draft.id())) {
                Span whole = new Span(0, draft.manifest().blockCount());
                beside.addAllSources(peers(workerId, draft.id(), whole));
            }
            assigned.setDraft(beside);
        }
        return assigned.build();
    }

    /** Workers that hold tensors of a span, as sources; those that are reached directly first. */
    private List<String> peers(String workerId, String modelId, Span span) {
        return Stream.of(Reach.DIRECT, Reach.RELAYED)
                .flatMap(reach ->
                        holders().of(modelId).stream().filter(peer -> peer.reach() == reach))
                .filter(peer -> !peer.workerId().equals(workerId))
                .filter(peer -> holds(peer, modelId, span, false))
                .limit(MAX_PEERS)
                .map(this::source)
                .toList();
    }

    private String source(WorkerPresence worker) {
        WorkerRecord record = state.workers().get(worker.workerId());
        return worker.reach() == Reach.DIRECT && record != null
                ? SCHEME + record.endpoint()
                : SCHEME + worker.relayEndpoint();
    }

    /** Whether a worker is told to fetch from another, through this coordinator's relay. */
    boolean namesRelayed(String workerId, String sourceId) {
        WorkerPresence source = presence.get(sourceId);
        if (source == null || source.reach() != Reach.RELAYED) {
            return false;
        }
        String relayed = SCHEME + source.relayEndpoint();
        return shards(workerId).stream()
                .anyMatch(s ->
                        s.getSourcesList().contains(relayed)
                                || s.getDraft().getSourcesList().contains(relayed));
    }

    /** Whether a draft model guesses already for a head, as its worker reports. */
    private static boolean guesses(WorkerPresence worker, AssignedShard head, String draftId) {
        return worker.shards().stream()
                .anyMatch(shard ->
                        shard.modelId().equals(head.modelId())
                                && shard.span().equals(head.span())
                                && shard.draft().modelId().equals(draftId));
    }

    private static boolean holds(
            WorkerPresence worker, String modelId, Span span, boolean exactly) {
        for (ShardStatus shard : worker.shards()) {
            boolean fits = exactly ? shard.span().equals(span) : shard.span().overlaps(span);
            if (shard.serving() && shard.modelId().equals(modelId) && fits) {
                return true;
            }
        }
        return !exactly && hasOnDisk(worker, modelId, span);
    }

    private static boolean hasOnDisk(WorkerPresence worker, String modelId, Span span) {
        return worker.held().stream()
                .anyMatch(held -> held.modelId().equals(modelId) && held.span().overlaps(span));
    }

    static List<TicketKey> keys(PoolState state) {
        return state.ticketKeys().values().stream()
                .map(k ->
                        TicketKey.newBuilder()
                                .setKeyId(k.keyId())
                                .setPublicKey(ByteString.copyFrom(k.publicKey().bytes()))
                                .build())
                .toList();
    }
}
