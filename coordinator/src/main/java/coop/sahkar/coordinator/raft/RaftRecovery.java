package coop.sahkar.coordinator.raft;

import coop.sahkar.base.datafolder.DamagedDataException;
import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.base.files.FileTrees;
import coop.sahkar.coordinator.raft.LogSegmentScan.Tail;
import coop.sahkar.proto.files.DurableFiles;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import org.apache.ratis.io.MD5Hash;
import org.apache.ratis.statemachine.impl.SimpleStateMachineStorage;
import org.apache.ratis.util.MD5FileUtil;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Checks a group's files before Ratis opens them, and repairs what a power cut leaves.
 *
 * <p>Ratis alone errs in both directions. It refuses a torn entry before preallocated zeros, which
 * was never acknowledged. It accepts a truncated segment, a missing snapshot or an unreadable list
 * of members, and runs without them. Here the newest snapshot and the entries after it must reach
 * the {@link AppliedIndexFile} without a gap. Nothing is modified unless they do, and every repair
 * can itself be interrupted.
 */
final class RaftRecovery {
    private static final Logger LOG = LoggerFactory.getLogger(RaftRecovery.class);

    /** The copy of the segment that was last repaired. */
    private static final String TORN_COPY = "torn-segment";

    /** The directories that an interrupted snapshot installation leaves. */
    private static final Pattern LEFTOVERS = Pattern.compile("tmp|sm\\.tmp.*");

    private final RaftFolder folder;
    private final RaftNode node;

    RaftRecovery(RaftFolder folder, RaftNode node) {
        this.folder = folder;
        this.node = node;
    }

    /**
     * Makes the files ready for Ratis.
     *
     * @throws DamagedDataException if acknowledged data is lost
     */
    void run() throws IOException {
        Optional<Path> snapshot = newestSnapshot();
        long snapshotIndex = snapshot.map(RaftRecovery::indexOf).orElse(-1L);
        List<LogSegmentScan> segments = new ArrayList<>();
        for (Path file : RaftFolder.list(folder.current(), LogSegmentScan.NAME)) {
            segments.add(LogSegmentScan.of(file));
        }
        segments.sort(Comparator.comparingLong(LogSegmentScan::firstIndex));
        List<LogSegmentScan> log = continuousLog(segments, snapshotIndex);
        checkEntries(log, snapshotIndex);
        if (snapshot.isPresent() || !log.isEmpty()) {
            checkMetadata(log, snapshot.isPresent());
        }

        DurableFiles.createDirectories(folder.snapshots());
        if (snapshot.isPresent()) {
            install(snapshot.get());
        }
        for (Path leftover : RaftFolder.list(folder.root(), LEFTOVERS)) {
            FileTrees.delete(leftover);
        }
        for (LogSegmentScan segment : segments) {
            if (!log.contains(segment)) {
                Files.delete(segment.file());
            } else if (segment.tail() == Tail.UNRENAMED) {
                String name = "log_" + segment.firstIndex() + "-" + segment.lastIndex();
                DurableFiles.rename(segment.file(), segment.file().resolveSibling(name));
            } else if (segment.tail() != Tail.CLEAN) {
                truncate(segment);
            }
        }
        RaftMetaRepair.repairIfNeeded(
                folder,
                node,
                segments.stream().mapToLong(LogSegmentScan::lastTerm).max().orElse(0));
        // Ratis takes whatever it reads as durable, but a killed process may not have synced it.
        DurableFiles.sync(folder.root());
    }

    /**
     * Includes a received snapshot: Ratis deletes what it replaces before its rename is durable.
     */
    private Optional<Path> newestSnapshot() throws IOException {
        List<Path> snapshots = new ArrayList<>(snapshotsIn(folder.snapshots()));
        for (Path received : RaftFolder.list(folder.incoming(), RaftFolder.ANY_NAME)) {
            for (Path file : snapshotsIn(received)) {
                if (isIntact(file)) {
                    snapshots.add(file);
                }
            }
        }
        Optional<Path> newest =
                snapshots.stream().max(Comparator.comparingLong(RaftRecovery::indexOf));
        if (newest.isPresent() && !isIntact(newest.get())) {
            throw new DamagedDataException(newest.get(), "it does not match its checksum");
        }
        return newest;
    }

