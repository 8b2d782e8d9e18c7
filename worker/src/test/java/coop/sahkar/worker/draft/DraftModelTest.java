package coop.sahkar.worker.draft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.KvCacheFullException;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageLostException;
import coop.sahkar.worker.stage.TokenLogprob;
import coop.sahkar.worker.stage.Vocabulary;
import coop.sahkar.worker.warmup.ArithmeticStage;
import java.lang.foreign.Arena;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Uses arithmetic draft models, whose draft tokens can be computed independently. */
class DraftModelTest {
    private static final int BLOCKS = 2;
    private static final int CELLS = 600;
    private static final int ROWS = 8;
    private static final int SEQUENCES = 4 * DraftModel.SEQUENCES;
    private static final Sampling GREEDY = Sampling.builder().build();
    private static final int[] TEXT = IntStream.range(0, 100).map(i -> 1 + i * i % 50).toArray();

    private static final DraftModel.Pairing PAIRING =
            new DraftModel.Pairing(new Numbers(), ChatTemplate.none(), 100_000);

    private final Semaphore notifications = new Semaphore(0);
    private DraftModel model = started(CELLS, false);

    private static Stage stage(int cells, boolean recurrent) {
        return new ArithmeticStage(
                ArithmeticStage.shape(new Span(0, BLOCKS), BLOCKS, cells, SEQUENCES, ROWS),
                recurrent) {
            @Override
            public void compute(BatchInput rows) throws StageException {
                if (distinctCells() + rows.count() > cells) {
                    throw new KvCacheFullException("no room");
                }
                super.compute(rows);
            }
        };
    }

    private static DraftModel started(int cells, boolean recurrent) {
        DraftModel created =
                new DraftModel(
                        "test",
                        () -> new LoadedStage(stage(cells, recurrent), new Numbers()),
                        PAIRING,
                        TestDefaults.TIME);
        created.launch();
        created.ready().join();
        return created;
    }

    private record Numbers() implements Vocabulary {
        @Override
        public int size() {
            return ArithmeticStage.VOCABULARY_SIZE;
        }

        @Override
        public int[] tokenize(String text, boolean addSpecial, boolean parseSpecial) {
            throw new UnsupportedOperationException();
        }

        @Override
        public byte[] piece(int token) {
            return new byte[0];
        }

        @Override
        public boolean isEndOfGeneration(int token) {
            return false;
        }
    }

    @ParameterizedTest
    @CsvSource({
        "COMPUTE_ERROR, broken",
        "GPU_LOST, broken",
        "BUG, 'internal error: java.lang.IllegalStateException: broken'"
    })
    void aFailedBatchIsReportedAndGenerationsContinueWithoutDrafts(Fault fault, String reason)
            throws Exception {
        BrokenStage stage = new BrokenStage(fault);
        DraftModel failing =
                new DraftModel(
                        "test",
                        () -> new LoadedStage(stage, new Numbers()),
                        PAIRING,
                        TestDefaults.TIME);
        try (failing) {
            failing.launch();
            failing.ready().get(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS);
            Drafter drafter = new Drafter();
            failing.attach(new SessionId(1, 2), TEXT, GREEDY, 0, drafter, notifications::release);
            drafter.model().draftsAfter(TEXT, TEXT.length);
            drafter.model().requestDrafts(1, true);
            stage.headWaits.complete(null);
            assertThat(failing.failure().get(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS))
                    .isEqualTo(reason);
            assertThat(notifications.tryAcquire(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS))
                    .as("the waiting head is woken")
                    .isTrue();
            assertThat(failing.stopped()).isDone();
            Drafter later = new Drafter();
            failing.attach(new SessionId(1, 3), TEXT, GREEDY, 0, later, notifications::release);
            assertThat(later.model()).isSameAs(DraftSource.NONE);
        }
    }

    enum Fault {
        COMPUTE_ERROR,
        GPU_LOST,
        BUG
    }

    private static final class BrokenStage extends ArithmeticStage {
        final CompletableFuture<Void> headWaits = new CompletableFuture<>();
        private final Fault fault;

        BrokenStage(Fault fault) {
            super(shape(new Span(0, BLOCKS), BLOCKS, CELLS, SEQUENCES, ROWS));
            this.fault = fault;
        }

        @Override
        public void compute(BatchInput rows) throws StageException {
            headWaits.join();
            switch (fault) {
                case COMPUTE_ERROR -> throw new StageException("broken");
                case GPU_LOST -> throw new StageLostException("broken");
                case BUG -> throw new IllegalStateException("broken");
            }
        }
    }

    /** Returns the greedy continuation of a text. */
    private static int[] greedyTokens(int[] text, int count) throws StageException {
        int[] all = Arrays.copyOf(text, text.length + count);
        try (Stage stage = stage(CELLS, false);
                Arena arena = Arena.ofConfined()) {
            BatchInput rows = new BatchInput(arena, 1, ArithmeticStage.WIDTH);
            for (int at = 0; at < all.length - 1; at++) {
                rows.clear();
                rows.add(all[at], at, 0, true);
                stage.compute(rows);
                if (at + 1 >= text.length) {
                    all[at + 1] =
                            TokenLogprob.of(stage.logits(0), ArithmeticStage.VOCABULARY_SIZE, 0, 1)
                                    .getLast()
                                    .token();
                }
            }
        }
        return Arrays.copyOfRange(all, text.length, all.length);
    }

    /** Attaches a drafter and returns the draft source that the model gives it. */
    private DraftSource attach(SessionId session, int[] text, long retainMillis) {
        Drafter drafter = new Drafter();
        model.attach(session, text, GREEDY, retainMillis, drafter, notifications::release);
        return drafter.model();
    }

