package coop.sahkar.deploy.cli.doctor;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class BugReportTest {
    @ParameterizedTest
    @CsvSource({
        "cannot load /home/a user/shards/a.gguf: no memory, cannot load .../a.gguf: no memory",
        "C:\\Users\\A User\\cuda.dll is blocked, .../cuda.dll is blocked",
        "9 tokens/s and 2 tokens/s (1 GiB/s), 9 tokens/s and 2 tokens/s (1 GiB/s)"
    })
    void foldersAreLeftOut(String line, String shown) {
        assertThat(BugReport.withoutFolders(line)).isEqualTo(shown);
    }
}
