package coop.sahkar.deploy.cli.doctor;

import coop.sahkar.base.datafolder.BackupFiles;
import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.NodeMembership;
import coop.sahkar.model.store.publish.StoredCopy;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.worker.agent.config.Machine;
import coop.sahkar.worker.agent.config.WorkerIdentity;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * The observed state of a machine and its pool, from which {@link Diagnosis} derives findings.
 *
 * @param acknowledgedRestoreMillis the time of the restore that was acknowledged on this machine; 0
 *     for none
 * @param now the time by this machine's clock
 * @param software the version of this command
 * @param disks the disks that hold the local nodes' data
 * @param certificates the local nodes' certificates
 * @param rejectedCertificates the local certificates that the coordinators reject
 * @param machine this machine's resources
 * @param workerId the id of the local worker; empty if there is none
 * @param backup the time of the local coordinator's newest backup; empty if there is none
 * @param expectsBackup whether this machine has a coordinator that is more than a day old
 * @param connectionError why no coordinator could be reached; empty if one responded
 * @param pool the status from one coordinator; empty if none responded
 * @param peers the status of the other coordinators by address; empty for those that did not
 *     respond
 * @param unpublishedCopies the sizes of the local coordinator's copies of unknown models, by id
 */
public record HealthSnapshot(
        long acknowledgedRestoreMillis,
        Instant now,
        String software,
        List<Disk> disks,
        List<Certificate> certificates,
        List<Certificate> rejectedCertificates,
        Machine machine,
        String workerId,
        Optional<Instant> backup,
        boolean expectsBackup,
        String connectionError,
        Optional<PoolStatus> pool,
        Map<String, Optional<PoolStatus>> peers,
        Map<String, Long> unpublishedCopies) {
    private static final List<String> NODE_KINDS = List.of("coordinator", "worker", "client");

    /** A coordinator younger than this is not expected to have a backup. */
    private static final Duration BACKUP_GRACE_PERIOD = Duration.ofDays(1);

    /**
     * A node's disk.
     *
     * @param folder the node's data folder
     * @param freeBytes the usable space
     */
    public record Disk(Path folder, long freeBytes) {}

    /**
     * A node's certificate.
     *
     * @param node a description such as {@code worker w1 of forest}
     * @param folder the folder that holds the certificate
     * @param expiresAt the expiry time
     */
    public record Certificate(String node, Path folder, Instant expiresAt) {}

    /** The statuses of all coordinators that responded. */
    List<PoolStatus> coordinators() {
        return Stream.concat(pool.stream(), peers.values().stream().flatMap(Optional::stream))
                .toList();
    }

    /**
     * Inspects this machine.
     *
     * @param data the base data folder of its nodes
     * @param backups the coordinator's backup folder
     * @param isRejected tests whether the coordinators reject the certificate of the node with the
     *     given folder
     * @throws CommandFailure if a file cannot be read
     */
    public static HealthSnapshot collect(
            Path data,
            Path backups,
            String software,
            String connectionError,
            Optional<PoolStatus> pool,
            Map<String, Optional<PoolStatus>> peers,
            Predicate<Path> isRejected) {
        Instant now = Instant.now();
        List<Certificate> certificates = certificates(data);
        return new HealthSnapshot(
                RestoreWarning.acknowledgedMillis(data),
                now,
                software,
                disks(data),
                certificates,
                certificates.stream()
                        .filter(certificate -> isRejected.test(certificate.folder().getParent()))
                        .toList(),
                Machine.read(),
                WorkerIdentity.readId(data.resolve("worker")).orElse(""),
                newestBackup(backups),
                expectsBackup(data.resolve("coordinator"), now),
                connectionError,
                pool,
                peers,
                unpublishedCopies(data));
    }

    private static Map<String, Long> unpublishedCopies(Path data) {
        Map<String, Long> sizes = new TreeMap<>();
        StoredCopy.unpublished(data.resolve(StoredCopy.PARENT))
                .forEach(copy -> sizes.put(copy.shortId(), copy.bytes()));
        return sizes;
    }

    private static List<Disk> disks(Path data) {
        return NODE_KINDS.stream()
                .map(data::resolve)
                .filter(Files::isDirectory)
                .map(folder -> new Disk(folder, folder.toFile().getUsableSpace()))
                .toList();
    }

    private static List<Certificate> certificates(Path data) {
        List<Certificate> all = new ArrayList<>();
        for (String node : NODE_KINDS) {
            NodeMembership membership = NodeMembership.load(data.resolve(node));
            membership
                    .credentials()
                    .ifPresent(credentials ->
                            all.add(
                                    new Certificate(
                                            "%s of %s"
                                                    .formatted(
                                                            credentials.name(),
                                                            credentials.name().coop()),
                                            membership.folder().path(),
                                            credentials.certificate().getNotAfter().toInstant())));
        }
        return all;
    }

    private static Optional<Instant> newestBackup(Path folder) {
        try {
            return BackupFiles.newest(folder);
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED, "%s cannot be read (%s).".formatted(folder, e), e);
        }
    }

    private static boolean expectsBackup(Path folder, Instant now) {
        if (Identity.read(folder).isEmpty()) {
            return false;
        }
        try {
            Instant created = Files.getLastModifiedTime(folder.resolve("identity")).toInstant();
            return Duration.between(created, now).compareTo(BACKUP_GRACE_PERIOD) > 0;
        } catch (IOException e) {
            return false;
        }
    }
}
