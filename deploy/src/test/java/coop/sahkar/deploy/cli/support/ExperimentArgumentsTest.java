package coop.sahkar.deploy.cli.support;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.InProcessCli;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Arguments that {@code demo}, {@code faults} and {@code bench} refuse before they start anything.
 */
class ExperimentArgumentsTest {
    @ParameterizedTest
    @ValueSource(strings = {"-1", "1", "2", "4", "7"})
    void faultsRunsThreeOrFiveCoordinators(String count) {
        InProcessCli.Run run = InProcessCli.run(Map.of(), "faults", "--coordinators", count);
        assertThat(run.err()).startsWith("sahkar: --coordinators takes 3 or 5");
        assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE);
    }

    @ParameterizedTest
    @ValueSource(strings = {"demo", "faults", "bench"})
    void aMissingModelIsReportedImmediately(String command) {
        InProcessCli.Run run = InProcessCli.run(Map.of(), command, "--model", "no-such.gguf");

        assertThat(run.err()).startsWith("sahkar: no-such.gguf is not a readable file");
        assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE);
    }

    @ParameterizedTest
    @CsvSource({"--kills, 5", "--tokens, 50"})
    void chaosOptionsRequireChaos(String option, String value) {
        assertRefused("--kills and --tokens require --chaos.", "demo", option, value);
    }

    @Test
    void zeroKillsAreRefused() {
        assertRefused(
                "--kills takes 1 or more, --tokens 4 or more.", "demo", "--chaos", "--kills", "0");
    }

    @Test
    void aDraftModelRequiresATargetModel() {
        assertRefused(
                "--draft-model requires --model and --distance.",
                "bench",
                "--distance",
                "--draft-model",
                "small.gguf");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "--machines | --machines requires --model and --llama-server, or --emulated-gpu.",
                "--slow-stage 1 | --slow-stage requires --machines and --emulated-gpu.",
                "--machines --emulated-gpu --stages 2 --slow-stage 3 | --slow-stage takes a number from 1 to 2."
            })
    void theMachinesBenchmarkNamesWhatItLacks(String options, String message) {
        assertRefused(message, ("bench " + options).split(" ", -1));
    }

    @Test
    void theDepthAndExpertBenchmarksNameWhatTheyLack() {
        assertRefused("--depth takes a number from 1 to 131072.", "bench", "--depth", "0");
        assertRefused("--expert-layouts requires --model.", "bench", "--expert-layouts");
    }

    @Test
    void rpcServerRequiresLlamaServer() {
        assertRefused(
                "--rpc-server requires --llama-server.", "bench", "--rpc-server", "rpc-server");
    }

    @ParameterizedTest
    @ValueSource(strings = {"faults", "bench"})
    void modelAndShapeAreMutuallyExclusive(String command) {
        InProcessCli.Run run =
                InProcessCli.run(Map.of(), command, "--model", "no-such.gguf", "--shape", "160M");

        assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE);
        assertThat(run.err()).contains("--model", "--shape", "exclusive");
    }

    private static void assertRefused(String message, String... command) {
        InProcessCli.Run run = InProcessCli.run(Map.of(), command);

        assertThat(run.err()).isEqualToIgnoringNewLines("sahkar: " + message);
        assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE);
    }
}
