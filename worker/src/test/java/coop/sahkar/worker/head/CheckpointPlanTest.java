package coop.sahkar.worker.head;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.worker.stage.GenerationProfile;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class CheckpointPlanTest {
    /** Plans a prompt whose messages all have this many tokens. */
    private static List<Integer> plan(int tokens, int messageTokens) {
        return CheckpointPlan.of(
                IntStream.rangeClosed(1, tokens).toArray(), token -> token % messageTokens == 0);
    }

    @Test
    void theFirstMessageAndTheLastThreeGetCheckpoints() {
        assertThat(plan(95, 10)).containsExactly(10, 70, 80, 90);
    }

    @Test
    void theEndOfThePromptNeedsNone() {
        assertThat(plan(10, 10)).isEmpty();
    }

    @Test
    void aLongMessageGetsThemAtIntervals() {
        assertThat(plan(1_200, 1_100)).containsExactly(512, 1_024, 1_100);
        assertThat(plan(64_000, 100_000)).containsExactly(16_384, 32_768, 49_152);
    }

    @Test
    void noPromptGetsMoreThanAStageAccepts() {
        for (int tokens = 1; tokens < 70_000; tokens += 97) {
            assertThat(plan(tokens, 37).size())
                    .isLessThanOrEqualTo(GenerationProfile.MAX_CHECKPOINTS);
        }
    }
}