    /** Returns the segments that continue the snapshot, without those of an interrupted purge. */
    private List<LogSegmentScan> continuousLog(List<LogSegmentScan> segments, long snapshotIndex)
            throws IOException {
        List<LogSegmentScan> log = new ArrayList<>();
        boolean knowsAppliedIndex = folder.appliedIndex().read().isPresent();
        long next = 0;
        for (LogSegmentScan segment : segments) {
            boolean mayBeLoss = segment.tail() == Tail.HOLE || segment.tail() == Tail.UNRENAMED;
            if (segment.tail() == Tail.CORRUPT || (mayBeLoss && !knowsAppliedIndex)) {
                throw new DamagedDataException(
                        segment.file(),
                        "entry %d at byte %d is unreadable"
                                .formatted(segment.lastIndex() + 1, segment.intactBytes()));
            }
            if (segment.firstIndex() != next) {
                if (segment.firstIndex() > snapshotIndex + 1) {
                    throw new DamagedDataException(
                            folder.root(),
                            "the snapshot or segment before entry %d is missing"
                                    .formatted(segment.firstIndex()));
                }
                log.clear();
            }
            log.add(segment);
            next = segment.lastIndex() + 1;
        }
        return next > snapshotIndex ? log : List.of();
    }

    private void checkEntries(List<LogSegmentScan> log, long snapshotIndex) throws IOException {
        long last = log.isEmpty() ? snapshotIndex : log.getLast().lastIndex();
        long applied = folder.appliedIndex().read().orElse(-1);
        if (last < applied) {
            throw new DamagedDataException(
                    log.isEmpty() ? folder.root() : log.getLast().file(),
                    "entries up to %d were acknowledged, but entry %d is missing or unreadable"
                            .formatted(applied, last + 1));
        }
    }

    private void checkMetadata(List<LogSegmentScan> log, boolean hasSnapshot) throws IOException {
        if (!Files.exists(folder.termAndVote())) {
            throw new DamagedDataException(folder.current(), "the file raft-meta is missing");
        }
        // Ratis would fall back to the initial members, and a founder would then elect itself.
        // A joining node has none, and stores the list only after its first snapshot.
        boolean needsMembers =
                node.initialMembers().isEmpty()
                        ? Files.exists(folder.configuration())
                        : !node.alone();
        if (hasSnapshot
                && needsMembers
                && folder.members().isEmpty()
                && log.stream().noneMatch(LogSegmentScan::hasConfiguration)) {
            throw new DamagedDataException(
                    folder.configuration(), "it does not list the coordinators");
        }
    }

    /** Makes a snapshot the one that Ratis loads. One unreadable checksum would hide them all. */
    private void install(Path snapshot) throws IOException {
        Path target = folder.snapshots().resolve(snapshot.getFileName());
        if (!snapshot.equals(target)) {
            AtomicFiles.write(checksumFile(target), Files.readAllBytes(checksumFile(snapshot)));
            DurableFiles.rename(snapshot, target);
        }
        for (Path older : snapshotsIn(folder.snapshots())) {
            if (!older.equals(target) && !isIntact(older)) {
                LOG.warn("Deleting the damaged {}; a newer snapshot has its data", older);
                Files.delete(older);
            }
        }
    }

    private void truncate(LogSegmentScan segment) throws IOException {
        Path copy = folder.root().resolve(TORN_COPY);
        AtomicFiles.stream(copy, out -> Files.copy(segment.file(), out));
        try (FileChannel file = FileChannel.open(segment.file(), StandardOpenOption.WRITE)) {
            file.truncate(segment.intactBytes());
        }
        LOG.warn(
                "Discarded an incomplete write at entry {} of the Raft log, as a power cut leaves it; {} is a copy of the segment",
                segment.lastIndex() + 1,
                copy);
    }

    static List<Path> snapshotsIn(Path directory) throws IOException {
        return RaftFolder.list(directory, SimpleStateMachineStorage.SNAPSHOT_REGEX);
    }

    private static long indexOf(Path snapshot) {
        return SimpleStateMachineStorage.getTermIndexFromSnapshotFile(snapshot.toFile()).getIndex();
    }

    private static Path checksumFile(Path snapshot) {
        return MD5FileUtil.getDigestFileForFile(snapshot.toFile()).toPath();
    }

    private static boolean isIntact(Path snapshot) throws IOException {
        MD5Hash actual = MD5FileUtil.computeMd5ForFile(snapshot.toFile());
        try {
            return actual.equals(MD5FileUtil.readStoredMd5ForFile(snapshot.toFile()));
        } catch (IOException | IllegalArgumentException _) {
            return false;
        }
    }
}
