package coop.sahkar.deploy.cli.worker;

import coop.sahkar.worker.external.EngineOptions;
import coop.sahkar.worker.external.api.EngineAddress;
import java.net.URI;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options that lend an external engine. */
public final class ExternalEngineOptions {
    @Option(
            names = "--engine",
            paramLabel = "URL",
            description =
                    "Lend the Ollama, llama-server or vLLM at this address instead of memory and GPUs.")
    private @Nullable String url;

    /** The engine to lend; empty to serve layers. */
    public Optional<EngineOptions> resolve() {
        return Optional.ofNullable(url)
                .map(text -> new EngineOptions(new EngineAddress(URI.create(text), ""), Map.of(), 0));
    }
}
