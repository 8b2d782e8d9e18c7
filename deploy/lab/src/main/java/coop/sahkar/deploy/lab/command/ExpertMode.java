package coop.sahkar.deploy.lab.command;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.client.InferenceException;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.common.Scaling.Workload;
import coop.sahkar.deploy.lab.speed.HttpServerBench;
import coop.sahkar.deploy.server.demo.DemoException;
import coop.sahkar.deploy.server.demo.DemoPool;
import coop.sahkar.governance.Policy;
import coop.sahkar.worker.agent.config.ExpertLayout;
import java.io.IOException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Consumer;
import picocli.CommandLine.Option;

/** {@code sahkar bench --expert-layouts}. */
final class ExpertMode implements BenchMode {
    @Option(
            names = "--expert-layouts",
            description =
                    "Compare the two values of a worker's --expert-layout on this machine's GPU instead, one after the other. --model is a mixture of experts that is too large for the GPU.")
    private boolean enabled;

    @Override
    public boolean selected() {
        return enabled;
    }

    @Override
    public int run(BenchOptions options, BenchOutput output)
            throws IOException, InterruptedException {
        Map<String, HttpServerBench.Result> results = measure(options, output::step);
        output.print(results, ServerComparisonMode.table(results));
        return ExitCode.OK;
    }

    /** Returns the results by layout. */
    private static Map<String, HttpServerBench.Result> measure(
            BenchOptions options, Consumer<String> steps) throws InterruptedException {
        Path model = options.model();
        DemoPool.WorkerConfig worker = options.singleWorker();
        Workload workload = options.workload(BenchOptions.PROMPT_TOKENS, BenchOptions.TOKENS);
        if (model == null) {
            throw new CommandFailure(ExitCode.USAGE, "--expert-layouts requires --model.");
        }
        Map<String, HttpServerBench.Result> results = new LinkedHashMap<>();
        // The layout that needs more goes first, so that a machine that cannot have it says so at
        // once.
        for (ExpertLayout layout : List.of(ExpertLayout.CACHE, ExpertLayout.LAYERS)) {
            String name = layout.name().toLowerCase(Locale.ROOT);
            try (ResourceScope lifetime = new ResourceScope()) {
                DemoPool pool = lifetime.add(DemoPool.start(Policy.DEFAULT));
                pool.addWorkerOptions("--gpu", "auto", "--expert-layout", name);
                pool.serve(SahkarHome.launcher(), model, worker, 1, steps);
                steps.accept(name + ": " + plan(pool, layout));
                HttpServerBench bench =
                        new HttpServerBench(workload.promptTokens(), workload.tokens());
                bench.add(name, LlamaServerOptions.client(lifetime, pool), pool.modelId());
                results.putAll(bench.run(workload.concurrencies(), workload.rounds(), steps));
                var _ = plan(pool, layout); // the GPU may have failed meanwhile
            } catch (DemoException | InferenceException | BenchException e) {
                throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
            }
        }
        return results;
    }

    /** Returns the worker's line about its GPU plan, and fails unless that has the layout. */
    private static String plan(DemoPool pool, ExpertLayout layout) {
        String output = pool.workerOutput();
        String plan =
                output.lines()
                        .filter(line -> line.endsWith("MiB planned"))
                        .reduce("", (_, last) -> last);
        if (!plan.contains(layout == ExpertLayout.CACHE ? "a GPU cache of" : "stay in RAM")
                || pool.workers().getFirst().getCardBytes() == 0) {
            throw new BenchException(
                    "There is nothing to compare: it takes a dedicated GPU, llama.cpp v1.0 (--llama), and a mixture of experts that is too large for the GPU. The worker said:\n"
                            + output);
        }
        return plan;
    }
}
