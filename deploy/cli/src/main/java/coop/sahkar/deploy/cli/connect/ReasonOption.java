package coop.sahkar.deploy.cli.connect;

import picocli.CommandLine.Option;

/** The {@code --reason} option of an operator's actions. */
public final class ReasonOption {
    @Option(
            names = "--reason",
            paramLabel = "TEXT",
            defaultValue = "",
            description = "Why you make this change, for the public record.")
    private String reason = "";

    public String text() {
        return reason.strip();
    }
}
