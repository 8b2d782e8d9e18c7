package coop.sahkar.worker.engine;

import coop.sahkar.worker.draft.DraftSource;
import coop.sahkar.worker.draft.DraftTokens;
import coop.sahkar.worker.head.GenerationStart;
import java.util.Arrays;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * A draft model that knows the answer, is wrong at some places, and makes its guesses whenever it
 * likes: at once, late, or never though somebody waits.
 */
final class GuessedAnswer implements DraftSource {
    private static final long EACH_NANOS = TimeUnit.MICROSECONDS.toNanos(200);

    private final int[] text;
    private final int wrongEvery;
    private final int silentFrom;
    private final Random random;
    private final LongSupplier nanoClock;
    private final Runnable more;
    private int known;
    private int made;
    private long askedNanos;

    GuessedAnswer(GenerationStart start, Random random, LongSupplier nanoClock, Runnable more) {
        int[] prompt = start.prompt();
        int[] answer = FakeStage.answer(prompt, start.sampling().seed(), start.maxTokens());
        this.text = Arrays.copyOf(prompt, prompt.length + answer.length);
        System.arraycopy(answer, 0, text, prompt.length, answer.length);
        this.wrongEvery = 2 + random.nextInt(20);
        this.silentFrom = prompt.length + random.nextInt(2 * answer.length + 1);
        this.random = random;
        this.nanoClock = nanoClock;
        this.more = more;
    }

    @Override
    public DraftTokens draftsAfter(int[] tokens, int nowKnown) {
        known = nowKnown;
        made = Math.max(made, known);
        int[] guesses = new int[Math.min(text.length, made) - Math.min(text.length, known)];
        for (int i = 0; i < guesses.length; i++) {
            int position = known + i;
            guesses[i] = position % wrongEvery == 0 ? 1 + position % 60 : text[position];
        }
        int[] signs = new int[guesses.length];
        Arrays.fill(signs, random.nextInt(100));
        return new DraftTokens(guesses, signs);
    }

    @Override
    public void requestDrafts(int ahead, boolean tell) {
        long now = nanoClock.getAsLong();
        int more = (int) Math.min(ahead, 1 + (now - askedNanos) / EACH_NANOS);
        askedNanos = now;
        if (known >= silentFrom || ahead == 0) {
            return;
        }
        made = Math.min(known + ahead, made + random.nextInt(more + 1));
        if (tell) {
            made = Math.max(made, known + 1);
            this.more.run();
        }
    }

    @Override
    public long nanosPerDraft() {
        return EACH_NANOS;
    }

    @Override
    public void close() {}
}
