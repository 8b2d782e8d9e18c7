package coop.sahkar.deploy.cli;

import static org.assertj.core.api.Assertions.assertThat;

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
                "status extra | takes no 'extra'; 'sahkar status --help' lists",
                "-c host:7311 status | write it behind: 'sahkar COMMAND -c'",
                "keys show | cannot 'show'; it takes create, list or revoke",
                "identity | to do: init, token, join, list or revoke",
                "identity token --role wroker | 'wroker' is none of COORDINATOR, WORKER, CLIENT",
                "chat hi --ca nofile.pem | --ca: nofile.pem is no file that can be read",
                "chat --temperature hot hi | 'hot' is no number",
                "coordinator --model-alias gpt-5 | option '--model-alias': 'gpt-5' is not NAME=MODEL",
                "worker --data= | no file or folder is named",
                "worker --memory 8X | '8X' is not an amount of memory",
            })
    void whatWasProbablyMeantIsNamed(String line, String said) {
        Inside.Run run = Inside.run(Map.of(), line.split(" "));
        assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE);
        assertThat(run.err()).startsWith("sahkar: ").contains(said);
    }

    @Test
    void whatIsLikeNothingIsNotGuessed() {
        assertThat(Inside.run(Map.of(), "status", "--frobnicate").err())
                .doesNotContain("did you mean");
    }

    @ParameterizedTest
    @CsvSource({"--version", "-V"})
    void theVersionIsAnOptionToo(String option) {
        Inside.Run asked = Inside.run(Map.of(), option);
        assertThat(asked).isEqualTo(Inside.run(Map.of(), "version"));
        assertThat(asked.exitCode()).isZero();
    }
}
