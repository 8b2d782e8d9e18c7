package coop.sahkar.deploy.lab.command;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.client.InferenceException;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.common.Scaling.Workload;
import coop.sahkar.deploy.lab.speed.HttpServerBench;
import coop.sahkar.deploy.lab.speed.RpcServers;
import coop.sahkar.deploy.server.demo.DemoException;
import coop.sahkar.deploy.server.demo.DemoPool;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.governance.Policy;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.function.ToDoubleFunction;

/** {@code sahkar bench --llama-server}: a pool against llama.cpp's own servers, all over HTTP. */
final class ServerComparisonMode implements BenchMode {
    private final LlamaServerOptions peers;

    ServerComparisonMode(LlamaServerOptions peers) {
        this.peers = peers;
    }

    @Override
    public boolean selected() {
        return peers.enabled();
    }

    @Override
    public int run(BenchOptions options, BenchOutput output)
            throws IOException, InterruptedException {
        Workload workload = options.workload(BenchOptions.PROMPT_TOKENS / 2, BenchOptions.TOKENS);
        Map<String, HttpServerBench.Result> results =
                measure(options.trainedModel(), options.workers(), workload, output::step);
        output.print(results, table(results));
        return ExitCode.OK;
    }

    /** Runs the benchmark and returns the results by server name. */
    private Map<String, HttpServerBench.Result> measure(
            Path model, DemoPool.WorkerConfig workers, Workload workload, Consumer<String> steps)
            throws InterruptedException {
        try (ResourceScope lifetime = new ResourceScope()) {
            DemoPool pool = lifetime.add(DemoPool.start(Policy.DEFAULT));
            pool.serve(SahkarHome.launcher(), model, workers, workers.workers(), steps);
            HttpServerBench bench = new HttpServerBench(workload.promptTokens(), workload.tokens());
            bench.add("pool", LlamaServerOptions.client(lifetime, pool), pool.modelId());
            int chatTokens = workload.promptTokens() + workload.tokens();
            bench.add(
                    "llama-server",
                    peers.startLlamaServer(
                            lifetime,
                            model,
                            workers,
                            workload.sessions(),
                            chatTokens,
                            List.of(),
                            steps),
                    LlamaServerOptions.ANY_MODEL);
            Path rpcServer = peers.rpcServer();
            if (rpcServer != null) {
                List<String> rpcArguments =
                        lifetime.add(
                                        RpcServers.start(
                                                rpcServer, workers.workers(), workers.threads()))
                                .arguments();
                bench.add(
                        "its RPC",
                        peers.startLlamaServer(
                                lifetime,
                                model,
                                workers,
                                workload.sessions(),
                                chatTokens,
                                rpcArguments,
                                steps),
                        LlamaServerOptions.ANY_MODEL);
            }

            return bench.run(workload.concurrencies(), workload.rounds(), steps);
        } catch (DemoException | InferenceException | BenchException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    /** Formats the results as a table. */
    static String table(Map<String, HttpServerBench.Result> results) {
        List<String> headings = new ArrayList<>(List.of(""));
        headings.addAll(results.keySet());
        Table table = new Table(headings.toArray(String[]::new));
        List<HttpServerBench.Result> figures = List.copyOf(results.values());
        addRow(table, "first token, ms", figures, HttpServerBench.Result::firstTokenMillis);
        addRow(table, "one completion, tokens/s", figures, HttpServerBench.Result::decode);
        addRow(table, "long prompt, tokens/s", figures, HttpServerBench.Result::prefill);
        for (int size : new TreeSet<>(figures.getFirst().crowds().keySet())) {
            addRow(
                    table,
                    size + " concurrent completions, total tokens/s",
                    figures,
                    figure -> figure.crowds().get(size));
        }
        return table.toString();
    }

    private static void addRow(
            Table table,
            String label,
            List<HttpServerBench.Result> figures,
            ToDoubleFunction<HttpServerBench.Result> metric) {
        List<String> cells = new ArrayList<>(List.of(label));
        figures.forEach(result ->
                cells.add(String.format(Locale.ROOT, "%.1f", metric.applyAsDouble(result))));
        table.row(cells.toArray());
    }
}
