package coop.sahkar.deploy.lab.command;

import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.http.OpenAiProvider;
import coop.sahkar.client.provider.DataUse;
import coop.sahkar.client.provider.Offer;
import coop.sahkar.client.provider.Patience;
import coop.sahkar.client.routing.Policy;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.lab.speed.LlamaServer;
import coop.sahkar.deploy.lab.speed.RpcServers;
import coop.sahkar.deploy.server.demo.DemoPool;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** Names and starts llama.cpp's own servers, with which several benchmarks compare a pool. */
final class LlamaServerOptions {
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
                BenchOptions.sizes(model).footprint().blockCount() * remote / workers.workers();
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
}
