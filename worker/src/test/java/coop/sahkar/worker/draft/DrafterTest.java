package coop.sahkar.worker.draft;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Arrays;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class DrafterTest {
    private static final int[] NONE = {};
    private static final int MAX_DRAFTS = 15;

    private final int[] line = IntStream.range(100, 140).toArray();
    private final int[] other = IntStream.range(200, 240).toArray();
    private long now = 1;

    private static boolean isEndOfGeneration(int token) {
        return token < 0;
    }

    private static int[] joined(int[]... parts) {
        return Arrays.stream(parts).flatMapToInt(Arrays::stream).toArray();
    }

    /**
     * Returns the next draft tokens, advancing the clock for as long as the drafter chooses to
     * wait.
     */
    private int[] drafts(Drafter drafter, int[] text, int committed, int maxDrafts) {
        int[] drafts =
                drafter.nextDrafts(text, committed, maxDrafts, DrafterTest::isEndOfGeneration, now);
        while (drafts == null) {
            now += TimeUnit.MICROSECONDS.toNanos(100);
            drafts =
                    drafter.nextDrafts(
                            text, committed, maxDrafts, DrafterTest::isEndOfGeneration, now);
        }
        return drafts;
    }

    /**
     * Counts the round trips needed to generate the text from position {@code from}; each draft
     * token makes a round trip slower.
     */
    private int countRoundTrips(
            Drafter drafter, int[] text, int from, long networkMicros, long rowMicros) {
        int committed = from;
        int roundTrips = 0;
        while (committed < text.length) {
            int maxDrafts = Math.min(MAX_DRAFTS, text.length - committed - 1);
            int[] drafts = drafts(drafter, text, committed, maxDrafts);
            now +=
                    TimeUnit.MICROSECONDS.toNanos(
                            networkMicros + rowMicros * 3 + rowMicros * drafts.length);
            int accepted = 0;
            while (accepted < drafts.length && drafts[accepted] == text[committed + accepted]) {
                accepted++;
            }
            for (int i = 0; i <= accepted; i++) {
                boolean nextInFlight =
                        drafter.onToken(
                                committed + i, text[committed + i], (int) rowMicros * 3, now);
                assertThat(nextInFlight).isEqualTo(i < accepted);
            }
            committed += accepted + 1;
            roundTrips++;
        }
        return roundTrips;
    }

    @Test
    void draftsTheContinuationOfAnEarlierMatch() {
        Drafter drafter = new Drafter();
        int[] text = joined(line, other, Arrays.copyOf(line, 20));
        assertThat(drafter.nextDrafts(text, text.length, 4, DrafterTest::isEndOfGeneration, now))
                .isNotEmpty()
                .isEqualTo(Arrays.copyOfRange(line, 20, 20 + drafter.sentTotal()));
    }

    @Test
    void aLoopIsDraftedBeyondItsEnd() {
        int[] loop = IntStream.range(0, 400).map(i -> 100 + i % 4).toArray();
        assertThat(countRoundTrips(new Drafter(), loop, 20, 100_000, 1000)).isLessThan(380 / 8);
    }

    /** The tail has nothing to sample after the end of a generation. */
    @Test
    void anEndOfGenerationTokenIsNeverDrafted() {
        int[] text = joined(line, other, Arrays.copyOf(line, 20));
        assertThat(
                        new Drafter()
                                .nextDrafts(
                                        text,
                                        text.length,
                                        MAX_DRAFTS,
                                        token -> token == line[21],
                                        now))
                .containsExactly(line[20]);
        assertThat(
                        new Drafter()
                                .nextDrafts(
                                        text,
                                        text.length,
                                        MAX_DRAFTS,
                                        token -> token == line[20],
                                        now))
                .isEmpty();
    }

    @Test
    void noDraftsWithoutCapacityOrWhenDisabled() {
        int[] text = joined(line, other, Arrays.copyOf(line, 20));
        assertThat(
                        new Drafter()
                                .nextDrafts(
                                        text, text.length, 0, DrafterTest::isEndOfGeneration, now))
                .isEmpty();
        assertThat(
                        new Drafter(text, line, true)
                                .nextDrafts(
                                        text,
                                        text.length,
                                        MAX_DRAFTS,
                                        DrafterTest::isEndOfGeneration,
                                        now))
                .isEmpty();
    }

    @Test
    void aTextThatNeverRepeatsHasNoDrafts() {
        Drafter drafter = new Drafter();
        int[] text = new Random(1).ints(2000, 0, 30_000).toArray();
        assertThat(countRoundTrips(drafter, text, 10, 0, 1000)).isEqualTo(1990);
        assertThat(drafter.sentTotal()).isZero();
    }

    @Test
    void stopsDraftingWhenDraftsAreRejected() {
        Random random = new Random(2);
        // Every trigram has occurred before, but the token that follows it is random.
        int[] text = random.ints(5000, 0, 6).toArray();
        Drafter drafter = new Drafter();
        countRoundTrips(drafter, text, 10, 0, 1000);
        assertThat(drafter.sentTotal()).isLessThan(5000 / 20);
    }

    @Test
    void anEditedTextTakesFewRoundTripsAndFewerAtHighLatency() {
        int[] file = new Random(3).ints(800, 0, 30_000).toArray();
        int[] edited = file.clone();
        for (int i = 50; i < edited.length; i += 100) {
            edited[i] = 30_000 + i;
        }
        int[] text = joined(file, new int[] {40_000}, edited);
        int near = countRoundTrips(new Drafter(), text, 801, 0, 1000);
        int far = countRoundTrips(new Drafter(), text, 801, 100_000, 1000);
        assertThat(near).isLessThan(800 / 4);
        assertThat(far).isLessThan(800 / 8).isLessThanOrEqualTo(near);
    }

    @Test
    void aPredictedOutputIsDraftedFromTheFirstToken() {
        int[] text = joined(line, other);
        int[] drafts = drafts(new Drafter(line, other, false), text, line.length, MAX_DRAFTS);
        assertThat(drafts).isNotEmpty().isEqualTo(Arrays.copyOf(other, drafts.length));
        assertThat(
                        new Drafter(line, NONE, false)
                                .nextDrafts(
                                        text,
                                        line.length,
                                        MAX_DRAFTS,
                                        DrafterTest::isEndOfGeneration,
                                        now))
                .isEmpty();
    }

    @Test
    void discardedDraftsAreNotReliedOn() {
        Drafter drafter = new Drafter();
        int[] text = joined(line, line);
        int committed = line.length + 10;
        assertThat(
                        drafter.nextDrafts(
                                text, committed, MAX_DRAFTS, DrafterTest::isEndOfGeneration, now))
                .isNotEmpty();
        drafter.discardDrafts();
        assertThat(drafter.onToken(committed, text[committed], 0, 1)).isFalse();
    }

    /** A draft model with a fixed time per token that is periodically wrong. */
    private class FakeDraftModel implements DraftSource {
        private final int[] text;
        private final long draftNanos;
        private final int wrongEvery;
        private int committed;
        private int drafted;
        private int lookahead;
        private long lastDraftNanos;
        private int computed;
        private boolean closed;

        /**
         * Creates a model that drafts the given text.
         *
         * @param wrongEvery the interval between wrong draft tokens
         */
        FakeDraftModel(int[] text, long draftMicros, int wrongEvery) {
            this.text = text;
            this.draftNanos = TimeUnit.MICROSECONDS.toNanos(draftMicros);
            this.wrongEvery = wrongEvery;
        }

        /** Produces, one at a time, the draft tokens that are due since the last call. */
        private void catchUp() {
            while (drafted - committed < lookahead
                    && drafted < text.length
                    && now - lastDraftNanos >= draftNanos) {
                drafted++;
                computed++;
                lastDraftNanos += draftNanos;
            }
            if (drafted - committed >= lookahead) {
                lastDraftNanos = now;
            }
        }

        private boolean isWrong(int position) {
            return position % wrongEvery == 0;
        }

        @Override
        public DraftTokens draftsAfter(int[] tokens, int length) {
            catchUp();
            for (int i = committed; i < Math.min(length, drafted); i++) {
                if (isWrong(i)) {
                    drafted = length; // later drafts followed a rejected token
                    lastDraftNanos = now;
                }
            }
            committed = length;
            drafted = Math.max(drafted, committed);
            int[] draftTokens =
                    IntStream.range(committed, drafted)
                            .map(i -> isWrong(i) ? 50_000 : text[i])
                            .toArray();
            return new DraftTokens(
                    draftTokens, IntStream.range(committed, drafted).map(_ -> 80).toArray());
        }

        @Override
        public void requestDrafts(int count, boolean notifyOnNext) {
            catchUp();
            lookahead = count;
        }

        @Override
        public long nanosPerDraft() {
            return draftNanos;
        }

        @Override
        public void close() {
            closed = true;
        }
    }

    /**
     * Returns the time to generate the text, in milliseconds. Without drafts a token takes 5 or 105
     * ms, depending on the network latency.
     */
    private long generationMillis(FakeDraftModel model, int[] text, long networkMicros) {
        Drafter drafter = new Drafter();
        drafter.setDraftSource(model);
        long startNanos = now;
        countRoundTrips(drafter, text, 10, networkMicros, 1500);
        drafter.close();
        assertThat(model.closed).isTrue();
        return TimeUnit.NANOSECONDS.toMillis(now - startNanos);
    }

    @Test
    void waitsForTheDraftModelAtHighLatency() {
        int[] text = new Random(4).ints(1010, 0, 30_000).toArray();
        long plain = 1000 * 105;
        assertThat(generationMillis(new FakeDraftModel(text, 8000, 5), text, 100_000))
                .isLessThan(plain * 2 / 5);
        assertThat(generationMillis(new FakeDraftModel(text, 8000, 2), text, 100_000))
                .isLessThan(plain * 3 / 4);
    }

    @Test
    void aDraftModelThatIsSlowOrWrongCostsLittle() {
        int[] text = new Random(5).ints(1010, 0, 30_000).toArray();
        long plain = 1000 * 5;
        FakeDraftModel slow = new FakeDraftModel(text, 20_000, 5);
        assertThat(generationMillis(slow, text, 500)).isLessThan(plain * 11 / 10);
        assertThat(slow.computed).isLessThan(1000 / 4);
        assertThat(generationMillis(new FakeDraftModel(text, 500, 1), text, 500))
                .isLessThan(plain * 11 / 10);
    }

    /** The model may have stopped, or its device may be busy. */
    @Test
    void doesNotWaitForeverForAStalledDraftModel() {
        int[] text = new Random(6).ints(110, 0, 30_000).toArray();
        FakeDraftModel model =
                new FakeDraftModel(text, 8000, 1000) {
                    @Override
                    public DraftTokens draftsAfter(int[] tokens, int length) {
                        return length < 60 ? super.draftsAfter(tokens, length) : DraftTokens.NONE;
                    }
                };
        assertThat(generationMillis(model, text, 100_000)).isLessThan(100 * 105 * 2);
    }
}
