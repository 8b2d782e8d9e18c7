package coop.sahkar.deploy.cli.help;

import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.support.Subcommand;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** {@code sahkar completion}. */
@Command(
        name = "completion",
        description = {
            "Print the script that completes commands in bash or zsh.",
            "",
            "It completes commands, actions, options and file names. Save it again after an upgrade.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  source <(sahkar completion)      for this terminal",
            "  sahkar completion > ~/.sahkar.sh; echo '. ~/.sahkar.sh' >> ~/.bashrc"
        })
public final class CompletionCommand extends Subcommand {
    enum Shell {
        BASH,
        ZSH
    }

    @Parameters(
            arity = "0..1",
            paramLabel = "SHELL",
            description = "bash or zsh; one script serves both.")
    @SuppressWarnings("UnusedVariable") // picocli refuses other shells.
    private Shell shell = Shell.BASH;

    @Override
    public Integer call() {
        out().print(CompletionScript.of(rootCommand()));
        out().flush();
        return ExitCode.OK;
    }
}
