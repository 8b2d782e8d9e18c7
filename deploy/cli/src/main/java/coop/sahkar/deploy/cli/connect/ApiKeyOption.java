package coop.sahkar.deploy.cli.connect;

import coop.sahkar.base.ApiKeyFormat;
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

    /** The API key, without any quotes or words around it; empty for none. */
    public String value() {
        return ApiKeyFormat.find(key).orElse(key.strip());
    }
}
