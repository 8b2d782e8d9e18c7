package coop.sahkar.coordinator.log;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.ModelUsage;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.TicketKeyRecord;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.coordinator.state.command.Command.ChangeDefaults;
import coop.sahkar.coordinator.state.command.Command.CompletePublication;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.Command.PublishModel.Naming;
import coop.sahkar.coordinator.state.command.Command.ScheduleWithdrawal;
import coop.sahkar.coordinator.state.command.Command.SetContextLength;
import coop.sahkar.coordinator.state.command.Command.SetDraftModel;
import coop.sahkar.coordinator.state.command.Command.SetPinned;
import coop.sahkar.coordinator.state.command.Command.UseModel;
import coop.sahkar.governance.Policy;
import coop.sahkar.governance.ledger.LedgerPolicy;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.v1.ContextLengthEntry;
import coop.sahkar.proto.v1.CoordinatorEntry;
import coop.sahkar.proto.v1.DefaultsEntry;
import coop.sahkar.proto.v1.DraftModelEntry;
import coop.sahkar.proto.v1.ModelUseEntry;
import coop.sahkar.proto.v1.NamedTextEntry;
import coop.sahkar.proto.v1.NoticeEntry;
import coop.sahkar.proto.v1.PinEntry;
import coop.sahkar.proto.v1.PlacementEntry;
import coop.sahkar.proto.v1.PolicyEntry;
import coop.sahkar.proto.v1.PublicationEndEntry;
import coop.sahkar.proto.v1.PublishEntry;
import coop.sahkar.proto.v1.ShardEntry;
import coop.sahkar.proto.v1.SpanMessage;
import coop.sahkar.proto.v1.TicketKeyEntry;
import coop.sahkar.proto.v1.WorkerAssignment;
import coop.sahkar.proto.v1.WorkerEntry;
import java.util.List;
import java.util.Locale;
import java.util.SortedMap;
import java.util.TreeMap;

/** Converts the records shared by log entries and snapshots to and from protobuf. */
final class EntryAdapter {
    private EntryAdapter() {}

    static WorkerEntry write(WorkerRecord w) {
        return WorkerEntry.newBuilder()
                .setId(w.id())
                .setEndpoint(w.endpoint())
                .setSoftware(w.software())
                .setLibrary(w.library())
                .setMemoryBytes(w.memoryBytes())
                .setDecodeBytesPerSecond(w.decodeBytesPerSecond())
                .setThreads(w.threads())
                .setRegisteredAtMillis(w.registeredAtMillis())
                .setOwner(w.owner())
                .setName(w.name())
                .build();
    }

    static WorkerRecord read(WorkerEntry w) {
        return new WorkerRecord(
                w.getId(),
                w.getEndpoint(),
                w.getSoftware(),
                w.getLibrary(),
                w.getMemoryBytes(),
                w.getDecodeBytesPerSecond(),
                w.getThreads(),
                w.getRegisteredAtMillis(),
                w.getOwner(),
                w.getName());
    }

    static PublishEntry write(PublishModel p) {
        return PublishEntry.newBuilder()
                .setManifest(ByteString.copyFrom(p.manifest().encoded().bytes()))
                .addAllSources(p.sources())
                .setMinStages(p.minStages())
                .setAtMillis(p.atMillis())
                .setNaming(
                        p.naming() == Naming.SHARED
                                ? ""
                                : p.naming().name().toLowerCase(Locale.ROOT))
                .build();
    }

    static PublishModel read(PublishEntry p) {
        return new PublishModel(
                ManifestReader.read(p.getManifest().toByteArray()),
                p.getSourcesList(),
                p.getMinStages(),
                p.getAtMillis(),
                p.getNaming().isEmpty()
                        ? Naming.SHARED
                        : Naming.valueOf(p.getNaming().toUpperCase(Locale.ROOT)));
    }

