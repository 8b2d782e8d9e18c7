package coop.sahkar.deploy.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** What {@code demo}, {@code faults} and {@code bench} refuse before they start anything. */
class LaboratoryTest {
    @ParameterizedTest
    @ValueSource(strings = {"demo", "faults", "bench"})
    void aModelThatIsNotThereIsSaidAtOnce(String command) {
        Inside.Run run = Inside.run(Map.of(), command, "--model", "no-such.gguf");

        assertThat(run.err()).startsWith("sahkar: no-such.gguf is not a readable file");
        assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE);
    }

    @ParameterizedTest
    @CsvSource({"--kills, 5", "--tokens, 50"})
    void chaosHasOptionsOfItsOwn(String option, String value) {
        refused("--kills and --tokens require --chaos.", "demo", option, value);
    }

    @Test
    void nobodyKillsNobody() {
        refused("--kills takes 1 or more, --tokens 4 or more.", "demo", "--chaos", "--kills", "0");
    }

    @Test
    void aDraftModelGuessesForAModelThatIsNamed() {
        refused(
                "--draft-model requires --drafts and --model.",
                "bench",
                "--drafts",
                "--draft-model",
                "small.gguf");
    }

    @Test
    void serversThatComputeNeedOneThatAnswers() {
        refused("--rpc-server requires --llama-server.", "bench", "--rpc-server", "rpc-server");
    }

    @ParameterizedTest
    @ValueSource(strings = {"faults", "bench"})
    void aModelHasAShapeAlready(String command) {
        Inside.Run run =
                Inside.run(Map.of(), command, "--model", "no-such.gguf", "--shape", "160M");

        assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE);
        assertThat(run.err()).contains("--model", "--shape", "exclusive");
    }

    private static void refused(String sentence, String... command) {
        Inside.Run run = Inside.run(Map.of(), command);

        assertThat(run.err()).isEqualToIgnoringNewLines("sahkar: " + sentence);
        assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE);
    }
}
