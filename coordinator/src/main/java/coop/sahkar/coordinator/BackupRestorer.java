package coop.sahkar.coordinator;

import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.base.files.FileTrees;
import coop.sahkar.coordinator.log.LogFormatException;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.log.SegmentStore;
import coop.sahkar.coordinator.raft.RaftNode;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.coordinator.state.Cluster;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Restore;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.RaiseLevel;
import coop.sahkar.coordinator.state.command.Command.SealRecord;
import coop.sahkar.coordinator.state.command.LogBrokenException;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.rules.ModerationRules;
import coop.sahkar.coordinator.state.rules.RecordRules;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.governance.record.Segment;
import coop.sahkar.proto.files.DurableFiles;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Role;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Creates a coordinator's data directory from a backup. That coordinator founds a pool with all of
 * the old pool's state except its coordinators. The directory is created atomically.
 */
public final class BackupRestorer {
    private static final int START_TIMEOUT_MILLIS = 30_000;
    private static final String LOCKDOWN_REASON =
            "The pool was restored from a backup, and its accounts are being checked.";
    private static final SecureRandom RANDOM = new SecureRandom();

    private BackupRestorer() {}

    /**
     * The result of a restore.
     *
     * @param restore the period whose changes are lost
     * @param missing the record's segments that the backup lacks
     * @param lockedDown whether the pool starts in a lockdown
     */
    public record Restored(Restore restore, List<Segment> missing, boolean lockedDown) {}

    /**
     * Restores a backup.
     *
     * @param target the data directory to create; must be absent or empty
     * @param id the new coordinator's id
     * @param backup the content of the old pool's backup file
     * @param files given the old pool's state, the files to write besides the log, by name
     * @throws CoordinatorException with a user-facing message, if the restore fails
     */
    public static Restored restore(
            Path target,
            String id,
            InputStream backup,
            Function<PoolState, Map<String, String>> files,
            Time time) {
        RaftNodeResolver.checkId(id);
        Path staging = target.resolveSibling(target.getFileName() + ".restoring");
        try {
            requireEmpty(target);
            FileTrees.delete(staging);
            Restored restored = populateOrCleanUp(staging, id, backup, files, time);
            Files.deleteIfExists(target);
            DurableFiles.rename(staging, target);
            return restored;
        } catch (IOException e) {
            throw new CoordinatorException(
                    "the pool cannot be restored to %s: %s".formatted(target, e), e);
        } catch (LogBrokenException e) {
            throw new CoordinatorException(
                    "the pool cannot be restored to %s, which is not writable (%s): free some disk space and restore it again"
                            .formatted(target, rootCauseMessage(e)),
                    e);
        } catch (LogFormatException | LogUnavailableException e) {
            throw new CoordinatorException(String.valueOf(e.getMessage()), e);
        }
    }

    /** Removes the old coordinators, which are not members of the new pool. */
    private static PoolState withoutCoordinators(PoolState old, Restore restore) {
        return withCluster(old, new Cluster(new TreeMap<>(), old.cluster().level(), restore));
    }

    private static PoolState withCluster(PoolState old, Cluster cluster) {
        return new PoolState(
                old.policy(),
                old.workers(),
                old.models(),
                old.placement(),
                old.ticketKeys(),
                old.accounts(),
                old.ledger(),
                cluster,
                old.members().without(Role.COORDINATOR),
                old.assembly(),
                old.governance(),
                old.dashboard(),
                old.recent());
    }

    private static void requireEmpty(Path target) throws IOException {
        if (!Files.exists(target)) {
            return;
        }
        try (Stream<Path> files = Files.list(target)) {
            if (files.findAny().isPresent()) {
                throw new CoordinatorException(
                        "%s is not empty: restore the pool to a new directory".formatted(target));
            }
        }
    }

    private static String rootCauseMessage(Throwable failure) {
        Throwable root = failure;
        while (root.getCause() != null) {
            root = root.getCause();
        }
        return String.valueOf(root.getMessage());
    }

