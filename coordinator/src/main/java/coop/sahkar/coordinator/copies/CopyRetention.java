package coop.sahkar.coordinator.copies;

import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.model.store.publish.StoredCopy;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Tells a removed model from one that the replicated state merely does not know.
 *
 * <p>A model is also absent after a restore, in a new pool, and while a coordinator replays its log
 * or catches up. So each copy stores a checkpoint of the public record from a state that had the
 * model. Only a later state of the same history proves a removal.
 */
final class CopyRetention {
    private static final String FILE = "checkpoint";
    private static final Pattern FORMAT = Pattern.compile("(\\S+) (\\d{1,9}) (\\S+)\n");

    /** Why a state lacks a model. */
    enum Absence {
        /** The model was removed on purpose. */
        REMOVED,
        /** The state may be older than the publication. */
        BEHIND,
        /** The state is of another pool or was restored, or the copy has no checkpoint. */
        UNKNOWN
    }

    private record Checkpoint(String history, int size, String root) {}

    private final MerkleLog record;

    /** Names the pool and its latest restore. */
    private final String history;

    /** Judges by one state, given its public record and the time of its latest restore. */
    CopyRetention(MerkleLog record, long restoredAtMillis) {
        this.record = record;
        this.history = (record.size() == 0 ? "" : record.leafHash(0)) + "/" + restoredAtMillis;
    }

    /**
     * Stores that this state has the copy's model. A replayed log never moves that back.
     *
     * @param beingWithdrawn whether a withdrawal is scheduled. If a restore has brought it back, it
     *     may have been cancelled since, so it must not count as a removal.
     */
    void onPublished(StoredCopy copy, boolean beingWithdrawn) throws IOException {
        Absence absence = absence(copy);
        boolean restored = absence == Absence.UNKNOWN && Files.exists(file(copy));
        if (absence != Absence.BEHIND && !(restored && beingWithdrawn)) {
            AtomicFiles.write(
                    file(copy),
                    (history + " " + record.size() + " " + root(record.size()) + "\n")
                            .getBytes(StandardCharsets.UTF_8));
        }
    }

    /** Makes a copy {@link Absence#UNKNOWN} until its model is published again. */
    static void keep(StoredCopy copy) throws IOException {
        Files.deleteIfExists(file(copy));
    }

    /** Judges a copy whose model this state lacks. */
    Absence absence(StoredCopy copy) {
        if (record.size() == 0) {
            return Absence.BEHIND;
        }
        Checkpoint saved = read(copy).orElse(null);
        if (saved == null || !saved.history().equals(history)) {
            return Absence.UNKNOWN;
        }
        if (record.size() <= saved.size()) {
            return Absence.BEHIND;
        }
        // The record forks if the coordinator's folder is put back from a file system's snapshot.
        return saved.size() < record.sealedSize() || root(saved.size()).equals(saved.root())
                ? Absence.REMOVED
                : Absence.UNKNOWN;
    }

    private String root(int size) {
        return HexFormat.of().formatHex(record.rootHash(size));
    }

    private static Optional<Checkpoint> read(StoredCopy copy) {
        try {
            Matcher fields = FORMAT.matcher(Files.readString(file(copy)));
            return fields.matches()
                    ? Optional.of(
                            new Checkpoint(
                                    fields.group(1),
                                    Integer.parseInt(fields.group(2)),
                                    fields.group(3)))
                    : Optional.empty();
        } catch (IOException _) {
            return Optional.empty();
        }
    }

    private static Path file(StoredCopy copy) {
        return copy.folder().resolve(FILE);
    }
}
