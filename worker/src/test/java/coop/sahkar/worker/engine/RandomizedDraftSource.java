package coop.sahkar.worker.engine;

import coop.sahkar.worker.draft.DraftSource;
import coop.sahkar.worker.draft.DraftTokens;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.stage.FakeStage;
import java.util.Arrays;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * A fake draft model that knows the completion but is wrong at some positions. It delivers draft
 * tokens at random: immediately, late, or never, even while a generation waits for them.
 */
final class RandomizedDraftSource implements DraftSource {
    private static final long DRAFT_NANOS = TimeUnit.MICROSECONDS.toNanos(200);

    private final int[] text;
    private final int wrongEvery;
    private final int silentFrom;
    private final Random random;
    private final LongSupplier nanoClock;
    private final Runnable onDraftReady;
    private int committed;
    private int drafted;
    private long lastRequestNanos;

    RandomizedDraftSource(
            GenerationStart start, Random random, LongSupplier nanoClock, Runnable onDraftReady) {
        int[] prompt = start.prompt();
        int[] completion = FakeStage.completion(prompt, start.sampling().seed(), start.maxTokens());
        this.text = Arrays.copyOf(prompt, prompt.length + completion.length);
        System.arraycopy(completion, 0, text, prompt.length, completion.length);
        this.wrongEvery = 2 + random.nextInt(20);
        this.silentFrom = prompt.length + random.nextInt(2 * completion.length + 1);
        this.random = random;
        this.nanoClock = nanoClock;
        this.onDraftReady = onDraftReady;
    }

    @Override
    public DraftTokens draftsAfter(int[] tokens, int length) {
        committed = length;
        drafted = Math.max(drafted, committed);
        int[] drafts = new int[Math.min(text.length, drafted) - Math.min(text.length, committed)];
        for (int i = 0; i < drafts.length; i++) {
            int position = committed + i;
            drafts[i] = position % wrongEvery == 0 ? 1 + position % 60 : text[position];
        }
        int[] confidences = new int[drafts.length];
        Arrays.fill(confidences, random.nextInt(100));
        return new DraftTokens(drafts, confidences);
    }

    @Override
    public void requestDrafts(int lookahead, boolean notifyOnNext) {
        long now = nanoClock.getAsLong();
        int maxNewDrafts = (int) Math.min(lookahead, 1 + (now - lastRequestNanos) / DRAFT_NANOS);
        lastRequestNanos = now;
        if (committed >= silentFrom || lookahead == 0) {
            return;
        }
        drafted = Math.min(committed + lookahead, drafted + random.nextInt(maxNewDrafts + 1));
        if (notifyOnNext) {
            drafted = Math.max(drafted, committed + 1);
            this.onDraftReady.run();
        }
    }

    @Override
    public long nanosPerDraft() {
        return DRAFT_NANOS;
    }

    @Override
    public void close() {}
}