    /** Deletes the staging directory on failure, for example on a full disk. */
    private static Restored populateOrCleanUp(
            Path staging,
            String id,
            InputStream backup,
            Function<PoolState, Map<String, String>> files,
            Time time)
            throws IOException {
        try (DataDirectory directory =
                DataDirectory.open(staging, id, () -> Identity.founder(id))) {
            Unpacked unpacked = unpack(backup, directory, files, time);
            String raft = createLog(directory.log(), directory.identity(), unpacked.state(), time);
            new LastKnownMembership(raft, true).write(directory.path());
            return new Restored(
                    unpacked.state().cluster().restore(),
                    unpacked.missing(),
                    unpacked.state().accounts().moderation().lockdown().isActive());
        } catch (IOException | RuntimeException e) {
            try {
                FileTrees.delete(staging);
            } catch (IOException cleanupFailure) {
                e.addSuppressed(cleanupFailure);
            }
            throw e;
        }
    }

    private record Unpacked(PoolState state, List<Segment> missing) {}

    /** Writes everything but the log. A large unsealed record can be freed once this returns. */
    private static Unpacked unpack(
            InputStream in,
            DataDirectory directory,
            Function<PoolState, Map<String, String>> files,
            Time time)
            throws IOException {
        SegmentStore segments = SegmentStore.beside(directory.log());
        PoolBackup backup = PoolBackup.readState(in);
        List<Segment> missing = backup.readSegments(in, segments::write);
        PoolState old = backup.state();
        for (Map.Entry<String, String> file : files.apply(old).entrySet()) {
            AtomicFiles.write(
                    directory.path().resolve(file.getKey()),
                    file.getValue().getBytes(StandardCharsets.UTF_8));
        }
        long madeAt = backup.madeAtMillis();
        Restore restore =
                new Restore(
                        madeAt == 0 ? RecordRules.lastEntryAtMillis(old) : madeAt,
                        madeAt == 0,
                        time.unixMillis());
        PoolState state = withoutCoordinators(sealed(old, segments, time), restore);
        long now = restore.restoredAtMillis();
        return new Unpacked(
                ModerationRules.holdGuests(RecordRules.restored(state, now), LOCKDOWN_REASON, now),
                missing);
    }

    /**
     * Seals every full segment, after raising the feature level if that needs it. The restored
     * coordinator would do both, but could not start with a record that is full or fills its heap.
     */
    private static PoolState sealed(PoolState old, SegmentStore segments, Time time)
            throws IOException {
        if (old.governance().record().nextSegmentEnd(RecordRules.SEGMENT_BYTES).isEmpty()) {
            return old;
        }
        SortedMap<String, CoordinatorRecord> upgraded = new TreeMap<>();
        upgraded.put("", new CoordinatorRecord("", "", FeatureLevel.SUPPORTED, ""));
        Cluster cluster = new Cluster(upgraded, old.cluster().level(), old.cluster().restore());
        PoolState state =
                apply(withCluster(old, cluster), new RaiseLevel(FeatureLevel.MEMBER_RIGHTS), time);
        for (Optional<SealRecord> seal = RecordRules.dueSeal(state);
                seal.isPresent();
                seal = RecordRules.dueSeal(state)) {
            PoolState next = apply(state, seal.get(), time);
            segments.writeSealed(state.governance().record(), next.governance().record());
            state = next;
        }
        return state;
    }

    private static PoolState apply(PoolState state, Command command, Time time) {
        return Transition.apply(state, new LoggedCommand(newId(), command, 0, time.unixMillis()))
                .state();
    }

    private static CommandId newId() {
        return new CommandId(RANDOM.nextLong(), RANDOM.nextLong());
    }

    /** Creates the log of a group of one, and returns the Raft address in its configuration. */
    static String createLog(Path log, Identity identity, PoolState state, Time time)
            throws IOException {
        RaftNode.Address self =
                new RaftNode.Address(identity.id(), "127.0.0.1", RaftNodeResolver.freePort());
        RaftNode node = new RaftNode(identity.groupId(), self, List.of(self), true);
        RatisLog.restore(node, log, BackupRestorer::newId, state, START_TIMEOUT_MILLIS, time);
        return self.endpoint();
    }
}
