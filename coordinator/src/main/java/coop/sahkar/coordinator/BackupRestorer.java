package coop.sahkar.coordinator;

import coop.sahkar.coordinator.common.AtomicFiles;
import coop.sahkar.coordinator.common.CoordinatorException;
import coop.sahkar.coordinator.common.FileTrees;
import coop.sahkar.coordinator.log.LogFormatException;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.raft.RaftNode;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.coordinator.state.Cluster;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Restore;
import coop.sahkar.coordinator.state.command.LogBrokenException;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.rules.RecordRules;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Role;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.SecureRandom;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * Creates a coordinator's data directory from a backup. That coordinator founds a pool with all of
 * the old pool's state except its coordinators. The directory is created atomically.
 */
public final class BackupRestorer {
    private static final int START_TIMEOUT_MILLIS = 30_000;

    private BackupRestorer() {}

    /**
     * Restores a backup.
     *
     * @param target the data directory to create; must be absent or empty
     * @param id the new coordinator's id
     * @param backup the content of the old pool's backup file
     * @param files the files to write besides the log, by name
     * @return the period whose changes are lost
     * @throws CoordinatorException with a user-facing message, if the restore fails
     */
    public static Restore restore(
            Path target, String id, byte[] backup, Map<String, String> files, Time time) {
        RaftNodeResolver.checkId(id);
        Path staging = target.resolveSibling(target.getFileName() + ".restoring");
        try {
            PoolState old = PoolBackup.read(backup);
            long madeAt = PoolBackup.madeAtMillis(backup);
            Restore restore =
                    new Restore(
                            madeAt == 0 ? RecordRules.lastEntryAtMillis(old) : madeAt,
                            madeAt == 0,
                            time.unixMillis());
            PoolState state =
                    RecordRules.restored(
                            withoutCoordinators(old, restore), restore.restoredAtMillis());
            requireEmpty(target);
            FileTrees.delete(staging);
            populateOrCleanUp(staging, id, state, time);
            for (Map.Entry<String, String> file : files.entrySet()) {
                AtomicFiles.write(
                        staging.resolve(file.getKey()),
                        file.getValue().getBytes(StandardCharsets.UTF_8));
            }
            Files.deleteIfExists(target);
            Files.move(staging, target, StandardCopyOption.ATOMIC_MOVE);
            return restore;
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
        return new PoolState(
                old.policy(),
                old.workers(),
                old.models(),
                old.placement(),
                old.ticketKeys(),
                old.accounts(),
                old.ledger(),
                new Cluster(new TreeMap<>(), old.cluster().level(), restore),
                old.members().without(Role.COORDINATOR),
                old.assembly(),
                old.governance(),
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
    private static void populateOrCleanUp(Path staging, String id, PoolState state, Time time)
            throws IOException {
        try {
            populate(staging, id, state, time);
        } catch (IOException | CoordinatorException | LogUnavailableException e) {
            try {
                FileTrees.delete(staging);
            } catch (IOException cleanupFailure) {
                e.addSuppressed(cleanupFailure);
            }
            throw e;
        }
    }

    private static void populate(Path staging, String id, PoolState state, Time time)
            throws IOException {
        SecureRandom random = new SecureRandom();
        try (DataDirectory directory =
                DataDirectory.open(staging, id, () -> Identity.founder(id))) {
            RaftNode.Address self =
                    new RaftNode.Address(id, "127.0.0.1", RaftNodeResolver.freePort());
            RaftNode node = new RaftNode(directory.identity().groupId(), self, List.of(self), true);
            RatisLog.restore(
                    node,
                    directory.log(),
                    () -> new CommandId(random.nextLong(), random.nextLong()),
                    state,
                    START_TIMEOUT_MILLIS,
                    time);
            new LastKnownMembership(self.endpoint(), true)
                    .write(staging); // lets the coordinator restart on the same address
        }
    }
}
