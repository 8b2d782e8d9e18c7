package coop.sahkar.deploy.cli.support;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.InProcessCli;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class UsageErrorsTest {
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '"',
            value = {
                "statsu | did you mean 'sahkar status'?",
                "pub | did you mean 'sahkar publish'?",
                "coordinator stauts | did you mean 'sahkar coordinator status'?",
                "worker --memroy 8G | has no option --memroy; did you mean '--memory'?",
                "status --josn | did you mean '--json'?",
                "status --JSON | did you mean '--json'?",
                "models --coordinators=x | did you mean '--coordinator'?",
                "status extra | takes no 'extra'; 'sahkar status --help' shows its usage",
                "-c host:7311 status | must come after the command: 'sahkar COMMAND -c'",
                "keys show | has no action 'show'; use create, list or revoke",
                "keys create bela | 'sahkar keys create --account bela'",
                "identity | needs an action: init, token, join, list, revoke or share-key",
                "identity token --role wroker | 'wroker' is not one of COORDINATOR, WORKER, CLIENT",
                "chat hi --ca nofile.pem | --ca: nofile.pem is not a readable file",
                "chat --temperature hot hi | 'hot' is not a number",
                "coordinator --model-alias gpt-5 | option '--model-alias': 'gpt-5' is not NAME=MODEL",
                "worker --data= | the path is empty",
                "worker --memory 8X | '8X' is not an amount of memory",
            })
    void usageErrorsSuggestACorrection(String line, String expected) {
        InProcessCli.Run run = InProcessCli.run(Map.of(), line.split(" "));
        assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE);
        assertThat(run.err()).startsWith("sahkar: ").contains(expected);
    }

    @Test
    void nothingIsSuggestedWithoutASimilarName() {
        assertThat(InProcessCli.run(Map.of(), "status", "--frobnicate").err())
                .doesNotContain("did you mean");
    }

    @ParameterizedTest
    @CsvSource({"--version", "-V"})
    void theVersionIsAnOptionToo(String option) {
        InProcessCli.Run run = InProcessCli.run(Map.of(), option);
        assertThat(run).isEqualTo(InProcessCli.run(Map.of(), "version"));
        assertThat(run.exitCode()).isZero();
    }
}
