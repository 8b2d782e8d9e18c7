package coop.sahkar.coordinator.log;

import com.google.protobuf.InvalidProtocolBufferException;
import coop.sahkar.coordinator.state.AppliedCommand;
import coop.sahkar.coordinator.state.Cluster;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.DashboardState;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.ModelUsage;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PublicationPhase;
import coop.sahkar.coordinator.state.Restore;
import coop.sahkar.coordinator.state.TicketKeyRecord;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.Command.UseModel;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.v1.AppliedEntry;
import coop.sahkar.proto.v1.PoolSnapshot;
import coop.sahkar.proto.v1.PublishEntry;
import coop.sahkar.proto.v1.RestoreEntry;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.security.DigestOutputStream;
import java.security.MessageDigest;
import java.util.List;
import java.util.Locale;
import java.util.SortedMap;
import java.util.TreeMap;

/** Serializes the whole replicated state. Equal states produce equal bytes. */
public final class SnapshotCodec {
    private static final int FORMAT = 1;

    private SnapshotCodec() {}

    public static void write(PoolState state, OutputStream out) throws IOException {
        toMessage(state).writeTo(out);
    }

    public static byte[] write(PoolState state) {
        return toMessage(state).toByteArray();
    }

    static PoolSnapshot toMessage(PoolState state) {
        PoolSnapshot.Builder snapshot =
                PoolSnapshot.newBuilder()
                        .setFormat(FORMAT)
                        .setPolicy(EntryAdapter.write(state.policy()))
                        .setPlacement(EntryAdapter.write(state.placement()));
        state.workers().values().forEach(w -> snapshot.addWorkers(EntryAdapter.write(w)));
        state.models().values().forEach(m -> snapshot.addModels(write(m)));
        state.ticketKeys().values().forEach(k -> snapshot.addTicketKeys(EntryAdapter.write(k)));
        AccountAdapter.write(state.accounts(), snapshot);
        state.recent().forEach(a -> snapshot.addRecent(write(a)));
        MembershipAdapter.write(state.members(), snapshot);
        VoteAdapter.write(state.assembly(), snapshot);
        GovernanceAdapter.write(state.governance(), snapshot);
        snapshot.setLedger(LedgerAdapter.write(state.ledger()));
        state.cluster()
                .coordinators()
                .values()
                .forEach(c -> snapshot.addCoordinators(EntryAdapter.write(c)));
        snapshot.setLevel(state.cluster().level());
        if (!state.dashboard().equals(DashboardState.EMPTY)) {
            snapshot.setDashboard(DashboardAdapter.write(state.dashboard()));
        }
        Restore restore = state.cluster().restore();
        if (!restore.equals(Restore.NONE)) {
            snapshot.getRestoreBuilder()
                    .setBackupAtMillis(restore.backupAtMillis())
                    .setEstimated(restore.estimated())
                    .setRestoredAtMillis(restore.restoredAtMillis());
        }
        return snapshot.build();
    }

    /** The SHA-256 of a state's snapshot, which is never held in memory. */
    public static String checksum(PoolState state) throws IOException {
        MessageDigest digest = Sha256.newDigest();
        write(state, new DigestOutputStream(OutputStream.nullOutputStream(), digest));
        return Sha256.hex(digest);
    }

    /**
     * Parses a snapshot.
     *
     * @throws LogFormatException if the bytes are not a snapshot in a supported format
     */
    public static PoolState read(InputStream in) throws IOException {
        try {
            return read(PoolSnapshot.newBuilder().mergeFrom(in));
        } catch (InvalidProtocolBufferException e) {
            throw garbled(e);
        }
    }

    /** Consumes a parsed snapshot. */
    static PoolState read(PoolSnapshot.Builder snapshot) {
        try {
            if (snapshot.getFormat() != FORMAT) {
                throw new LogFormatException(
                        "a snapshot has format %d; this release reads format %d: start a newer one"
                                .formatted(snapshot.getFormat(), FORMAT));
            }
            if (snapshot.getLevel() > FeatureLevel.SUPPORTED) {
                throw new LogFormatException(
                        "a snapshot needs feature level %d; this release knows level %d: start a newer one"
                                .formatted(snapshot.getLevel(), FeatureLevel.SUPPORTED));
            }
            MerkleLog record = RecordAdapter.take(snapshot.getGovernanceBuilder());
            return read(snapshot.build(), record);
        } catch (IllegalArgumentException e) {
            throw garbled(e);
        }
    }

    private static LogFormatException garbled(Exception cause) {
        return new LogFormatException("a snapshot is garbled: " + cause.getMessage());
    }

