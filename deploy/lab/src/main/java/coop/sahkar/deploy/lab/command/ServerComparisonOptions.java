package coop.sahkar.deploy.lab.command;

import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.http.OpenAiProvider;
import coop.sahkar.client.provider.DataUse;
import coop.sahkar.client.provider.Offer;
import coop.sahkar.client.provider.Patience;
import coop.sahkar.client.routing.Policy;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.common.Scaling.Workload;
import coop.sahkar.deploy.lab.speed.HttpServerBench;
import coop.sahkar.deploy.lab.speed.LlamaServer;
import coop.sahkar.deploy.lab.speed.RpcServers;
import coop.sahkar.deploy.server.demo.DemoException;
import coop.sahkar.deploy.server.demo.DemoPool;
import coop.sahkar.deploy.terminal.Table;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeSet;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/**
 * The options and runner with which {@code sahkar bench} compares a pool with llama.cpp's own
 * servers, all over HTTP.
 */
final class ServerComparisonOptions {
    /** llama-server serves its one model under any name. */
    static final String ANY_MODEL = "any";

    /** Context for the chat template and for the user message. */
    private static final int EXTRA_CONTEXT_TOKENS = 1024;

    /** No generation timeouts: a busy machine takes long for thousands of tokens. */
    private static final Patience TIMEOUTS =
            new Patience(Duration.ofSeconds(30), Patience.FOREVER, Patience.FOREVER);

    @Option(
            names = "--llama-server",
            paramLabel = "FILE",
            description =
                    "Compare with this llama-server instead of a single process, alternating and all over HTTP: one completion, a long prompt, and up to --sessions concurrent completions; with --shared-load, that benchmark's chats.")
    private @Nullable Path llamaServer;

    @Option(
            names = "--rpc-server",
            paramLabel = "FILE",
            description =
                    "With --llama-server: also measure a llama-server whose model is split over as many llama.cpp RPC servers as there are workers.")
    private @Nullable Path rpcServer;

    boolean enabled() {
        return llamaServer != null;
    }

    @Nullable Path llamaServer() {
        return llamaServer;
    }

    @Nullable Path rpcServer() {
        return rpcServer;
    }

    /** Rejects invalid option combinations before anything is started. */
    void validate() {
        if (rpcServer != null && llamaServer == null) {
            throw new CommandFailure(ExitCode.USAGE, "--rpc-server requires --llama-server.");
        }
    }

    /** Runs the benchmark and returns the results by server name. */
    Map<String, HttpServerBench.Result> measure(
            Path model, DemoPool.WorkerConfig workers, Workload workload, Consumer<String> steps)
            throws InterruptedException {
        try (ResourceScope lifetime = new ResourceScope()) {
            DemoPool pool = lifetime.add(DemoPool.start(coop.sahkar.governance.Policy.DEFAULT));
            pool.serve(SahkarHome.launcher(), model, workers, workers.workers(), steps);
            HttpServerBench bench = new HttpServerBench(workload.promptTokens(), workload.tokens());
            bench.add("pool", client(lifetime, pool), pool.modelId());
            int chatTokens = workload.promptTokens() + workload.tokens();
            bench.add(
                    "llama-server",
                    startLlamaServer(
                            lifetime,
                            model,
                            workers,
                            workload.sessions(),
                            chatTokens,
                            List.of(),
                            steps),
                    ANY_MODEL);
            if (rpcServer != null) {
                List<String> rpcArguments =
                        lifetime.add(
                                        RpcServers.start(
                                                rpcServer, workers.workers(), workers.threads()))
                                .arguments();
                bench.add(
                        "its RPC",
                        startLlamaServer(
                                lifetime,
                                model,
                                workers,
                                workload.sessions(),
                                chatTokens,
                                rpcArguments,
                                steps),
                        ANY_MODEL);
            }

            return bench.run(workload.concurrencies(), workload.rounds(), steps);
        } catch (DemoException | InferenceException | BenchException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    /**
     * Starts llama-server with a KV cache for each chat.
     *
     * @param chats the number of parallel slots
     * @param chatTokens the context per slot, excluding the template and the user message
     * @param extraArguments additional command-line arguments
     * @return a client for it, to be used with {@link #ANY_MODEL}
     */
    InferenceClient startLlamaServer(
            ResourceScope lifetime,
            Path model,
            DemoPool.WorkerConfig workers,
            int chats,
            int chatTokens,
            List<String> extraArguments,
            Consumer<String> steps)
            throws InterruptedException {
        int kvCells = chats * (chatTokens + EXTRA_CONTEXT_TOKENS);
        LlamaServer server =
                lifetime.add(launch(model, workers, chats, kvCells, extraArguments, steps));
        return client(lifetime, server.url(), "", ANY_MODEL);
    }

    /**
     * Starts llama-server with as many threads as all workers together, up to the number of cores.
     */
    LlamaServer launch(
            Path model,
            DemoPool.WorkerConfig workers,
            int slots,
            int kvCells,
            List<String> extraArguments,
            Consumer<String> steps)
            throws InterruptedException {
        if (llamaServer == null) {
            throw new IllegalStateException("no llama-server was named");
        }
        steps.accept("starting " + llamaServer.getFileName());
        int cores = Runtime.getRuntime().availableProcessors();
        int threads = Math.min(cores, workers.workers() * workers.threads());
        return LlamaServer.start(
                new LlamaServer.Setup(llamaServer, threads, slots, kvCells, extraArguments), model);
    }

    /**
     * Starts llama-server with one stage's share of the layers, and the others on distant RPC
     * servers.
     *
     * @return null without {@code --rpc-server}
     */
    @Nullable InferenceClient startDelayedRpc(
            ResourceScope lifetime,
            Path model,
            DemoPool.WorkerConfig workers,
            int delayMillis,
            Consumer<String> steps)
            throws IOException, InterruptedException {
        if (rpcServer == null) {
            return null;
        }
        int remote = workers.workers() - 1;
        RpcServers servers = lifetime.add(RpcServers.start(rpcServer, remote, workers.threads()));
        int layers =
                BenchCommand.sizes(model).footprint().blockCount() * remote / workers.workers();
        InferenceClient client =
                startLlamaServer(
                        lifetime,
                        model,
                        new DemoPool.WorkerConfig(1, workers.threads()),
                        1,
                        0,
                        servers.delayableArguments(layers),
                        steps);
        servers.setDelay(delayMillis);
        return client;
    }

    /** Creates a client that calls the pool through its OpenAI HTTP API. */
    static InferenceClient client(ResourceScope lifetime, DemoPool pool) {
        String key = HostKey.read(pool.folder().resolve("coordinator")).orElse("");
        return client(lifetime, "http://" + pool.address(), key, pool.modelId());
    }

    private static InferenceClient client(
            ResourceScope lifetime, String url, String key, String model) {
        OpenAiProvider provider =
                OpenAiProvider.at(url + "/v1")
                        .offers(Offer.of(model))
                        .dataUse(DataUse.NO_TRAINING)
                        .patience(TIMEOUTS);
        return lifetime.add(
                InferenceClient.builder()
                        .providers((key.isEmpty() ? provider : provider.key(key)).build())
                        .policy(Policy.ONCE)
                        .build());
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
            java.util.function.ToDoubleFunction<HttpServerBench.Result> metric) {
        List<String> cells = new ArrayList<>(List.of(label));
        figures.forEach(result ->
                cells.add(String.format(Locale.ROOT, "%.1f", metric.applyAsDouble(result))));
        table.row(cells.toArray());
    }
}
