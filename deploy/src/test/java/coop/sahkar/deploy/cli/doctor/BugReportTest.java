package coop.sahkar.deploy.cli.doctor;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class BugReportTest {
    @ParameterizedTest
    @CsvSource({
        "cannot load /home/a user/shards/a.gguf: no memory, cannot load .../a.gguf: no memory",
        "C:\\Users\\A User\\cuda.dll is blocked, .../cuda.dll is blocked",
        "found NaN in layer 3 of ashas-own-1.5b. Update it, found NaN in layer 3 of a model. Update it",
        "layers 0 to 5 of my_model: device lost, layers 0 to 5 of a model: device lost",
        "6 of 6 layers of a llama model, 6 of 6 layers of a llama model",
        "9 tokens/s and 2 tokens/s (1 GiB/s), 9 tokens/s and 2 tokens/s (1 GiB/s)"
    })
    void foldersAndModelNamesAreLeftOut(String line, String shown) {
        assertThat(BugReport.withoutNames(line)).isEqualTo(shown);
    }
}
