package coop.sahkar.model.capacity;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class WellKnownModelsTest {
    private static final long GB = 1_000_000_000;

    private static Candidate model(String name) {
        return WellKnownModels.ALL.stream()
                .filter(model -> model.name().equals(name))
                .findFirst()
                .orElseThrow();
    }

    @Test
    void everyModelNeedsItsFileAndLittleMore() {
        assertThat(WellKnownModels.ALL)
                .allSatisfy(model ->
                        assertThat(model.size().neededBytes())
                                .as(model.name())
                                .isBetween(
                                        model.fileBytes(), model.fileBytes() * 21 / 20 + 10 * GB));
    }

    @Test
    void theLargestPartFollowsFromTheArchitecturesSplitPoints() {
        ModelSize reranker = model("Qwen3-Reranker-0.6B").size();

        assertThat(reranker.unitBytes()).as("it runs whole").isEqualTo(reranker.neededBytes());
        assertThat(model("DeepSeek-V4-Flash").size().unitBytes()).isBetween(10 * GB, 13 * GB);
        assertThat(model("GLM-5.2").size().unitBytes()).isBetween(23 * GB, 27 * GB);
    }

    @Test
    void aHeadHoldsTheProjector() {
        Candidate mistral = model("Mistral-Small-3.2-24B-Instruct-2506");

        assertThat(mistral.size().unitBytes()).isGreaterThan(2 * GB);
    }
}
