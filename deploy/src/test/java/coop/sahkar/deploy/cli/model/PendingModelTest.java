package coop.sahkar.deploy.cli.model;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class PendingModelTest {
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aLaterStartKnowsWhetherADraftModelWasDeclined(boolean withoutDraft, @TempDir Path data)
            throws IOException {
        PendingModel model = new PendingModel("/models/my model.gguf", 1, withoutDraft);

        model.write(data);

        assertThat(PendingModel.read(data)).contains(model);
    }

    @ParameterizedTest
    @CsvSource({
        "hf.co/user/Big-7B-GGUF:Q8_0, true",
        "https://huggingface.co/user/big-7b-gguf:q8_0, true",
        "hf.co/user/Big-7B-GGUF, true",
        "big-7b, true",
        "big-7b-q8_0, true",
        "big, false",
        "big-7bx, false",
        "small, false"
    })
    void aModelIsFoundByTheNamesThatItsOwnerWouldType(String typed, boolean found) {
        assertThat(new PendingModel("hf.co/user/Big-7B-GGUF:Q8_0", 0, false).resembles(typed))
                .isEqualTo(found);
    }

    @ParameterizedTest
    @CsvSource({
        "missing.gguf, true",
        "models/missing.GGUF, true",
        "/no/such/missing.gguf, true",
        "user/repo/file.gguf, false",
        "huggingface.co/user/repo/file.gguf, false",
        "https://huggingface.co/user/repo/resolve/main/file.gguf, false",
        "qwen3:8b, false"
    })
    void homeRefusesOnlyWhatPublishWouldRefuse(String reference, boolean missing) {
        assertThat(ModelLocator.isMissingFile(reference, Map.of())).isEqualTo(missing);
    }
}
