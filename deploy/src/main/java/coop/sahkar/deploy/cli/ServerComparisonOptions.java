package coop.sahkar.deploy.cli;

import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.http.OpenAiProvider;
import coop.sahkar.client.provider.DataUse;
import coop.sahkar.client.provider.Offer;
import coop.sahkar.client.provider.Patience;
import coop.sahkar.client.routing.Policy;
import coop.sahkar.coordinator.accounts.HostKey;
import coop.sahkar.deploy.bench.BenchException;
import coop.sahkar.deploy.bench.HttpServerBench;
import coop.sahkar.deploy.bench.LlamaServer;
import coop.sahkar.deploy.bench.RpcServers;
import coop.sahkar.deploy.demo.DemoException;
import coop.sahkar.deploy.demo.DemoPool;
import coop.sahkar.deploy.terminal.Table;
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
 * What {@code sahkar bench} takes to compare a pool with llama.cpp's own servers, all of them over
 * HTTP.
 */
final class ServerComparisonOptions {
    /** llama-server has one model, whatever it is asked for. */
    static final String ANY = "any";

    /** A few ask at once, beside one and beside all. */
    private static final int FEW = 4;

    /** Room for the template, and for questions beside shared instructions. */
    private static final int MORE_TOKENS = 1024;

    /** A busy machine takes long for thousands of tokens. */
    private static final Patience PATIENT =
            new Patience(Duration.ofSeconds(30), Patience.FOREVER, Patience.FOREVER);

    @Option(
            names = "--llama-server",
            paramLabel = "FILE",
            description =
                    "Compare with this llama-server instead of one process: all over HTTP and in turns, one answer, a long prompt, and up to --sessions answers at once; with --shared its chats.")
    private @Nullable Path llamaServer;

    @Option(
            names = "--rpc-server",
            paramLabel = "FILE",
            description =
                    "With --llama-server: have another one answer, too, whose model lies on as many of llama.cpp's RPC servers as there are workers.")
    private @Nullable Path rpcServer;

    /**
     * What is asked of them.
     *
     * @param promptTokens of the long prompt
     * @param tokens of each answer
     * @param sessions at once
     * @param rounds of everything
     */
    record Workload(int promptTokens, int tokens, int sessions, int rounds) {}

    boolean wanted() {
        return llamaServer != null;
    }

    /** Refuses what makes no sense, before anything is started. */
    void check() {
        if (rpcServer != null && llamaServer == null) {
            throw new CommandFailure(ExitCode.USAGE, "--rpc-server goes with --llama-server.");
        }
    }

    /** Measures; what each of them did, by name. */
    Map<String, HttpServerBench.Result> measure(
            Path model, DemoPool.WorkerConfig crew, Workload questions, Consumer<String> steps)
            throws InterruptedException {
        try (ResourceScope lifetime = new ResourceScope()) {
            DemoPool pool = lifetime.add(DemoPool.start(coop.sahkar.governance.Policy.DEFAULT));
            pool.serve(SahkarHome.launcher(), model, crew, crew.workers(), steps);
            HttpServerBench bench = new HttpServerBench(questions.promptTokens, questions.tokens);
            bench.add("pool", client(lifetime, pool), pool.modelId());
            int chatTokens = questions.promptTokens + questions.tokens;
            bench.add(
                    "llama-server",
                    llama(lifetime, model, crew, questions.sessions, chatTokens, List.of(), steps),
                    ANY);
            if (rpcServer != null) {
                List<String> far =
                        lifetime.add(RpcServers.start(rpcServer, crew.workers(), crew.threads()))
                                .arguments();
                bench.add(
                        "its RPC",
                        llama(lifetime, model, crew, questions.sessions, chatTokens, far, steps),
                        ANY);
            }
            List<Integer> crowds =
                    new ArrayList<>(
                            new TreeSet<>(
                                    List.of(
                                            Math.min(FEW, questions.sessions),
                                            questions.sessions)));
            return bench.run(crowds, questions.rounds, steps);
        } catch (DemoException | InferenceException | BenchException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    /**
     * Starts the llama-server that was named, with as many threads as all workers or all cores.
     *
     * @param chats that it answers at once
     * @param chatTokens of each, without its template and a question
     * @param more arguments
     * @return asks it, for {@link #ANY} model
     */
    InferenceClient llama(
            ResourceScope lifetime,
            Path model,
            DemoPool.WorkerConfig crew,
            int chats,
            int chatTokens,
            List<String> more,
            Consumer<String> steps)
            throws InterruptedException {
        if (llamaServer == null) {
            throw new IllegalStateException("no llama-server was named");
        }
        steps.accept("starting " + llamaServer.getFileName());
        int cores = Runtime.getRuntime().availableProcessors();
        int threads = Math.min(cores, crew.workers() * crew.threads());
        LlamaServer.Setup setup =
                new LlamaServer.Setup(llamaServer, threads, chats, chatTokens + MORE_TOKENS, more);
        LlamaServer server = lifetime.add(LlamaServer.start(setup, model));
        return client(lifetime, server.url(), "", ANY);
    }

    /** Asks a pool over HTTP, as any program does. */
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
                        .patience(PATIENT);
        return lifetime.add(
                InferenceClient.builder()
                        .providers((key.isEmpty() ? provider : provider.key(key)).build())
                        .policy(Policy.ONCE)
                        .build());
    }

    /** For people. */
    static String table(Map<String, HttpServerBench.Result> all) {
        List<String> headings = new ArrayList<>(List.of(""));
        headings.addAll(all.keySet());
        Table table = new Table(headings.toArray(String[]::new));
        List<HttpServerBench.Result> figures = List.copyOf(all.values());
        row(table, "first token, ms", figures, HttpServerBench.Result::firstTokenMillis);
        row(table, "one answer, tokens/s", figures, HttpServerBench.Result::decode);
        row(table, "long prompt, tokens/s", figures, HttpServerBench.Result::prefill);
        for (int size : new TreeSet<>(figures.getFirst().crowds().keySet())) {
            row(
                    table,
                    size + " answers at once, tokens/s in all",
                    figures,
                    figure -> figure.crowds().get(size));
        }
        return table.toString();
    }

    private static void row(
            Table table,
            String what,
            List<HttpServerBench.Result> figures,
            java.util.function.ToDoubleFunction<HttpServerBench.Result> of) {
        List<String> cells = new ArrayList<>(List.of(what));
        figures.forEach(
                one -> cells.add(String.format(Locale.ROOT, "%.1f", of.applyAsDouble(one))));
        table.row(cells.toArray());
    }
}
