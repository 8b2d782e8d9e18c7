package coop.sahkar.deploy.lab.command;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.speed.ColdStartBench;
import coop.sahkar.deploy.lab.speed.LlamaServer;
import coop.sahkar.deploy.server.demo.DemoException;
import coop.sahkar.deploy.server.demo.DemoPool;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.governance.Policy;
import coop.sahkar.model.capacity.ModelSize;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.function.Consumer;
import picocli.CommandLine.Option;

/** {@code sahkar bench --cold-start}. */
final class ColdStartMode implements BenchMode {
    @Option(
            names = "--cold-start",
            description =
                    "With --llama-server: compare the time to the first token of a model that is on disk but not loaded.")
    private boolean enabled;

    @Override
    public boolean selected() {
        return enabled;
    }

    @Override
    public int run(BenchOptions options, BenchOutput output)
            throws IOException, InterruptedException {
        ColdStartBench.Result result = measure(options, output::step);
        output.print(result, table(result));
        return ExitCode.OK;
    }

    private static ColdStartBench.Result measure(BenchOptions options, Consumer<String> steps)
            throws IOException, InterruptedException {
        Path model = options.trainedModel();
        Path llamaServer = options.peers().llamaServer();
        DemoPool.WorkerConfig workers = options.workers();
        if (llamaServer == null) {
            throw new CommandFailure(ExitCode.USAGE, "--cold-start requires --llama-server.");
        }
        try (DemoPool pool = DemoPool.start(Policy.DEFAULT)) {
            pool.serve(SahkarHome.launcher(), model, workers, workers.workers(), steps);
            LlamaServer.Setup peer =
                    new LlamaServer.Setup(
                            llamaServer,
                            workers.workers() * workers.threads(),
                            1,
                            ModelSize.USEFUL_POSITIONS,
                            List.of());
            return ColdStartBench.run(pool, peer, model, options.rounds(), steps);
        } catch (DemoException | BenchException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    private static String table(ColdStartBench.Result result) {
        Table table = new Table("", "pool", "llama-server");
        table.row(
                "seconds to the first token",
                String.format(Locale.ROOT, "%.2f", result.pool()),
                String.format(Locale.ROOT, "%.2f", result.llamaServer()));
        return table.toString();
    }
}
