package coop.sahkar.deploy.lab.command;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.speed.MultiTurnBench;
import coop.sahkar.deploy.lab.speed.SharedPrefixBench;
import coop.sahkar.deploy.lab.speed.SharedPrefixBench.Result;
import coop.sahkar.deploy.server.demo.DemoException;
import coop.sahkar.deploy.server.demo.DemoPool;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import picocli.CommandLine.Option;

/** The option and runner of {@code sahkar bench --shared-prefix}, the shared prefix benchmark. */
final class SharedPrefixBenchOptions {
    /** The first chat finds the system prompt uncached. */
    private static final int CHATS = 10;

    @Option(
            names = {"--shared-prefix", "--shared"},
            description =
                    "Benchmark prefix sharing instead: time to first token of ten chats with the same system prompt of --prompt tokens, compared with chats without one.")
    private boolean enabled;

    boolean enabled() {
        return enabled;
    }

    /** Runs the benchmark and returns the results by server name. */
    Map<String, Result> measure(
            Path model,
            DemoPool.WorkerConfig workers,
            int sharedTokens,
            ServerComparisonOptions comparison,
            Consumer<String> steps)
            throws InterruptedException {
        try (ResourceScope lifetime = new ResourceScope()) {
            DemoPool pool = lifetime.add(DemoPool.start(coop.sahkar.governance.Policy.DEFAULT));
            pool.serve(SahkarHome.launcher(), model, workers, workers.workers(), steps);
            List<String> names = new ArrayList<>(List.of("pool"));
            List<MultiTurnBench> servers = new ArrayList<>();
            servers.add(
                    new MultiTurnBench(
                            ServerComparisonOptions.client(lifetime, pool), pool.modelId()));
            if (comparison.enabled()) {
                InferenceClient llama =
                        comparison.startLlamaServer(
                                lifetime, model, workers, 1, sharedTokens, List.of(), steps);
                names.add("llama-server");
                servers.add(new MultiTurnBench(llama, ServerComparisonOptions.ANY_MODEL));
            }
            steps.accept("measuring chats with a shared prefix");
            List<Result> figures = new SharedPrefixBench(servers).run(sharedTokens, CHATS);
            Map<String, Result> byName = new LinkedHashMap<>();
            names.forEach(name -> byName.put(name, figures.get(byName.size())));
            return byName;
        } catch (DemoException | InferenceException | BenchException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    /** Formats the results for the terminal. */
    static String table(Map<String, Result> results) {
        StringBuilder text = new StringBuilder();
        results.forEach((name, figures) ->
                text.append(
                        """
                        %s, chats of %d tokens, %d of them cached
                        first token without system prompt %8.0f ms
                        first chat with it                %8.0f ms
                        the next nine                     %8.0f ms, %.2f times as long as without
                        """
                                .formatted(
                                        name,
                                        figures.promptTokens(),
                                        figures.cachedTokens(),
                                        figures.aloneMillis(),
                                        figures.firstMillis(),
                                        figures.laterMillis(),
                                        figures.slowdown())));
        return text.toString();
    }
}
