package coop.sahkar.deploy.server.coordinator;

import coop.sahkar.base.datafolder.BackupFiles;
import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.base.datafolder.DamagedDataException;
import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.coordinator.LastKnownMembership;
import coop.sahkar.coordinator.raft.RaftFolder;
import coop.sahkar.deploy.cli.connect.HomeFolder;
import coop.sahkar.proto.tls.NodeFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;

/** Tells the operator of a damaged coordinator where the pool's data still is. */
final class DamageAdvice {
    private DamageAdvice() {}

    /** Returns a failure's message, followed by the next steps if its cause is damaged data. */
    static String explain(Exception failure, Path folder, Path backups) {
        String message = String.valueOf(failure.getMessage());
        if (Stream.<Throwable>iterate(failure, Objects::nonNull, Throwable::getCause)
                .noneMatch(DamagedDataException.class::isInstance)) {
            return message;
        }
        List<String> members = RaftFolder.storedMembers(folder.resolve("log"));
        String id = ownId(folder).orElse(members.size() == 1 ? members.getFirst() : "ID");
        List<String> peers = members.stream().filter(member -> !member.equals(id)).toList();
        boolean alone =
                peers.isEmpty()
                        && LastKnownMembership.read(folder)
                                .map(LastKnownMembership::alone)
                                .orElse(true);
        return message
                + ".\n"
                + (alone ? "" : rejoin(id, peers, folder))
                + restore(id, folder, backups);
    }

    /** Empty if the identity is the damaged file. */
    private static Optional<String> ownId(Path folder) {
        try {
            return Identity.read(folder).map(Identity::id);
        } catch (CoordinatorException _) {
            return Optional.empty();
        }
    }

    private static String rejoin(String id, List<String> peers, Path folder) {
        return """
        The other coordinators%s have the pool's data.
        Run 'sahkar coordinator remove %s' on one of them, move %s away, \
        and add this machine again with 'sahkar coordinator join'.
        Restore a backup only if all of them are lost.
        """
                .formatted(
                        peers.isEmpty() ? "" : " (" + String.join(", ", peers) + ")", id, folder);
    }

    private static String restore(String id, Path folder, Path backups) {
        Optional<Path> newest = newest(backups);
        List<String> unsaved =
                Stream.of(NodeFolder.NAME, HomeFolder.FILE)
                        .filter(name -> Files.exists(folder.resolve(name)))
                        .toList();
        return """
        %s, rename %s to %s.damaged, and run:
          %s
        Then %sstart again. Changes made after the backup are lost.\
        """
                .formatted(
                        newest.isPresent()
                                ? "To restore the newest backup"
                                : "No backup was found in %s. If you have one elsewhere"
                                        .formatted(backups),
                        folder,
                        folder.getFileName(),
                        SuggestedCommands.restore(
                                newest.map(Path::toString).orElse("FILE"),
                                id,
                                folder.resolveSibling("")),
                        unsaved.isEmpty()
                                ? ""
                                : "copy '%s' from the renamed folder into the new one, and "
                                        .formatted(String.join("' and '", unsaved)));
    }

    private static Optional<Path> newest(Path backups) {
        try {
            return BackupFiles.list(backups.toAbsolutePath()).reversed().stream().findFirst();
        } catch (IOException _) {
            return Optional.empty();
        }
    }
}
