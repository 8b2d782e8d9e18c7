package coop.sahkar.coordinator.cost;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import org.junit.jupiter.api.Test;

class CorrectionTest {
    @Test
    void slowWeightsInShortChatsDoNotMakeLongPromptsSeemSlow() {
        StageTime estimate = new StageTime(1e6, 1e5, 1e6, 1e4, 1e4, 512);
        StageTime measured = new StageTime(30e6, 0, 30e6, 1e6, 0, 512);

        StageTime corrected =
                Correction.of(measured, estimate, new Turn(0, 500, 100)).apply(estimate);

        assertThat(corrected.rowAttention()).isEqualTo(estimate.rowAttention());
        assertThat(corrected.prefill(500)).isCloseTo(measured.prefill(500), within(1.0));
        assertThat(corrected.decode()).isCloseTo(measured.decode(), within(1.0));
    }
}
