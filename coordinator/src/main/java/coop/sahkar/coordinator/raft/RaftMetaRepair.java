package coop.sahkar.coordinator.raft;

import coop.sahkar.base.files.AtomicFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Repairs the file in which Ratis stores its term and vote. On a full disk Ratis replaces it with
 * an empty file and then refuses to start. Nothing else is lost. Because the node must not vote
 * twice in any earlier term, the repair sets a term far beyond all of them, which peers adopt like
 * any newer term.
 */
final class RaftMetaRepair {
    private static final Logger LOG = LoggerFactory.getLogger(RaftMetaRepair.class);
    private static final String FOLDER = "current";
    private static final String NAME = "raft-meta";

    /** Records the term set by the last repair. */
    private static final String REPAIR_MARKER = "raft-meta.mended";

    private static final Pattern TERM = Pattern.compile("^term=(\\d+)$", Pattern.MULTILINE);
    private static final Pattern SNAPSHOT = Pattern.compile("snapshot\\.(\\d+)_\\d+");

    /** More elections than can ever happen between two snapshots. */
    private static final long TERM_JUMP = 1L << 40;

    private RaftMetaRepair() {}

    /**
     * Repairs the file if it has no term.
     *
     * @param directory the log directory; absent if the log was never opened
     */
    static void repairIfNeeded(Path directory, RaftNode node) throws IOException {
        Path group = directory.resolve(node.group().getUuid().toString());
        Path file = group.resolve(FOLDER).resolve(NAME);
        if (!Files.exists(file) || TERM.matcher(Files.readString(file)).find()) {
            return;
        }
        if (fileNames(group.resolve(FOLDER)).stream().noneMatch(name -> name.startsWith("log_"))
                && fileNames(group.resolve("sm")).isEmpty()) {
            Files.delete(file); // The log was never initialized.
            return;
        }
        long term = lastKnownTerm(group) + TERM_JUMP;
        write(group.resolve(FOLDER).resolve(REPAIR_MARKER), "term=" + term + "\n");
        write(file, "term=" + term + "\nvotedFor=" + node.self().id() + "\n");
        LOG.warn("{} was left empty by a full disk; the log continues in term {}", file, term);
    }

    private static long lastKnownTerm(Path group) throws IOException {
        long last = 0;
        for (String name : fileNames(group.resolve("sm"))) {
            Matcher snapshot = SNAPSHOT.matcher(name);
            if (snapshot.lookingAt()) {
                last = Math.max(last, Long.parseLong(snapshot.group(1)));
            }
        }
        Path marker = group.resolve(FOLDER).resolve(REPAIR_MARKER);
        Matcher previous = TERM.matcher(Files.exists(marker) ? Files.readString(marker) : "");
        return previous.find() ? Math.max(last, Long.parseLong(previous.group(1))) : last;
    }

    private static List<String> fileNames(Path folder) throws IOException {
        if (!Files.exists(folder)) {
            return List.of();
        }
        try (Stream<Path> files = Files.list(folder)) {
            return files.map(file -> file.getFileName().toString()).toList();
        }
    }

    private static void write(Path file, String text) throws IOException {
        AtomicFiles.write(file, text.getBytes(StandardCharsets.UTF_8));
    }
}
