package coop.sahkar.deploy.cli;

import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.deploy.bench.BenchException;
import coop.sahkar.deploy.bench.MultiTurnBench;
import coop.sahkar.deploy.bench.SharedPrefixBench;
import coop.sahkar.deploy.bench.SharedPrefixBench.Result;
import coop.sahkar.deploy.demo.DemoException;
import coop.sahkar.deploy.demo.DemoPool;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import picocli.CommandLine.Option;

/** What {@code sahkar bench --shared} takes. */
final class SharedPrefixBenchOptions {
    /** The first has instructions that nobody knows yet. */
    private static final int CHATS = 10;

    @Option(
            names = "--shared",
            description =
                    "Instead of one answer, measure ten chats whose instructions of --prompt tokens are the same: time to the first token, beside chats without instructions.")
    private boolean wanted;

    boolean wanted() {
        return wanted;
    }

    /** Measures; what each of them did, by name. */
    Map<String, Result> measure(
            Path model,
            DemoPool.WorkerConfig crew,
            int sharedTokens,
            ServerComparisonOptions others,
            Consumer<String> steps)
            throws InterruptedException {
        try (ResourceScope lifetime = new ResourceScope()) {
            DemoPool pool = lifetime.add(DemoPool.start(coop.sahkar.governance.Policy.DEFAULT));
            pool.serve(SahkarHome.launcher(), model, crew, crew.workers(), steps);
            List<String> names = new ArrayList<>(List.of("pool"));
            List<MultiTurnBench> servers = new ArrayList<>();
            servers.add(
                    new MultiTurnBench(
                            ServerComparisonOptions.client(lifetime, pool), pool.modelId()));
            if (others.wanted()) {
                InferenceClient llama =
                        others.llama(lifetime, model, crew, 1, sharedTokens, List.of(), steps);
                names.add("llama-server");
                servers.add(new MultiTurnBench(llama, ServerComparisonOptions.ANY));
            }
            steps.accept("measuring chats that begin alike");
            List<Result> figures = new SharedPrefixBench(servers).run(sharedTokens, CHATS);
            Map<String, Result> named = new LinkedHashMap<>();
            names.forEach(name -> named.put(name, figures.get(named.size())));
            return named;
        } catch (DemoException | InferenceException | BenchException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    /** For people. */
    static String table(Map<String, Result> all) {
        StringBuilder text = new StringBuilder();
        all.forEach((name, figures) ->
                text.append(
                        """
                        %s, chats of %d tokens, %d of them not computed again
                        first token without instructions  %8.0f ms
                        first chat with them              %8.0f ms
                        the nine after it                 %8.0f ms, %.2f times as long as without
                        """
                                .formatted(
                                        name,
                                        figures.promptTokens(),
                                        figures.cachedTokens(),
                                        figures.aloneMillis(),
                                        figures.firstMillis(),
                                        figures.laterMillis(),
                                        figures.times())));
        return text.toString();
    }
}
