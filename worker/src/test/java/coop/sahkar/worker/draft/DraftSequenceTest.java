package coop.sahkar.worker.draft;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Arrays;
import java.util.Random;
import org.junit.jupiter.api.Test;

class DraftSequenceTest {
    private static final int[] TEXT = {1, 2, 3, 4, 5, 6, 7, 8};

    private static void compute(DraftSequence sequence, int maxRows, int draftToken) {
        int count = sequence.nextBatch(maxRows).length;
        sequence.onComputed(count);
        sequence.appendDraft(draftToken, 90);
    }

    @Test
    void prefillsTheTextAndThenDrafts() {
        DraftSequence sequence = new DraftSequence(Arrays.copyOf(TEXT, 3));
        assertThat(sequence.hasWork()).isFalse();
        sequence.setLookahead(2);
        compute(sequence, 2, 9); // not at the end of the text yet, so this is no draft token
        assertThat(sequence.drafts().tokens()).isEmpty();
        compute(sequence, 2, 4);
        compute(sequence, 2, 9);
        assertThat(sequence.drafts().tokens()).containsExactly(4, 9);
        assertThat(sequence.drafts().confidences()).containsExactly(90, 90);
        assertThat(sequence.hasWork()).isFalse();
    }

    @Test
    void acceptedDraftsAreKeptAndRejectedOnesDropped() {
        DraftSequence sequence = new DraftSequence(Arrays.copyOf(TEXT, 3));
        sequence.setLookahead(3);
        compute(sequence, 8, 4);
        compute(sequence, 8, 5);
        compute(sequence, 8, 9);
        sequence.commit(TEXT, 4);
        assertThat(sequence.drafts().tokens()).containsExactly(5, 9);
        sequence.commit(TEXT, 6);
        assertThat(sequence.drafts().tokens()).isEmpty();
        assertThat(sequence.cached()).isEqualTo(5);
        assertThat(sequence.nextBatch(8)).containsExactly(6);
    }

    @Test
    void theNextTurnReusesTheSharedPrefix() {
        DraftSequence sequence = new DraftSequence(TEXT);
        sequence.setLookahead(1);
        compute(sequence, 8, 10);
        sequence.reset(new int[] {1, 2, 3, 4, 11, 12});
        assertThat(sequence.nextBatch(8)).containsExactly(11, 12);
    }

    /** In any interleaving, the positions reported as cached match the committed text. */
    @Test
    void theKvCacheAlwaysMatchesTheCommittedText() {
        for (int seed = 1; seed <= 300; seed++) {
            Random random = new Random(seed);
            int[] text = random.ints(200, 0, 3).toArray();
            int committed = 1 + random.nextInt(20);
            DraftSequence sequence = new DraftSequence(Arrays.copyOf(text, committed));
            int[] kv = new int[1000];
            int[] rows = {};
            int from = 0;
            boolean inFlight = false;
            for (int step = 0; step < 300; step++) {
                switch (random.nextInt(3)) {
                    case 0 -> {
                        committed = Math.min(text.length, committed + 1 + random.nextInt(4));
                        sequence.commit(text, committed);
                    }
                    case 1 -> sequence.setLookahead(random.nextInt(6));
                    default -> {
                        if (inFlight) {
                            System.arraycopy(rows, 0, kv, from, rows.length);
                            sequence.onComputed(rows.length);
                            sequence.appendDraft(random.nextInt(3), 50);
                        } else if (sequence.hasWork()) {
                            rows = sequence.nextBatch(1 + random.nextInt(8));
                            from = sequence.cached();
                        }
                        inFlight = !inFlight && sequence.hasWork() && rows.length > 0;
                    }
                }
                int certain = Math.min(sequence.cached(), committed);
                assertThat(Arrays.copyOf(kv, certain))
                        .as("seed %d, step %d", seed, step)
                        .isEqualTo(Arrays.copyOf(text, certain));
            }
        }
    }
}
