package coop.sahkar.deploy.lab.command;

import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.speed.EmbeddingBench;
import coop.sahkar.deploy.lab.speed.LlamaServer;
import coop.sahkar.deploy.server.demo.DemoException;
import coop.sahkar.deploy.server.demo.DemoPool;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.governance.Policy;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Consumer;
import picocli.CommandLine.Option;

/** {@code sahkar bench --embeddings}. */
final class EmbeddingMode implements BenchMode {
    /** llama-server's default batch size, which is also its longest text. */
    private static final int TOKENS_PER_SLOT = 512;

    @Option(
            names = "--embeddings",
            description =
                    "With --model and --llama-server: compare the texts per second of an embedding model on one worker with llama-server's, which gets as many threads and --sessions slots.")
    private boolean enabled;

    @Override
    public boolean selected() {
        return enabled;
    }

    @Override
    public int run(BenchOptions options, BenchOutput output)
            throws IOException, InterruptedException {
        Map<String, EmbeddingBench.Result> results = measure(options, output::step);
        output.print(results, table(results));
        return ExitCode.OK;
    }

    /** Runs the benchmark and returns the results by workload. */
    private static Map<String, EmbeddingBench.Result> measure(
            BenchOptions options, Consumer<String> steps) throws IOException, InterruptedException {
        Path model = options.model();
        Path llamaServer = options.peers().llamaServer();
        DemoPool.WorkerConfig worker = options.singleWorker();
        if (model == null || llamaServer == null) {
            throw new CommandFailure(
                    ExitCode.USAGE, "--embeddings requires --model and --llama-server.");
        }
        try (ResourceScope lifetime = new ResourceScope()) {
            DemoPool pool = lifetime.add(DemoPool.start(Policy.DEFAULT));
            pool.serve(SahkarHome.launcher(), model, worker, 1, steps);
            LlamaServer.Setup setup =
                    new LlamaServer.Setup(
                            llamaServer,
                            worker.threads(),
                            options.sessions(),
                            TOKENS_PER_SLOT,
                            List.of("--embeddings"));
            LlamaServer peer = lifetime.add(LlamaServer.start(setup, model));
            String key = HostKey.read(pool.folder().resolve("coordinator")).orElse("");
            return EmbeddingBench.run(
                    new EmbeddingBench.Server("http://" + pool.address(), key, pool.modelId()),
                    new EmbeddingBench.Server(peer.url(), "", LlamaServerOptions.ANY_MODEL),
                    options.rounds(),
                    steps);
        } catch (DemoException | BenchException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    private static String table(Map<String, EmbeddingBench.Result> results) {
        Table table = new Table("texts/s", "pool", "llama-server", "ratio");
        results.forEach((name, result) ->
                table.row(
                        name,
                        String.format(Locale.ROOT, "%.1f", result.pool()),
                        String.format(Locale.ROOT, "%.1f", result.llamaServer()),
                        String.format(Locale.ROOT, "%.2f", result.ratio())));
        return table.toString();
    }
}
