package coop.sahkar.worker.external;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.worker.external.api.EngineModel;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class ModelIdentityTest {
    private static ModelIdentity named(String name) {
        return ModelIdentity.of(new EngineModel(name, "", "", Optional.empty(), Map.of()));
    }

    @ParameterizedTest
    @CsvSource({
        "qwen3-8b, qwen3:8b, true",
        "qwen3-8b, qwen3:8b-q4_K_M, true",
        "qwen3-8b, Qwen/Qwen3-8B, true",
        "qwen3-8b, hf.co/Qwen/Qwen3-8B-GGUF:Q8_0, true",
        "qwen3-8b, C:\\models\\Qwen3-8B-Q4_K_M.gguf, true",
        "llama-3.1-8b, llama3.1-8b:latest, true",
        "qwen3-8b, qwen3:14b, false",
        "qwen3-8b, Qwen/Qwen3-8B-Base, false",
        "qwen3-8b, someone/qwen3-8b-abliterated, false",
        "model, model.gguf, false"
    })
    void namesAgreeAcrossEnginesAndQuantizations(String pool, String engine, boolean same) {
        assertThat(named(engine).hasNameOf(named(pool))).isEqualTo(same);
    }
}
