package coop.sahkar.verifier;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.proto.record.Checkpoint;
import coop.sahkar.verifier.IncrementalVerifier.Result;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What one run of {@code record verify} leaves for the next. */
class IncrementalVerifierTest {
    private final PoolHistory pool = new PoolHistory(PoolState.EMPTY, 1_000);
    private final List<Integer> requested = new CopyOnWriteArrayList<>();
    @TempDir private Path folder = Path.of("");

    @BeforeEach
    void addEntries() {
        List.of("ann", "ben", "cem").forEach(pool::addAccount);
        rename("first", 20);
    }

    @Test
    void aSecondRunDownloadsOnlyNewEntriesUnlessItIsFull() throws IOException {
        int size = pool.record().size();
        run(new TestRecord(pool));
        rename("second", 2);
        TestRecord record = new TestRecord(pool);

        Result second = run(record);

        assertThat(requested).containsExactly(size);
        assertThat(second.resumedSize()).isEqualTo(size);
        assertThat(second.findings().problems()).isEmpty();
        assertThat(run(record).previousSize()).isEqualTo(size + 2);
        assertThat(requested).isEmpty();
        try (var verifier = new IncrementalVerifier(folder, record.checkpoint(), record::page)) {
            assertThat(verifier.verify(TestRecord.ORIGIN, true, _ -> {}).resumedSize()).isZero();
        }
    }

    @Test
    void anEarlierProblemStaysReported() throws IOException {
        TestRecord record = new TestRecord(pool);
        record.entries.add("{\"type\":\"action\",\"at\":1,\"proposal\":\"\\ud800\u0938\"}");
        List<Findings.Problem> problems = run(record).findings().problems();

        assertThat(run(record).findings().problems()).hasSize(1).isEqualTo(problems);
        assertThat(requested).isEmpty();
    }

    @Test
    void aStoppedRunKeepsWhatItHasVerified() throws IOException {
        TestRecord record = new TestRecord(pool);
        int twoPages = 2 * TestRecord.PAGE_ENTRIES;
        IncrementalVerifier stopped =
                new IncrementalVerifier(folder, record.checkpoint(), record::page);
        assertThatThrownBy(() -> run(record)).hasMessageContaining("is running");
        assertThatThrownBy(() ->
                        stopped.verify(
                                TestRecord.ORIGIN,
                                false,
                                done -> closeIf(done == twoPages, stopped)))
                .hasMessageContaining("stopped");

        Result resumed = run(record);

        assertThat(resumed.resumedSize()).isEqualTo(twoPages);
        assertThat(resumed.previousSize()).isZero();
        assertThat(resumed.findings().problems()).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({".state,flip", ".state,cut", ".state,version", ".leaves,flip", ".leaves,cut"})
    void aDamagedStateMeansAFullVerification(String suffix, String damage) throws IOException {
        TestRecord record = new TestRecord(pool);
        run(record);
        Path file = folder.resolve(record.checkpoint().poolId() + suffix);
        byte[] bytes = Files.readAllBytes(file);
        switch (damage) {
            case "flip" -> bytes[bytes.length / 2] ^= 1;
            case "version" -> bytes["sahkar-verifier-".length()]++;
            default -> bytes = Arrays.copyOf(bytes, 40);
        }
        Files.write(file, bytes);

        Result result = run(record);

        assertThat(result.resumedSize()).isZero();
        assertThat(result.previousSize()).isEqualTo(record.entries.size());
        assertThat(result.findings().problems()).isEmpty();
    }

    @Test
    void aRewrittenEntryIsNamedUntilItIsAcceptedEvenAtAnotherAddress() throws IOException {
        run(new TestRecord(pool));
        rename("second", 2);
        TestRecord record = new TestRecord(pool);
        int index = record.alter("action", "first3", "forged");

        for (String origin : List.of("other.example:1", "third.example:1")) {
            Result result =
                    TestRecord.verify(folder, List.of(origin), record.checkpoint(), record::page);
            assertThat(result.consistent()).isFalse();
            assertThat(result.findings().problems())
                    .singleElement()
                    .asString()
                    .startsWith("entry " + index + ": it has changed since the last run")
                    .contains("forged");
        }
        new Baselines(folder).acceptConflicts();
        assertThat(run(record).findings().problems()).isEmpty();
    }

    @Test
    void aShrunkRecordIsReported() throws IOException {
        TestRecord record = new TestRecord(pool);
        run(record);
        record.entries.removeLast();

        assertThat(run(record).findings().problems()).singleElement().asString().contains("shrunk");
    }

    @Test
    void aNewPoolIdConflictsOnlyAtAKnownOriginUntilItIsAccepted() throws IOException {
        TestRecord record = new TestRecord(pool);
        run(record);
        record.alter("start", "'nonce':'", "'nonce':'f");
        Checkpoint replaced = record.checkpoint();
        Baselines baselines = new Baselines(folder);

        assertThat(baselines.find(List.of("other.example:1"), replaced.poolId())).isEmpty();
        assertThat(run(record).findings().problems()).asString().contains("id has changed");
        assertThat(run(record).consistent()).isFalse();
        assertThat(baselines.acceptConflicts()).containsExactly(replaced);
        assertThat(run(record).findings().problems()).isEmpty();
    }

    @Test
    void anOverturnedEntryIsDownloadedAgainAndMustBeTheSame() throws IOException {
        int overturned = new TestRecord(pool).find("action", "first3");
        int size = pool.record().size();
        run(new TestRecord(pool));
        pool.apply(pool.proposal("p1", "ann", new Motion(Motion.Kind.OVERTURN, "" + overturned)));
        List.of("ann", "ben").forEach(name -> pool.apply(pool.ballot(name, "p1", true)));
        pool.advance(Duration.ZERO);
        TestRecord record = new TestRecord(pool);

        assertThat(run(record).findings().problems()).isEmpty();
        assertThat(requested).containsExactly(size, overturned);
        IncrementalVerifier.Source twoFaced =
                (start, end) ->
                        start == overturned && end == start + 1
                                ? List.of("{}")
                                : record.page(start, end);
        assertThatThrownBy(() ->
                        TestRecord.verify(
                                folder.resolve("new"),
                                TestRecord.ORIGIN,
                                record.checkpoint(),
                                twoFaced))
                .hasMessage("two versions of entry " + overturned);
    }

    private Result run(TestRecord record) throws IOException {
        requested.clear();
        return TestRecord.verify(
                folder,
                TestRecord.ORIGIN,
                record.checkpoint(),
                (start, end) -> {
                    requested.add(start);
                    return record.page(start, end);
                });
    }

    private void rename(String prefix, int times) {
        for (int i = 0; i < times; i++) {
            pool.apply(
                    new Command.ChangePolicy(
                            List.of(new Command.Setting("about.name", prefix + i)), List.of()));
        }
    }

    private static void closeIf(boolean condition, IncrementalVerifier verifier) {
        try {
            if (condition) {
                verifier.close();
            }
        } catch (IOException e) {
            throw new AssertionError(e);
        }
    }
}