    static ModelUseEntry write(UseModel u) {
        ModelUseEntry.Builder entry =
                ModelUseEntry.newBuilder()
                        .setModelId(u.modelId())
                        .setAtMillis(u.atMillis())
                        .setWaiting(u.waiting());
        if (u.keepAliveMillis() != ModelUsage.NO_KEEP_ALIVE) {
            entry.setKeepAliveMillis(u.keepAliveMillis());
        }
        return entry.build();
    }

    static UseModel read(ModelUseEntry u) {
        return new UseModel(
                u.getModelId(),
                u.getAtMillis(),
                u.hasKeepAliveMillis() ? u.getKeepAliveMillis() : ModelUsage.NO_KEEP_ALIVE,
                u.getWaiting());
    }

    static PinEntry write(SetPinned s) {
        return PinEntry.newBuilder().setModelId(s.modelId()).setPinned(s.pinned()).build();
    }

    static SetPinned read(PinEntry s) {
        return new SetPinned(s.getModelId(), s.getPinned());
    }

    static PublicationEndEntry write(CompletePublication c) {
        return PublicationEndEntry.newBuilder()
                .setModelId(c.modelId())
                .setAtMillis(c.atMillis())
                .build();
    }

    static CompletePublication read(PublicationEndEntry c) {
        return new CompletePublication(c.getModelId(), c.getAtMillis());
    }

    static NamedTextEntry write(String name, String text) {
        return NamedTextEntry.newBuilder().setName(name).setText(text).build();
    }

    static NoticeEntry write(ScheduleWithdrawal n) {
        return NoticeEntry.newBuilder()
                .setModelId(n.modelId())
                .setAtMillis(n.atMillis())
                .setGoneAtMillis(n.withdrawnAtMillis())
                .build();
    }

    static ScheduleWithdrawal read(NoticeEntry n) {
        return new ScheduleWithdrawal(n.getModelId(), n.getAtMillis(), n.getGoneAtMillis());
    }

    static ContextLengthEntry write(SetContextLength s) {
        return ContextLengthEntry.newBuilder()
                .setModelId(s.modelId())
                .setTokens(s.tokens())
                .build();
    }

    static SetContextLength read(ContextLengthEntry s) {
        return new SetContextLength(s.getModelId(), s.getTokens());
    }

    static DefaultsEntry write(ChangeDefaults c) {
        return DefaultsEntry.newBuilder().setModelId(c.modelId()).setChanges(c.changes()).build();
    }

    static ChangeDefaults read(DefaultsEntry c) {
        return new ChangeDefaults(c.getModelId(), c.getChanges());
    }

    static DraftModelEntry write(SetDraftModel s) {
        return DraftModelEntry.newBuilder()
                .setModelId(s.modelId())
                .setDraftModel(s.draftModelId())
                .build();
    }

    static SetDraftModel read(DraftModelEntry s) {
        return new SetDraftModel(s.getModelId(), s.getDraftModel());
    }

    static PlacementEntry write(Placement placement) {
        PlacementEntry.Builder entry =
                PlacementEntry.newBuilder()
                        .setGeneration(placement.generation())
                        .setParent(placement.parent());
        placement
                .assignments()
                .forEach((worker, shards) ->
                        entry.addAssignments(
                                WorkerAssignment.newBuilder()
                                        .setWorkerId(worker)
                                        .addAllShards(
                                                shards.stream()
                                                        .map(EntryAdapter::write)
                                                        .toList())));
        return entry.build();
    }

    static Placement read(PlacementEntry entry) {
        SortedMap<String, List<AssignedShard>> assignments = new TreeMap<>();
        for (WorkerAssignment assignment : entry.getAssignmentsList()) {
            List<AssignedShard> shards =
                    assignment.getShardsList().stream().map(EntryAdapter::read).toList();
            assignments.put(assignment.getWorkerId(), shards);
        }
        return new Placement(entry.getGeneration(), entry.getParent(), assignments);
    }

    private static ShardEntry write(AssignedShard shard) {
        return ShardEntry.newBuilder()
                .setModelId(shard.modelId())
                .setSpan(
                        SpanMessage.newBuilder()
                                .setFirst(shard.span().first())
                                .setEnd(shard.span().end()))
                .setKvCells(shard.kvCells())
                .build();
    }

