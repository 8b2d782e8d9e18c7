package coop.sahkar.model.hub;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.model.gguf.GgufFileName;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class HubClientTest {
    @TempDir Path folder;
    private FakeHub hub;

    @BeforeEach
    void start() throws IOException {
        hub = new FakeHub();
        for (String file :
                new String[] {
                    "README.md",
                    "tiny-Q4_K_M.gguf",
                    "tiny-q8_0.gguf",
                    "mmproj-tiny-F16.gguf",
                    "BF16/tiny-BF16-00001-of-00002.gguf",
                    "BF16/tiny-BF16-00002-of-00002.gguf",
                    "lost-Q2_K-00002-of-00002.gguf"
                }) {
            Path path = folder.resolve(file);
            Files.createDirectories(path.getParent());
            Files.writeString(path, file);
        }
        hub.add("user/tiny", folder, ",\"cardData\":{\"license\":\"apache-2.0\"}");
        hub.add("user/original", Files.createDirectory(folder.resolve("none")), "");
    }

    @AfterEach
    void stop() {
        hub.close();
    }

    private HubModel find(String typed) throws Exception {
        return find(typed, hub.environment());
    }

    private static HubModel find(String typed, Map<String, String> environment) throws Exception {
        try (HubConnection web = HubConnection.of(environment, TestDefaults.HANG)) {
            return new HubClient(web, TestDefaults.TIME)
                    .find(HubName.of(typed, "127.0.0.1").orElseThrow());
        }
    }

    @ParameterizedTest
    @CsvSource({
        "hf.co/user/tiny, tiny-Q4_K_M.gguf",
        "user/tiny, tiny-Q4_K_M.gguf",
        "renamed/tiny, tiny-Q4_K_M.gguf",
        "hf.co/user/tiny:Q8_0, tiny-q8_0.gguf",
        "user/tiny:q8_0, tiny-q8_0.gguf",
        "user/tiny:q8, tiny-q8_0.gguf",
        "user/tiny:Q4, tiny-Q4_K_M.gguf",
        "user/tiny:q4km, tiny-Q4_K_M.gguf",
        "user/tiny:Q4_K_M.gguf, tiny-Q4_K_M.gguf",
        "user/tiny:tiny-Q8_0, tiny-q8_0.gguf",
        "user/tiny/Q8_0, tiny-q8_0.gguf",
        "user/tiny/tiny-Q8_0.GGUF, tiny-q8_0.gguf",
        "user/tiny/tiny-q8_0.gguf, tiny-q8_0.gguf",
        "https://huggingface.co/user/tiny, tiny-Q4_K_M.gguf",
        "https://huggingface.co/user/tiny/blob/main/tiny-q8_0.gguf, tiny-q8_0.gguf",
        "https://hf.co/user/tiny/resolve/main/tiny-q8_0.gguf?download=true, tiny-q8_0.gguf",
        "https://huggingface.co/user/tiny/tree/main/BF16, tiny-BF16-00001-of-00002.gguf",
        "user/tiny:bf16, tiny-BF16-00001-of-00002.gguf",
        "user/tiny/BF16/tiny-BF16-00002-of-00002.gguf, tiny-BF16-00001-of-00002.gguf"
    })
    void resolvesNamesToFiles(String typed, String file) throws Exception {
        HubModel found = find(typed);
        assertThat(found.fileName()).isEqualTo(file);
        assertThat(found.licence()).isEqualTo("apache-2.0");
        assertThat(found.files()).hasSize(file.contains("-of-") ? 2 : 1);
        assertThat(found.urls().getFirst().toString())
                .startsWith(hub.address() + "/user/tiny/resolve/0123")
                .endsWith(file);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "user/tiny:Q5_K_M | has no Q5_K_M; it has BF16, Q2_K, Q4_K_M, Q8_0",
                "user/tiny:Q2_K | parts of the model are missing from the hub: lost-Q2_K-00001-of-00002.gguf",
                "user/tiny/other.gguf | has no GGUF file other.gguf; it has",
                "user/original | has no GGUF file, which pools require; try hf.co/user/original-GGUF",
                "user/wrong | hf.co/user/wrong does not exist or is not accessible without an account; check the name",
                "other/tiny | try hf.co/user/tiny, or set HF_TOKEN"
            })
    void errorsSuggestAlternatives(String typed, String message) {
        assertThatThrownBy(() -> find(typed))
                .isInstanceOf(HubException.class)
                .hasMessageContaining(message);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "model",
                "a/b c",
                "https://example.org/user/tiny",
                "../x",
                "/a/b",
                "a/b:",
                ""
            })
    void rejectsInvalidNames(String typed) {
        assertThat(HubName.of(typed, "127.0.0.1")).isEmpty();
    }

    @Test
    void anInvalidEndpointIsReported() {
        assertThatThrownBy(() -> HubConnection.of(Map.of("HF_ENDPOINT", "hub"), TestDefaults.HANG))
                .hasMessageContaining("HF_ENDPOINT is \"hub\"");
    }

    @ParameterizedTest
    @CsvSource({
        "tiny-Q4_K_M.gguf, Q4_K_M",
        "UD-Q4_K_XL/Big-UD-Q4_K_XL-00001-of-00003.gguf, UD-Q4_K_XL",
        "gpt-oss-20b-mxfp4.gguf, MXFP4",
        "model.IQ3_XXS.gguf, IQ3_XXS",
        "Qwen3-4B-Q8_0.gguf, Q8_0",
        "model-fp16.gguf, F16",
        "model-F8_E4M3.gguf, F8_E4M3",
        "ggml-model.gguf, ''"
    })
    void parsesTheQuantizationFromCommonFileNames(String path, String quantization) {
        assertThat(GgufFileName.quantization(path)).isEqualTo(quantization);
    }
}
