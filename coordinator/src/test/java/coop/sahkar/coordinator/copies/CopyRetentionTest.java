package coop.sahkar.coordinator.copies;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.copies.CopyRetention.Absence;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.model.store.publish.StoredCopy;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CopyRetentionTest {
    private static final MerkleLog START = MerkleLog.EMPTY.append("start");
    private static final MerkleLog PUBLISHED = START.append("publish");
    private static final MerkleLog REMOVED = PUBLISHED.append("remove");

    @TempDir Path folder;

    private void publishedIn(MerkleLog record, long restoredAtMillis) throws IOException {
        new CopyRetention(record, restoredAtMillis).onPublished(new StoredCopy(folder), false);
    }

    private Absence absenceIn(MerkleLog record, long restoredAtMillis) {
        return new CopyRetention(record, restoredAtMillis).absence(new StoredCopy(folder));
    }

    @Test
    void onlyALaterStateOfTheSameHistoryProvesARemoval() throws IOException {
        publishedIn(PUBLISHED, 0);

        assertThat(absenceIn(REMOVED, 0)).isEqualTo(Absence.REMOVED);
        assertThat(absenceIn(REMOVED.seal(3, new TreeMap<>()), 0)).isEqualTo(Absence.REMOVED);
        assertThat(absenceIn(MerkleLog.EMPTY, 0)).as("at start").isEqualTo(Absence.BEHIND);
        assertThat(absenceIn(START, 0)).as("catching up").isEqualTo(Absence.BEHIND);
        MerkleLog forked = START.append("a").append("b");
        assertThat(absenceIn(forked, 0)).as("rolled back").isEqualTo(Absence.UNKNOWN);
        assertThat(absenceIn(forked.seal(3, new TreeMap<>()), 7))
                .as("restored")
                .isEqualTo(Absence.UNKNOWN);
        MerkleLog otherPool = MerkleLog.EMPTY.append("other").append("a").append("b");
        assertThat(absenceIn(otherPool.seal(3, new TreeMap<>()), 0)).isEqualTo(Absence.UNKNOWN);
    }

    @Test
    void aReplayedRemovalDoesNotCountAgainstALaterPublication() throws IOException {
        publishedIn(REMOVED.append("publish"), 0);
        publishedIn(PUBLISHED, 0);

        assertThat(absenceIn(REMOVED, 0)).isEqualTo(Absence.BEHIND);
    }

    @Test
    void anAdoptedCopyBelongsToTheRestoredHistory() throws IOException {
        publishedIn(REMOVED.append("publish"), 0);
        publishedIn(PUBLISHED, 7);

        assertThat(absenceIn(REMOVED, 7)).isEqualTo(Absence.REMOVED);
    }

    @Test
    void aWithdrawalThatARestoreBringsBackDeletesNothing() throws IOException {
        new CopyRetention(PUBLISHED, 0).onPublished(new StoredCopy(folder), true);
        assertThat(absenceIn(REMOVED, 0)).isEqualTo(Absence.REMOVED);

        new CopyRetention(PUBLISHED, 7).onPublished(new StoredCopy(folder), true);
        assertThat(absenceIn(REMOVED, 7)).isEqualTo(Absence.UNKNOWN);
    }

    @Test
    void aCopyWithoutAValidCheckpointIsKept() throws IOException {
        assertThat(absenceIn(REMOVED, 0)).isEqualTo(Absence.UNKNOWN);
        Files.write(folder.resolve("checkpoint"), new byte[] {-1, 0});
        assertThat(absenceIn(REMOVED, 0)).isEqualTo(Absence.UNKNOWN);
    }
}
