package coop.sahkar.coordinator;

import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.files.FileTrees;
import coop.sahkar.coordinator.cluster.GroupIds;
import coop.sahkar.coordinator.cluster.RemovalMonitor;
import coop.sahkar.coordinator.identity.CoordinatorIdentity;
import coop.sahkar.coordinator.log.LogFormatException;
import coop.sahkar.coordinator.raft.SurvivorLog;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.rules.ModerationRules;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.List;
import java.util.UUID;
import java.util.function.Consumer;

/**
 * Makes a stopped coordinator the only member of its pool, after a majority is lost. The state at
 * the end of its log becomes the first snapshot of a new Raft group, as in a restore. All other
 * files stay, and the next start forgets the former members as it would after a removal.
 */
public final class QuorumRecovery {
    private static final String LOCKDOWN_REASON =
            "The pool has recovered from a failure, and its accounts are being checked.";

    private QuorumRecovery() {}

    /**
     * Recovers the pool. An interruption leaves either the old group or the new one.
     *
     * @param path the coordinator's data directory
     * @param progress receives a line before each long step, and one about a lockdown
     * @return the ids of the former members; empty if there were none, and nothing was changed
     * @throws CoordinatorException if the pool still has a majority, or the recovery fails
     */
    public static List<String> recover(Path path, Consumer<String> progress, Time time) {
        Identity identity =
                Identity.read(path)
                        .orElseThrow(() ->
                                new CoordinatorException(
                                        "%s holds no coordinator's data: specify a surviving coordinator's folder with --data"
                                                .formatted(path)));
        if (DataDirectory.isInUse(path)) {
            throw new CoordinatorException(
                    "coordinator %s is running: stop it, and repeat this command"
                            .formatted(identity.id()));
        }
        try (DataDirectory directory = DataDirectory.open(path, identity.id(), () -> identity);
                CoordinatorIdentity tls = CoordinatorIdentity.read(path, identity.id(), time)) {
            return recover(directory, tls.transport(), progress, time);
        } catch (IOException | UncheckedIOException e) {
            throw new CoordinatorException(
                    "the pool cannot be recovered in %s (%s): check its disk, and repeat this command"
                            .formatted(path, FileErrors.reason(e)),
                    e);
        } catch (LogFormatException | LogUnavailableException e) {
            throw new CoordinatorException(String.valueOf(e.getMessage()), e);
        }
    }

    private static List<String> recover(
            DataDirectory directory, Transport transport, Consumer<String> progress, Time time)
            throws IOException {
        String id = directory.identity().id();
        UUID group = directory.identity().groupId();
        List<String> others;
        PoolState state;
        progress.accept("reading the log of %s ...".formatted(id));
        try (SurvivorLog log =
                new SurvivorLog(
                        id, group, directory.log(), RaftNodeResolver.freePort(), transport, time)) {
            if (!log.members().contains(id)) {
                throw new CoordinatorException(
                        "coordinator %s is not a member of its pool: run this command on one that is"
                                .formatted(id));
            }
            others = log.members().stream().filter(member -> !member.equals(id)).toList();
            if (others.isEmpty()) {
                return others;
            }
            state = log.finalState();
            progress.accept("trying to reach %s ...".formatted(String.join(", ", others)));
            try (RemovalMonitor gateways =
                    new RemovalMonitor(id, group, directory.path(), () -> state, transport, time)) {
                gateways.recoveryObstacle()
                        .or(log::obstacle)
                        .ifPresent(reason -> {
                            throw new CoordinatorException(
                                    "nothing was changed, because " + reason);
                        });
            }
        }
        progress.accept("writing the new log ...");
        Identity successor =
                new Identity(id, GroupIds.successorOf(group, new SecureRandom()), false);
        FileTrees.delete(directory.stagedLog());
        PoolState held = ModerationRules.holdGuests(state, LOCKDOWN_REASON, time.unixMillis());
        var _ = BackupRestorer.createLog(directory.stagedLog(), successor, held, time);
        directory.commitStagedLog(successor);
        LastKnownMembership.read(directory.path())
                .ifPresent(saved ->
                        StartupSteps.saveMembership(directory.path(), saved.raftEndpoint(), true));
        if (held.accounts().moderation().lockdown().isActive()) {
            progress.accept(
                    "The pool starts in a lockdown. Repeat its latest suspensions, deletions and blocks, then run 'sahkar lockdown off'.");
        }
        return others;
    }
}
