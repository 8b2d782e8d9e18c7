package coop.sahkar.deploy.cli.worker;

import coop.sahkar.deploy.cli.support.SavedOptions;
import coop.sahkar.deploy.terminal.TerminalText;
import coop.sahkar.worker.external.api.EngineAddress;
import coop.sahkar.worker.external.api.EngineException;
import coop.sahkar.worker.external.api.EngineModel;
import coop.sahkar.worker.external.api.ExternalEngine;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import picocli.CommandLine.Option;

/** Searches this machine's usual ports for an engine that a worker could lend. */
final class EngineOffer {
    /** Engines respond in milliseconds, but the HTTP client starts slowly on a busy machine. */
    private static final Duration TIMEOUT = Duration.ofSeconds(3);

    private static final int MAX_NAMED_MODELS = 3;

    /** Those of Ollama, llama-server since and before v1.0, vLLM and LM Studio. */
    @Option(
            names = "--engine-ports",
            hidden = true,
            split = ",",
            defaultValue = "11434,9931,8080,8000,1234",
            description =
                    "The loopback ports to search for an engine; 0 for none."
                            + SavedOptions.NOT_REMEMBERED)
    private List<Integer> ports = List.of();

    /** An engine with at least one model. */
    record Found(EngineAddress address, String product, List<EngineModel> models) {
        String question() {
            String names =
                    models.stream()
                            .limit(MAX_NAMED_MODELS)
                            .map(model -> TerminalText.escape(model.name()))
                            .collect(Collectors.joining(", "));
            int more = models.size() - MAX_NAMED_MODELS;
            return "Found %s at %s, with %s%s. Lend it to the pool, instead of downloading layers?"
                    .formatted(product, address, names, more > 0 ? " and " + more + " more" : "");
        }
    }

    Optional<Found> find() throws InterruptedException {
        return find(ports, TIMEOUT);
    }

    /** Asks all ports at once, and returns the engine at the first one that has any. */
    static Optional<Found> find(List<Integer> ports, Duration timeout) throws InterruptedException {
        List<Callable<Found>> probes =
                ports.stream()
                        .filter(port -> port > 0)
                        .<Callable<Found>>map(port -> () -> probe(port))
                        .toList();
        try (ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
            return threads.invokeAll(probes, timeout.toMillis(), TimeUnit.MILLISECONDS).stream()
                    .filter(probe -> probe.state() == Future.State.SUCCESS)
                    .map(Future::resultNow)
                    .filter(found -> !found.models().isEmpty())
                    .findFirst();
        }
    }

    private static Found probe(int port) throws EngineException, InterruptedException {
        EngineAddress address = EngineAddress.parse("127.0.0.1:" + port, "");
        try (ExternalEngine engine = ExternalEngine.connect(address)) {
            return new Found(address, engine.product(), engine.models());
        }
    }
}