    /** Waits for {@code count} draft tokens; any further ones are dropped. */
    private int[] awaitDrafts(DraftSource source, int[] text, int count)
            throws InterruptedException {
        DraftTokens drafts = source.draftsAfter(text, text.length);
        while (drafts.count() < count) {
            source.requestDrafts(count, true);
            drafts = source.draftsAfter(text, text.length);
            if (drafts.count() < count) {
                assertThat(notifications.tryAcquire(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS))
                        .isTrue();
            }
        }
        return drafts.first(count);
    }

    @AfterEach
    void closeModel() {
        model.close();
    }

    @Test
    void draftsGreedilyAndContinuesFromCommittedTokens() throws Exception {
        DraftSource source = attach(new SessionId(1, 1), TEXT, 0);
        assertThat(awaitDrafts(source, TEXT, 5)).isEqualTo(greedyTokens(TEXT, 5));
        int[] other = Arrays.copyOf(TEXT, TEXT.length + 2);
        other[TEXT.length] = greedyTokens(TEXT, 1)[0];
        other[TEXT.length + 1] = 7;
        assertThat(awaitDrafts(source, other, 4)).isEqualTo(greedyTokens(other, 4));
        assertThat(source.nanosPerDraft()).isPositive();
    }

    /** Tokens are committed while the model computes, and trees alternate with single lines. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void theCacheFollowsAnyMixOfAcceptedAndRejectedDrafts(boolean recurrent) throws Exception {
        model.close();
        model = started(CELLS, recurrent);
        Random random = new Random(1);
        int[] text = Arrays.copyOf(TEXT, 20);
        for (int turn = 0; turn < 3; turn++) {
            DraftSource source = attach(new SessionId(1, 1), text, 60_000);
            for (int step = 0; step < 30; step++) {
                int[] drafts = awaitDrafts(source, text, 3);
                assertThat(drafts)
                        .as("turn %d, step %d", turn, step)
                        .isEqualTo(greedyTokens(text, 3));
                Objects.requireNonNull(source.tree()).requestTree(0.05);
                int accepted = random.nextInt(4);
                int[] added =
                        accepted == 0
                                ? new int[] {1 + random.nextInt(50)}
                                : Arrays.copyOf(drafts, accepted);
                text = IntStream.concat(Arrays.stream(text), Arrays.stream(added)).toArray();
            }
            source.close();
            text = Arrays.copyOf(text, text.length - 5);
        }
    }

    @Test
    void sessionsBeyondTheSequenceLimitGetNoDrafts() throws Exception {
        for (int i = 0; i < DraftModel.SEQUENCES; i++) {
            int[] text = Arrays.copyOfRange(TEXT, i, 60);
            DraftSource source = attach(new SessionId(1, i), text, 0);
            assertThat(awaitDrafts(source, text, 3)).isEqualTo(greedyTokens(text, 3));
        }
        DraftSource overLimit = attach(new SessionId(2, 2), TEXT, 0);
        assertThat(overLimit).isSameAs(DraftSource.NONE);
    }

    /** The cached prefixes of finished chats are evicted. */
    @Test
    void aFullCacheEvictsFinishedSessions() throws Exception {
        model.close();
        model = started(220, false);
        for (int i = 0; i < 6; i++) {
            DraftSource source = attach(new SessionId(1, i), TEXT, 60_000);
            assertThat(awaitDrafts(source, TEXT, 3)).isEqualTo(greedyTokens(TEXT, 3));
            source.close();
        }
    }

    /** The model reads the first 16th of its window, and the end of the text. */
    @Test
    void aTextBeyondTheCacheIsDraftedFromAWindow() throws Exception {
        int window = CELLS - DraftModel.TREE_CELLS;
        int[] all = new Random(1).ints(100_000 + window, 1, 50).toArray();
        DraftSource source = attach(new SessionId(1, 1), Arrays.copyOf(all, 100_000), 0);
        for (int length = 100_000; length <= all.length; length += 43) {
            int omitted = Math.ceilDiv(length - 1 - window, window / 2) * (window / 2);
            int[] read =
                    IntStream.range(0, length - omitted)
                            .map(i -> all[i < window / 16 ? i : i + omitted])
                            .toArray();
            assertThat(awaitDrafts(source, Arrays.copyOf(all, length), 3))
                    .as("after %d tokens", length)
                    .isEqualTo(greedyTokens(read, 3));
        }
    }

    @Test
    void longTextsShareTheCacheWithSmallerWindows() throws Exception {
        int[] text = new Random(1).ints(2_000, 1, 50).toArray();
        List<DraftSource> sources =
                IntStream.range(0, DraftModel.SEQUENCES)
                        .mapToObj(i -> attach(new SessionId(1, i), text, 0))
                        .toList();
        for (int count = 1; count <= 3; count++) {
            for (DraftSource source : sources) {
                assertThat(awaitDrafts(source, text, count)).hasSize(count);
            }
        }
    }

    @Test
    void closingTheModelLeavesNoSessionWaiting() throws Exception {
        DraftSource source = attach(new SessionId(1, 1), TEXT, 0);
        assertThat(awaitDrafts(source, TEXT, 1)).hasSize(1);
        model.close();
        assertThat(source.nanosPerDraft()).isZero();
    }

    @Test
    void reportsALoadFailure() {
        DraftModel broken =
                new DraftModel(
                        "broken",
                        () -> {
                            throw new StageException("no such file");
                        },
                        PAIRING,
                        TestDefaults.TIME);
        broken.launch();
        assertThatThrownBy(() -> broken.ready().join()).hasRootCauseMessage("no such file");
    }
}
