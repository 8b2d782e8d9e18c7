package coop.sahkar.deploy.cli;

import picocli.CommandLine.Option;

/** The {@code --key} option: the caller's API key. */
final class ApiKeyOption {
    @Option(
            names = {"--key", "--api-key"},
            paramLabel = "KEY",
            description = {
                "Your API key for the pool, if it asks for one. Better in the environment, SAHKAR_API_KEY, or as api-key in the settings file: what is on the command line, everybody on this machine can see."
            })
    private String key = "";

    /** The API key; empty for none. */
    String value() {
        return key.strip();
    }
}
