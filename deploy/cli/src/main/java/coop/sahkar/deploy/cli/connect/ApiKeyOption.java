package coop.sahkar.deploy.cli.connect;

import picocli.CommandLine.Option;

/** The {@code --key} option: the caller's API key. */
public final class ApiKeyOption {
    @Option(
            names = {"--api-key", "--key"},
            paramLabel = "KEY",
            description = {
                "Your API key, if the pool requires one. Prefer SAHKAR_API_KEY in the environment, or api-key in the settings file: other users of this machine can see the command line."
            })
    private String key = "";

    /** The API key; empty for none. */
    public String value() {
        return key.strip();
    }
}
