package coop.sahkar.deploy.cli.model;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.cli.model.DraftSuggestion.Model;
import java.util.List;
import org.junit.jupiter.api.Test;

class DraftSuggestionTest {
    private static final long GB = 1_000_000_000;
    private static final Model LARGE = new Model("large", "qwen3moe", 151_936, 18 * GB, false);
    private static final Model SMALL = new Model("small", "qwen3", 151_936, GB / 2, false);

    @Test
    void aPairInThePoolIsSuggestedWhicheverWasPublishedLast() {
        assertThat(DraftSuggestion.of(LARGE, List.of(SMALL)))
                .get()
                .asString()
                .endsWith("Run 'sahkar models draft large small'.");
        assertThat(DraftSuggestion.of(SMALL, List.of(LARGE)))
                .isEqualTo(DraftSuggestion.of(LARGE, List.of(SMALL)));
    }

    @Test
    void otherwiseTheSmallestOfTheFamilyIsNamed() {
        Model foreign = new Model("foreign", "qwen3", 32_000, GB / 10, false);

        assertThat(DraftSuggestion.of(LARGE, List.of(foreign)))
                .get()
                .asString()
                .startsWith("Qwen3-0.6B can draft tokens for large");
        assertThat(
                        DraftSuggestion.of(
                                new Model("next", "qwen35", 248_320, 16 * GB, false), List.of()))
                .get()
                .asString()
                .startsWith("Qwen3.5-0.8B");
    }

    @Test
    void aSmallModelOrOneWithADraftModelGetsNoAdvice() {
        assertThat(DraftSuggestion.of(SMALL, List.of())).isEmpty();
        assertThat(
                        DraftSuggestion.of(
                                new Model("large", "qwen3", 151_936, 18 * GB, true),
                                List.of(SMALL)))
                .isEmpty();
    }
}
