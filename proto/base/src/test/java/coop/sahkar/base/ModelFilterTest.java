package coop.sahkar.base;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import java.util.Collections;
import java.util.List;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ModelFilterTest {
    private static final String QWEN = "Qwen3-8B-Q4_K_M@" + "ab12".repeat(16);
    private static final String LLAMA = "llama-3.3-70b@" + "cd34".repeat(16);

    @ParameterizedTest
    @ValueSource(
            strings = {
                "qwen3",
                " QWEN3-8b ",
                "qwen3:8b",
                "qwen3-8b-q4_k_m:latest",
                "qwen*q4*",
                "gemma; qwen,",
                "“qwen”, 'gemma'",
                "qwen3-8b-q4_k_m@ab12ab12"
            })
    void aListAllowsOrRefusesTheModelsThatItNames(String typed) {
        List<String> entries = ModelFilter.parseEntries(typed, UnaryOperator.identity());

        assertThat(List.of(QWEN, LLAMA))
                .filteredOn(new ModelFilter(entries, List.of())::allows)
                .containsExactly(QWEN);
        assertThat(List.of(QWEN, LLAMA))
                .filteredOn(new ModelFilter(List.of(), entries)::allows)
                .containsExactly(LLAMA);
    }

    @Test
    void aRefusalTakesPrecedence() {
        ModelFilter filter = new ModelFilter(List.of("qwen"), List.of("8b"));

        assertThat(filter.allows(QWEN)).isFalse();
        assertThat(List.of(QWEN, LLAMA)).filteredOn(filter::refuses).containsExactly(QWEN);
    }

    @Test
    void aPartOfANameDoesNotMatchTheDigest() {
        assertThat(new ModelFilter(List.of(), List.of("12")).allows(QWEN)).isTrue();
    }

    @ParameterizedTest
    @ValueSource(strings = {"qwen gemma", "<b>", " , "})
    void textThatCanMatchNoModelIsRefused(String typed) {
        assertThatIllegalArgumentException()
                .isThrownBy(() -> ModelFilter.parseEntries(typed, UnaryOperator.identity()))
                .withMessageContaining("model");
    }

    @Test
    void aWorkerCannotReportAnEndlessList() {
        assertThatIllegalArgumentException()
                .isThrownBy(() -> new ModelFilter(Collections.nCopies(33, "a"), List.of()));
    }
}
