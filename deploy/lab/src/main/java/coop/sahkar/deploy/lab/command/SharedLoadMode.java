package coop.sahkar.deploy.lab.command;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.speed.LlamaServer;
import coop.sahkar.deploy.lab.speed.SharedLoadBench;
import coop.sahkar.deploy.lab.speed.SharedLoadBench.Result;
import coop.sahkar.deploy.server.demo.DemoException;
import coop.sahkar.deploy.server.demo.DemoPool;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.governance.Policy;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.ToDoubleFunction;
import java.util.stream.IntStream;
import picocli.CommandLine.Option;

/** {@code sahkar bench --shared-load}: agents and chats at once. */
final class SharedLoadMode implements BenchMode {
    /** The default length of an agent's system prompt; the load then needs a context of 8,192. */
    private static final int SYSTEM_TOKENS = 2000;

    /** The same for the bundled model, whose context is 512. */
    private static final int BUNDLED_SYSTEM_TOKENS = 10;

    private static final Duration PAUSE = Duration.ofSeconds(1);
    private static final long WORKER_MEMORY_BYTES = 1L << 30;

    /** llama-server's KV cache, which its slots share; larger if the agents need that. */
    private static final int LLAMA_SERVER_KV_CELLS = 16_384;

    /** Both agents' histories and their {@code max_tokens}, in system prompts. */
    private static final int KV_CELLS_PER_SYSTEM_TOKEN = 8;

    private record Row(String label, String format, ToDoubleFunction<Result> figure) {}

    private static final List<Row> ROWS =
            List.of(
                    new Row("chat alone: first token, s", "%.2f", Result::aloneFirstTokenSeconds),
                    new Row("chat alone: tokens/s", "%.1f", Result::aloneTokensPerSecond),
                    new Row("chats served beside the agents", "%.0f", Result::chatsServed),
                    new Row("requests refused", "%.0f", Result::refused),
                    new Row(
                            "chats: median first token, s",
                            "%.2f",
                            Result::medianFirstTokenSeconds),
                    new Row("chats: worst first token, s", "%.2f", Result::worstFirstTokenSeconds),
                    new Row("chats: median tokens/s", "%.1f", Result::medianTokensPerSecond),
                    new Row("chats: worst tokens/s", "%.1f", Result::worstTokensPerSecond),
                    new Row("slowest chat / chat alone", "%.2f", Result::worstShareOfSpeedAlone),
                    new Row("agents: time until done, s", "%.1f", Result::agentsSeconds),
                    new Row(
                            "agents: prompt tokens computed",
                            "%,.0f",
                            Result::agentTokensComputed));

    @Option(
            names = "--shared-load",
            description =
                    "Benchmark a shared pool instead: three members chat while two coding agents work, each with a system prompt of --prompt tokens (default: 2000; 10 with the bundled model).")
    private boolean enabled;

    @Override
    public boolean selected() {
        return enabled;
    }

    @Override
    public int run(BenchOptions options, BenchOutput output)
            throws IOException, InterruptedException {
        Map<String, Result> results = measure(options, output::step);
        output.print(results, table(results));
        return ExitCode.OK;
    }

    /** Runs the load against one server after the other, and returns the results by server name. */
    private static Map<String, Result> measure(BenchOptions options, Consumer<String> steps)
            throws InterruptedException {
        Path model = options.trainedModel();
        DemoPool.WorkerConfig workers = options.workers();
        LlamaServerOptions comparison = options.peers();
        int tokens =
                options.promptTokens(
                        options.model() == null ? BUNDLED_SYSTEM_TOKENS : SYSTEM_TOKENS);
        Map<String, Result> results = new LinkedHashMap<>();
        try {
            results.put("pool", measurePool(model, workers, tokens, steps));
            if (comparison.enabled()) {
                results.put(
                        "llama-server",
                        measureLlamaServer(model, workers, tokens, comparison, steps));
            }
            return results;
        } catch (DemoException | BenchException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    private static Result measurePool(
            Path model, DemoPool.WorkerConfig workers, int systemTokens, Consumer<String> steps)
            throws InterruptedException {
        try (ResourceScope lifetime = new ResourceScope()) {
            DemoPool pool = lifetime.add(DemoPool.start(Policy.DEFAULT));
            pool.lendAtLeast(WORKER_MEMORY_BYTES);
            pool.serve(SahkarHome.launcher(), model, workers, workers.workers(), steps);
            List<String> keys =
                    IntStream.rangeClosed(1, SharedLoadBench.ACCOUNTS)
                            .mapToObj(i -> pool.createKey("member-" + i))
                            .toList();
            pool.awaitStablePlacement();
            return SharedLoadBench.run(
                    "http://" + pool.address(), keys, systemTokens, PAUSE, steps);
        }
    }

    private static Result measureLlamaServer(
            Path model,
            DemoPool.WorkerConfig workers,
            int systemTokens,
            LlamaServerOptions comparison,
            Consumer<String> steps)
            throws InterruptedException {
        int slots = SharedLoadBench.ACCOUNTS;
        int cells = Math.max(LLAMA_SERVER_KV_CELLS, KV_CELLS_PER_SYSTEM_TOKEN * systemTokens);
        try (ResourceScope lifetime = new ResourceScope()) {
            LlamaServer server =
                    lifetime.add(
                            comparison.launch(
                                    model, workers, slots, cells, List.of("--kv-unified"), steps));
            List<String> keys = Collections.nCopies(slots, "none");
            return SharedLoadBench.run(server.url(), keys, systemTokens, PAUSE, steps);
        }
    }

    /** Formats the results as a table; with two servers, also the first's ratio to the second. */
    static String table(Map<String, Result> results) {
        List<String> headings = new ArrayList<>(List.of(""));
        headings.addAll(results.keySet());
        boolean compared = results.size() == 2;
        if (compared) {
            headings.add("ratio");
        }
        Table table = new Table(headings.toArray(String[]::new));
        for (Row row : ROWS) {
            double[] figures = results.values().stream().mapToDouble(row.figure).toArray();
            List<String> cells = new ArrayList<>(List.of(row.label));
            for (double figure : figures) {
                cells.add(format(row.format, figure));
            }
            if (compared) {
                cells.add(format("%.2f", figures[0] / figures[1]));
            }
            table.row(cells.toArray());
        }
        return table.toString();
    }

    private static String format(String format, double figure) {
        return Double.isFinite(figure) ? String.format(Locale.ROOT, format, figure) : "-";
    }
}
