package coop.sahkar.deploy.cli;

import coop.sahkar.coordinator.BackupStore;
import coop.sahkar.coordinator.Identity;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.worker.agent.Machine;
import coop.sahkar.worker.agent.WorkerIdentity;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * What was seen of a machine and its pool at one moment.
 *
 * @param now by this machine's clock
 * @param software version of this command
 * @param disks where nodes of this machine keep their data
 * @param certificates of nodes of this machine
 * @param refused those of them that coordinators do not take
 * @param machine what it has
 * @param workerId of this machine's worker; empty if there is none
 * @param backup of this machine's coordinator, the newest; empty if it has made none
 * @param coordinates whether this machine has a coordinator that has run for more than a day
 * @param unanswered why no coordinator could be asked, in a sentence; empty if one answered
 * @param pool as a coordinator sees it; empty if none answered
 * @param others further coordinators by their addresses; empty for those that do not answer
 */
record HealthSnapshot(
        Instant now,
        String software,
        List<Disk> disks,
        List<Certificate> certificates,
        List<Certificate> refused,
        Machine machine,
        String workerId,
        Optional<Instant> backup,
        boolean coordinates,
        String unanswered,
        Optional<PoolStatus> pool,
        Map<String, Optional<PoolStatus>> others) {
    private static final List<String> NODES = List.of("coordinator", "worker", "client");

    /** A coordinator that is younger has no backup yet. */
    private static final Duration YOUNG = Duration.ofDays(1);

    /**
     * A node's disk.
     *
     * @param folder of its data
     * @param freeBytes that it may write
     */
    record Disk(Path folder, long freeBytes) {}

    /**
     * A node's certificate.
     *
     * @param node such as {@code worker w1 of forest}
     * @param folder that holds it
     * @param ends when it counts no more
     */
    record Certificate(String node, Path folder, Instant ends) {}

    /** The coordinators that answered. */
    List<PoolStatus> coordinators() {
        return Stream.concat(pool.stream(), others.values().stream().flatMap(Optional::stream))
                .toList();
    }

    /**
     * Looks at this machine.
     *
     * @param data folder below which its nodes keep theirs
     * @param backups folder of its coordinator's
     * @param refused whether coordinators refuse the certificate of the node with this folder
     * @throws CommandFailure if something there cannot be read
     */
    static HealthSnapshot here(
            Path data,
            Path backups,
            String software,
            String unanswered,
            Optional<PoolStatus> pool,
            Map<String, Optional<PoolStatus>> others,
            Predicate<Path> refused) {
        Instant now = Instant.now();
        List<Certificate> certificates = certificates(data);
        return new HealthSnapshot(
                now,
                software,
                disks(data),
                certificates,
                certificates.stream()
                        .filter(one -> refused.test(one.folder().getParent()))
                        .toList(),
                Machine.read(),
                WorkerIdentity.known(data.resolve("worker")).orElse(""),
                newest(backups),
                coordinates(data.resolve("coordinator"), now),
                unanswered,
                pool,
                others);
    }

    private static List<Disk> disks(Path data) {
        return NODES.stream()
                .map(data::resolve)
                .filter(Files::isDirectory)
                .map(folder -> new Disk(folder, folder.toFile().getUsableSpace()))
                .toList();
    }

    private static List<Certificate> certificates(Path data) {
        List<Certificate> all = new ArrayList<>();
        for (String node : NODES) {
            NodeMembership membership = NodeMembership.in(data.resolve(node));
            membership
                    .credentials()
                    .ifPresent(own ->
                            all.add(
                                    new Certificate(
                                            "%s of %s".formatted(own.name(), own.name().coop()),
                                            membership.folder().path(),
                                            own.certificate().getNotAfter().toInstant())));
        }
        return all;
    }

    private static Optional<Instant> newest(Path folder) {
        try {
            return new BackupStore(folder).newest();
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED, "%s cannot be read (%s).".formatted(folder, e), e);
        }
    }

    private static boolean coordinates(Path folder, Instant now) {
        if (Identity.read(folder).isEmpty()) {
            return false;
        }
        try {
            Instant begun = Files.getLastModifiedTime(folder.resolve("identity")).toInstant();
            return Duration.between(begun, now).compareTo(YOUNG) > 0;
        } catch (IOException e) {
            return false;
        }
    }
}