    private static PoolState read(PoolSnapshot snapshot, MerkleLog record) {
        SortedMap<String, WorkerRecord> workers = new TreeMap<>();
        snapshot.getWorkersList().forEach(w -> workers.put(w.getId(), EntryAdapter.read(w)));
        SortedMap<String, ModelRecord> models = new TreeMap<>();
        snapshot.getModelsList().stream()
                .map(SnapshotCodec::readModel)
                .forEach(m -> models.put(m.id(), m));
        SortedMap<String, TicketKeyRecord> keys = new TreeMap<>();
        snapshot.getTicketKeysList().forEach(k -> keys.put(k.getKeyId(), EntryAdapter.read(k)));
        List<AppliedCommand> recent =
                snapshot.getRecentList().stream().map(SnapshotCodec::read).toList();
        return new PoolState(
                EntryAdapter.read(snapshot.getPolicy()),
                workers,
                models,
                EntryAdapter.read(snapshot.getPlacement()),
                keys,
                AccountAdapter.read(snapshot),
                LedgerAdapter.read(snapshot.getLedger()),
                cluster(snapshot),
                MembershipAdapter.read(snapshot),
                VoteAdapter.read(snapshot),
                GovernanceAdapter.read(snapshot.getGovernance(), record),
                DashboardAdapter.read(snapshot.getDashboard()),
                recent);
    }

    private static Cluster cluster(PoolSnapshot snapshot) {
        SortedMap<String, CoordinatorRecord> all = new TreeMap<>();
        snapshot.getCoordinatorsList().forEach(c -> all.put(c.getId(), EntryAdapter.read(c)));
        RestoreEntry restore = snapshot.getRestore();
        return new Cluster(
                all,
                snapshot.getLevel(),
                new Restore(
                        restore.getBackupAtMillis(),
                        restore.getEstimated(),
                        restore.getRestoredAtMillis()));
    }

    private static PublishEntry write(ModelRecord model) {
        PublishModel published =
                new PublishModel(
                        model.manifest(),
                        model.sources(),
                        model.minStages(),
                        model.publishedAtMillis());
        ModelUsage usage = model.usage();
        PublishEntry.Builder entry = EntryAdapter.write(published).toBuilder();
        if (!usage.equals(ModelUsage.NONE)) {
            entry.setUsage(
                            EntryAdapter.write(
                                    new UseModel(
                                            "",
                                            usage.usedAtMillis(),
                                            usage.keepAliveMillis(),
                                            false)))
                    .setWaitingSinceMillis(usage.waitingSinceMillis())
                    .setWaitedAtMillis(usage.waitedAtMillis());
        }
        return entry.setOnDemand(!model.pinned())
                .setPhase(
                        model.phase() == PublicationPhase.CURRENT
                                ? ""
                                : model.phase().name().toLowerCase(Locale.ROOT))
                .setGoneAtMillis(model.withdrawnAtMillis())
                .setDraftModel(model.draftModelId())
                .setContextTokens(model.contextTokens())
                .setDefaults(model.defaults())
                .build();
    }

    private static ModelRecord readModel(PublishEntry entry) {
        PublishModel p = EntryAdapter.read(entry);
        UseModel use = EntryAdapter.read(entry.getUsage());
        return new ModelRecord(p.manifest(), p.sources(), p.minStages(), p.atMillis())
                .withWithdrawalAt(entry.getGoneAtMillis())
                .withDraftModel(entry.getDraftModel())
                .withContextTokens(entry.getContextTokens())
                .withDefaults(entry.getDefaults())
                .withPinned(!entry.getOnDemand())
                .withPhase(
                        entry.getPhase().isEmpty()
                                ? PublicationPhase.CURRENT
                                : PublicationPhase.valueOf(
                                        entry.getPhase().toUpperCase(Locale.ROOT)))
                .withUsage(
                        new ModelUsage(
                                use.atMillis(),
                                use.keepAliveMillis(),
                                entry.getWaitingSinceMillis(),
                                entry.getWaitedAtMillis()));
    }

    private static AppliedEntry write(AppliedCommand applied) {
        AppliedEntry.Builder entry =
                AppliedEntry.newBuilder()
                        .setIdHigh(applied.id().high())
                        .setIdLow(applied.id().low());
        if (applied.refusal() != null) {
            entry.setRefusal(RefusalAdapter.write(applied.refusal()));
        }
        return entry.build();
    }

    private static AppliedCommand read(AppliedEntry entry) {
        return new AppliedCommand(
                new CommandId(entry.getIdHigh(), entry.getIdLow()),
                entry.hasRefusal() ? RefusalAdapter.read(entry.getRefusal()) : null);
    }
}
