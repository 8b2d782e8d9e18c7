package coop.sahkar.worker.draft;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Arrays;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class DrafterTest {
    private static final int[] NONE = {};
    private static final int MOST = 15;

    private final int[] line = IntStream.range(100, 140).toArray();
    private final int[] other = IntStream.range(200, 240).toArray();
    private long now = 1;

    private static boolean goesOn(int token) {
        return token < 0;
    }

    private static int[] joined(int[]... parts) {
        return Arrays.stream(parts).flatMapToInt(Arrays::stream).toArray();
    }

    /** What it sends, once it has waited for it as long as it wants to. */
    private int[] drafts(Drafter drafter, int[] text, int known, int most) {
        int[] drafts = drafter.nextDrafts(text, known, most, DrafterTest::goesOn, now);
        while (drafts == null) {
            now += TimeUnit.MICROSECONDS.toNanos(100);
            drafts = drafter.nextDrafts(text, known, most, DrafterTest::goesOn, now);
        }
        return drafts;
    }

    /** The trips that a text takes behind its first tokens, where one with drafts costs more. */
    private int trips(Drafter drafter, int[] text, int from, long networkMicros, long rowMicros) {
        int known = from;
        int trips = 0;
        while (known < text.length) {
            int most = Math.min(MOST, text.length - known - 1);
            int[] drafts = drafts(drafter, text, known, most);
            now +=
                    TimeUnit.MICROSECONDS.toNanos(
                            networkMicros + rowMicros * 3 + rowMicros * drafts.length);
            int right = 0;
            while (right < drafts.length && drafts[right] == text[known + right]) {
                right++;
            }
            for (int i = 0; i <= right; i++) {
                boolean inTheRing =
                        drafter.onToken(known + i, text[known + i], (int) rowMicros * 3, now);
                assertThat(inTheRing).isEqualTo(i < right);
            }
            known += right + 1;
            trips++;
        }
        return trips;
    }

    @Test
    void whatFollowedTheSameTokensBeforeIsTheDraft() {
        Drafter drafter = new Drafter();
        int[] text = joined(line, other, Arrays.copyOf(line, 20));
        assertThat(drafter.nextDrafts(text, text.length, 4, DrafterTest::goesOn, now))
                .isNotEmpty()
                .isEqualTo(Arrays.copyOfRange(line, 20, 20 + drafter.sentTotal()));
    }

    @Test
    void aLoopIsGuessedBeyondItsEnd() {
        int[] loop = IntStream.range(0, 400).map(i -> 100 + i % 4).toArray();
        assertThat(trips(new Drafter(), loop, 20, 100_000, 1000)).isLessThan(380 / 8);
    }

    /** Behind the end of an answer the tail has nothing to choose. */
    @Test
    void whatEndsAnAnswerIsNoDraft() {
        int[] text = joined(line, other, Arrays.copyOf(line, 20));
        assertThat(
                        new Drafter()
                                .nextDrafts(
                                        text, text.length, MOST, token -> token == line[21], now))
                .containsExactly(line[20]);
        assertThat(
                        new Drafter()
                                .nextDrafts(
                                        text, text.length, MOST, token -> token == line[20], now))
                .isEmpty();
    }

    @Test
    void thereIsNoneWithoutRoomOrWhereNobodyWantsAny() {
        int[] text = joined(line, other, Arrays.copyOf(line, 20));
        assertThat(new Drafter().nextDrafts(text, text.length, 0, DrafterTest::goesOn, now))
                .isEmpty();
        assertThat(
                        new Drafter(text, line, true)
                                .nextDrafts(text, text.length, MOST, DrafterTest::goesOn, now))
                .isEmpty();
    }

    @Test
    void aTextThatNeverRepeatsHasNone() {
        Drafter drafter = new Drafter();
        int[] text = new Random(1).ints(2000, 0, 30_000).toArray();
        assertThat(trips(drafter, text, 10, 0, 1000)).isEqualTo(1990);
        assertThat(drafter.sentTotal()).isZero();
    }

    @Test
    void whereGuessesTurnOutWrongItStops() {
        Random random = new Random(2);
        // Every three tokens were seen before, and what follows them is anybody's guess.
        int[] text = random.ints(5000, 0, 6).toArray();
        Drafter drafter = new Drafter();
        trips(drafter, text, 10, 0, 1000);
        assertThat(drafter.sentTotal()).isLessThan(5000 / 20);
    }

    @Test
    void anEditedTextComesInFewTripsFewerWhereTheNetworkTakesLong() {
        int[] file = new Random(3).ints(800, 0, 30_000).toArray();
        int[] edited = file.clone();
        for (int i = 50; i < edited.length; i += 100) {
            edited[i] = 30_000 + i;
        }
        int[] text = joined(file, new int[] {40_000}, edited);
        int near = trips(new Drafter(), text, 801, 0, 1000);
        int far = trips(new Drafter(), text, 801, 100_000, 1000);
        assertThat(near).isLessThan(800 / 4);
        assertThat(far).isLessThan(800 / 8).isLessThanOrEqualTo(near);
    }

    @Test
    void aPredictionIsGuessedFromTheFirstTokenOn() {
        int[] text = joined(line, other);
        int[] drafts = drafts(new Drafter(line, other, false), text, line.length, MOST);
        assertThat(drafts).isNotEmpty().isEqualTo(Arrays.copyOf(other, drafts.length));
        assertThat(
                        new Drafter(line, NONE, false)
                                .nextDrafts(text, line.length, MOST, DrafterTest::goesOn, now))
                .isEmpty();
    }

    @Test
    void whatWasForgottenIsNotRelied() {
        Drafter drafter = new Drafter();
        int[] text = joined(line, line);
        int known = line.length + 10;
        assertThat(drafter.nextDrafts(text, known, MOST, DrafterTest::goesOn, now)).isNotEmpty();
        drafter.discardDrafts();
        assertThat(drafter.onToken(known, text[known], 0, 1)).isFalse();
    }

    /** A draft model that takes its time and is wrong now and then. */
    private class Model implements DraftSource {
        private final int[] text;
        private final long eachNanos;
        private final int wrongEvery;
        private int known;
        private int made;
        private int ahead;
        private long madeNanos;
        private int computed;
        private boolean closed;

        /**
         * @param wrongEvery every so many tokens it would say something else
         */
        Model(int[] text, long eachMicros, int wrongEvery) {
            this.text = text;
            this.eachNanos = TimeUnit.MICROSECONDS.toNanos(eachMicros);
            this.wrongEvery = wrongEvery;
        }

        /** What was made since it was asked last, one after the other. */
        private void goOn() {
            while (made - known < ahead && made < text.length && now - madeNanos >= eachNanos) {
                made++;
                computed++;
                madeNanos += eachNanos;
            }
            if (made - known >= ahead) {
                madeNanos = now;
            }
        }

        private boolean wrong(int position) {
            return position % wrongEvery == 0;
        }

        @Override
        public DraftTokens draftsAfter(int[] tokens, int nowKnown) {
            goOn();
            for (int i = known; i < Math.min(nowKnown, made); i++) {
                if (wrong(i)) {
                    made = nowKnown; // it went on from what is not there
                    madeNanos = now;
                }
            }
            known = nowKnown;
            made = Math.max(made, known);
            int[] guesses =
                    IntStream.range(known, made).map(i -> wrong(i) ? 50_000 : text[i]).toArray();
            return new DraftTokens(guesses, IntStream.range(known, made).map(_ -> 80).toArray());
        }

        @Override
        public void requestDrafts(int guesses, boolean tell) {
            goOn();
            ahead = guesses;
        }

        @Override
        public long nanosPerDraft() {
            return eachNanos;
        }

        @Override
        public void close() {
            closed = true;
        }
    }

    /** How long a new text of a thousand tokens takes, in milliseconds; plain, 8 or 105 a token. */
    private long millis(Model model, int[] text, long networkMicros) {
        Drafter drafter = new Drafter();
        drafter.setDraftSource(model);
        long began = now;
        trips(drafter, text, 10, networkMicros, 1500);
        drafter.close();
        assertThat(model.closed).isTrue();
        return TimeUnit.NANOSECONDS.toMillis(now - began);
    }

    @Test
    void aDraftModelIsWaitedForWhereTheNetworkTakesLong() {
        int[] text = new Random(4).ints(1010, 0, 30_000).toArray();
        long plain = 1000 * 105;
        assertThat(millis(new Model(text, 8000, 5), text, 100_000)).isLessThan(plain * 2 / 5);
        assertThat(millis(new Model(text, 8000, 2), text, 100_000)).isLessThan(plain * 3 / 4);
    }

    @Test
    void aDraftModelThatIsSlowOrWrongCostsLittle() {
        int[] text = new Random(5).ints(1010, 0, 30_000).toArray();
        long plain = 1000 * 5;
        Model slow = new Model(text, 20_000, 5);
        assertThat(millis(slow, text, 500)).isLessThan(plain * 11 / 10);
        assertThat(slow.computed).isLessThan(1000 / 4);
        assertThat(millis(new Model(text, 500, 1), text, 500)).isLessThan(plain * 11 / 10);
    }

    /** It may have ended, or what it runs on may be busy with something else. */
    @Test
    void aDraftModelThatHasStoppedIsNotWaitedForForEver() {
        int[] text = new Random(6).ints(110, 0, 30_000).toArray();
        Model model =
                new Model(text, 8000, 1000) {
                    @Override
                    public DraftTokens draftsAfter(int[] tokens, int nowKnown) {
                        return nowKnown < 60
                                ? super.draftsAfter(tokens, nowKnown)
                                : DraftTokens.NONE;
                    }
                };
        assertThat(millis(model, text, 100_000)).isLessThan(100 * 105 * 2);
    }
}
