package coop.sahkar.worker.draft;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Arrays;
import java.util.Random;
import org.junit.jupiter.api.Test;

class DraftSequenceTest {
    private static final int[] TEXT = {1, 2, 3, 4, 5, 6, 7, 8};

    private static void compute(DraftSequence line, int most, int guess) {
        int count = line.nextBatch(most).length;
        line.onComputed(count);
        line.appendDraft(guess, 90);
    }

    @Test
    void itReadsTheTextAndGoesOnFromThere() {
        DraftSequence line = new DraftSequence(Arrays.copyOf(TEXT, 3));
        assertThat(line.hasWork()).isFalse();
        line.setLookahead(2);
        compute(line, 2, 9); // not the end of the text yet: that says nothing
        assertThat(line.drafts().tokens()).isEmpty();
        compute(line, 2, 4);
        compute(line, 2, 9);
        assertThat(line.drafts().tokens()).containsExactly(4, 9);
        assertThat(line.drafts().confidences()).containsExactly(90, 90);
        assertThat(line.hasWork()).isFalse();
    }

    @Test
    void whatCameTrueStaysAndTheRestIsForgotten() {
        DraftSequence line = new DraftSequence(Arrays.copyOf(TEXT, 3));
        line.setLookahead(3);
        compute(line, 8, 4);
        compute(line, 8, 5);
        compute(line, 8, 9);
        line.commit(TEXT, 4);
        assertThat(line.drafts().tokens()).containsExactly(5, 9);
        line.commit(TEXT, 6);
        assertThat(line.drafts().tokens()).isEmpty();
        assertThat(line.cached()).isEqualTo(5);
        assertThat(line.nextBatch(8)).containsExactly(6);
    }

    @Test
    void theNextTurnKeepsWhatBothHaveInCommon() {
        DraftSequence line = new DraftSequence(TEXT);
        line.setLookahead(1);
        compute(line, 8, 10);
        line.reset(new int[] {1, 2, 3, 4, 11, 12});
        assertThat(line.nextBatch(8)).containsExactly(11, 12);
    }

    /** Whatever comes between, what the KV is said to hold is the text. */
    @Test
    void theKvNeverHoldsAnotherText() {
        for (int seed = 1; seed <= 300; seed++) {
            Random random = new Random(seed);
            int[] text = random.ints(200, 0, 3).toArray();
            int known = 1 + random.nextInt(20);
            DraftSequence line = new DraftSequence(Arrays.copyOf(text, known));
            int[] kv = new int[1000];
            int[] rows = {};
            int from = 0;
            boolean underWay = false;
            for (int step = 0; step < 300; step++) {
                switch (random.nextInt(3)) {
                    case 0 -> {
                        known = Math.min(text.length, known + 1 + random.nextInt(4));
                        line.commit(text, known);
                    }
                    case 1 -> line.setLookahead(random.nextInt(6));
                    default -> {
                        if (underWay) {
                            System.arraycopy(rows, 0, kv, from, rows.length);
                            line.onComputed(rows.length);
                            line.appendDraft(random.nextInt(3), 50);
                        } else if (line.hasWork()) {
                            rows = line.nextBatch(1 + random.nextInt(8));
                            from = line.cached();
                        }
                        underWay = !underWay && line.hasWork() && rows.length > 0;
                    }
                }
                int certain = Math.min(line.cached(), known);
                assertThat(Arrays.copyOf(kv, certain))
                        .as("seed %d, step %d", seed, step)
                        .isEqualTo(Arrays.copyOf(text, certain));
            }
        }
    }
}