    private static AssignedShard read(ShardEntry shard) {
        return new AssignedShard(
                shard.getModelId(),
                new Span(shard.getSpan().getFirst(), shard.getSpan().getEnd()),
                shard.getKvCells());
    }

    static TicketKeyEntry write(TicketKeyRecord key) {
        return TicketKeyEntry.newBuilder()
                .setKeyId(key.keyId())
                .setPublicKey(ByteString.copyFrom(key.publicKey().bytes()))
                .build();
    }

    static TicketKeyRecord read(TicketKeyEntry key) {
        return new TicketKeyRecord(key.getKeyId(), new Encoded(key.getPublicKey().toByteArray()));
    }

    static CoordinatorEntry write(CoordinatorRecord c) {
        return CoordinatorEntry.newBuilder()
                .setId(c.id())
                .setGateway(c.gateway())
                .setKnowsLevel(c.supportedLevel())
                .setTicketKeyId(c.ticketKeyId())
                .addAllSettings(
                        c.settings().entrySet().stream()
                                .map(s -> write(s.getKey(), s.getValue()))
                                .toList())
                .build();
    }

    static CoordinatorRecord read(CoordinatorEntry c) {
        SortedMap<String, String> settings = new TreeMap<>();
        c.getSettingsList().forEach(s -> settings.put(s.getName(), s.getText()));
        return new CoordinatorRecord(
                c.getId(), c.getGateway(), c.getKnowsLevel(), c.getTicketKeyId(), settings);
    }

    static PolicyEntry write(Policy p) {
        return PolicyEntry.newBuilder()
                .setMaxSessionPositions(p.maxSessionPositions())
                .setMaxConcurrentGenerations(p.maxConcurrentGenerations())
                .setDefaultAnswerTokens(p.defaultMaxTokens())
                .setTicketLifetimeMillis(p.ticketLifetimeMillis())
                .setLeaseMillis(p.leaseMillis())
                .setReportIntervalMillis(p.reportIntervalMillis())
                .setDetachGraceMillis(p.detachGraceMillis())
                .setKvPositions(p.kvPositions())
                .setMinKvPositions(p.minKvPositions())
                .setRelayBytesPerSecond(p.relayBytesPerSecond())
                .setMaxWaitingGenerations(p.maxWaitingGenerations())
                .setMaxWaitMillis(p.maxWaitMillis())
                .setRestingSessionMillis(p.prefixCacheMillis())
                .setWithdrawalNoticeSeconds(p.withdrawalNoticeSeconds())
                .setAuditIntervalMillis(p.auditIntervalMillis())
                .setCacheOnDisk(p.cacheOnDisk())
                .setLedger(LedgerAdapter.write(p.ledger()))
                .build();
    }

    static Policy read(PolicyEntry p) {
        return new Policy(
                p.getMaxSessionPositions(),
                p.getMaxConcurrentGenerations(),
                p.getDefaultAnswerTokens(),
                p.getTicketLifetimeMillis(),
                p.getLeaseMillis(),
                p.getReportIntervalMillis(),
                p.getDetachGraceMillis(),
                p.getKvPositions(),
                p.getMinKvPositions(),
                p.getRelayBytesPerSecond() == 0
                        ? Policy.DEFAULT.relayBytesPerSecond()
                        : p.getRelayBytesPerSecond(),
                p.getMaxWaitingGenerations(),
                p.getMaxWaitMillis(),
                p.getRestingSessionMillis(),
                p.hasWithdrawalNoticeSeconds()
                        ? p.getWithdrawalNoticeSeconds()
                        : Policy.DEFAULT.withdrawalNoticeSeconds(),
                p.hasAuditIntervalMillis()
                        ? p.getAuditIntervalMillis()
                        : Policy.DEFAULT.auditIntervalMillis(),
                p.getCacheOnDisk(),
                p.hasLedger() ? LedgerAdapter.read(p.getLedger()) : LedgerPolicy.INITIAL);
    }
}
