package coop.sahkar.coordinator.raft;

import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.proto.files.DurableFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.ratis.statemachine.impl.SimpleStateMachineStorage;
import org.apache.ratis.util.AtomicFileOutputStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Repairs the file in which Ratis stores its term and vote. On a full disk Ratis replaces it with
 * an empty file and then refuses to start. Nothing else is lost. Because the node must not vote
 * twice in any earlier term, the repair sets a term far beyond all of them, which peers adopt like
 * any newer term.
 *
 * <p>Ratis also votes before the rename of that file is durable, so a lost rename is repeated.
 */
final class RaftMetaRepair {
    private static final Logger LOG = LoggerFactory.getLogger(RaftMetaRepair.class);

    /** Records the term set by the last repair. */
    private static final String REPAIR_MARKER = "raft-meta.mended";

    private static final Pattern TERM = Pattern.compile("^term=(\\d{1,18})\\R", Pattern.MULTILINE);
    private static final Pattern VOTE = Pattern.compile("^votedFor=[ -~]*\\R", Pattern.MULTILINE);

    /** More elections than can ever happen between two snapshots. */
    private static final long TERM_JUMP = 1L << 40;

    private RaftMetaRepair() {}

    /**
     * Repairs the file unless it has a vote and a plausible term.
     *
     * @param logTerm the term of the log's last entry; 0 if it has none
     */
    static void repairIfNeeded(RaftFolder folder, RaftNode node, long logTerm) throws IOException {
        Path file = folder.termAndVote();
        Path staged = AtomicFileOutputStream.getTemporaryFile(file.toFile()).toPath();
        if (isValid(staged, Math.max(logTerm, term(file)))) {
            DurableFiles.rename(staged, file);
        }
        if (!Files.exists(file) || isValid(file, logTerm)) {
            return;
        }
        List<Path> snapshots = RaftRecovery.snapshotsIn(folder.snapshots());
        if (snapshots.isEmpty()
                && RaftFolder.list(folder.current(), LogSegmentScan.NAME).isEmpty()) {
            Files.delete(file); // The log was never initialized.
            return;
        }
        Path marker = folder.current().resolve(REPAIR_MARKER);
        long known = Math.max(logTerm, term(marker));
        for (Path snapshot : snapshots) {
            known =
                    Math.max(
                            known,
                            SimpleStateMachineStorage.getTermIndexFromSnapshotFile(
                                            snapshot.toFile())
                                    .getTerm());
        }
        long term = known + TERM_JUMP;
        AtomicFiles.writeString(marker, "term=" + term + "\n");
        AtomicFiles.writeString(file, "term=" + term + "\nvotedFor=" + node.self().id() + "\n");
        LOG.warn(
                "{} was damaged, or left empty by a full disk; the log continues in term {}",
                file,
                term);
    }

    private static boolean isValid(Path file, long minTerm) throws IOException {
        return term(file) >= minTerm && VOTE.matcher(read(file)).find();
    }

    /** Returns -1 if the file has no term. */
    private static long term(Path file) throws IOException {
        Matcher term = TERM.matcher(read(file));
        return term.find() ? Long.parseLong(term.group(1)) : -1;
    }

    private static String read(Path file) throws IOException {
        return Files.exists(file) ? Files.readString(file, StandardCharsets.ISO_8859_1) : "";
    }
}
