package coop.sahkar.deploy.lab.speed;

import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.common.Scaling;
import coop.sahkar.deploy.lab.speed.ChatStreamClient.Message;
import coop.sahkar.deploy.lab.speed.ChatStreamClient.Reply;
import coop.sahkar.deploy.server.demo.DemoPool;
import coop.sahkar.governance.Policy;
import coop.sahkar.model.store.publish.LocalModel;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Gives each stage cores of its own, and lets the pool take turns with llama-server on one such
 * machine and with llama.cpp's RPC on all. The limit of one chat is one machine, that of a prompt
 * is all machines' speeds together, and that of several requests is a llama-server on each machine
 * with its share of them.
 */
public final class MachinesBench {
    private static final int WARM_UP_ROUNDS = 3;

    /** For the chat template and a short prompt. */
    private static final int EXTRA_CONTEXT_TOKENS = 256;

    /**
     * What is compared.
     *
     * @param workers one for each machine, with a thread for each of its cores
     * @param rpcServer null to leave RPC out
     */
    public record Setup(
            Path model,
            int layers,
            DemoPool.WorkerConfig workers,
            Path llamaServer,
            @Nullable Path rpcServer) {}

    private record Server(ChatStreamClient client, String key) {}

    /** Returns the tokens per second of some servers together. */
    private interface Load {
        double run(List<Server> servers) throws InterruptedException;
    }

    private final Setup setup;
    private final PinnedCores cores;
    private final Scaling.Workload workload;
    private final Consumer<String> steps;
    private final int machines;
    private final int threads;

    /** Starts every prompt, so that no server has it cached. */
    private final AtomicInteger serial = new AtomicInteger();

    public MachinesBench(
            Setup setup, PinnedCores cores, Scaling.Workload workload, Consumer<String> steps) {
        this.setup = setup;
        this.cores = cores;
        this.workload = workload;
        this.steps = steps;
        machines = setup.workers.workers();
        threads = setup.workers.threads();
    }

    /** Runs all cases, with the workers of this launcher. */
    public List<Scaling> run(Path launcher) throws IOException, InterruptedException {
        try (ResourceScope lifetime = new ResourceScope()) {
            Server pool = startPool(lifetime, launcher);
            steps.accept("warming up");
            for (int i = 0; i < WARM_UP_ROUNDS; i++) {
                var _ = together(List.of(pool), workload.concurrencies().getFirst());
            }
            List<Scaling> results = new ArrayList<>();
            results.add(
                    compare(
                            "one chat",
                            pool,
                            1,
                            1,
                            servers -> chat(servers.getFirst()).tokensPerSecond()));
            results.add(
                    compare(
                            "a prompt of " + workload.promptTokens(),
                            pool,
                            1,
                            machines,
                            servers -> prefill(servers.getFirst())));
            for (int requests : workload.concurrencies()) {
                results.add(
                        compare(
                                requests + " requests",
                                pool,
                                requests,
                                1,
                                servers -> together(servers, requests)));
            }
            return results;
        }
    }

    private Server startPool(ResourceScope lifetime, Path launcher)
            throws IOException, InterruptedException {
        DemoPool pool = lifetime.add(DemoPool.start(Policy.DEFAULT));
        LocalModel model = LocalModel.open(setup.model);
        pool.useRemoteCodecs();
        var _ = pool.startWorkers(launcher, model, setup.workers, machines, steps);
        for (int machine = 0; machine < machines; machine++) {
            cores.pin(
                    pool.pid(pool.workers().get(machine).getHello().getWorkerId()),
                    machine,
                    threads);
        }
        pool.publish(model, machines, steps);
        pool.freezePlacement();
        return new Server(
                lifetime.add(new ChatStreamClient("http://" + pool.address())),
                HostKey.read(pool.folder().resolve("coordinator")).orElse("none"));
    }

    /**
     * llama-server batches best when every slot is in use, so each case gets servers of its own.
     *
     * @param speedup the limit as times one machine, if the requests cannot be shared
     */
    private Scaling compare(String name, Server pool, int requests, int speedup, Load load)
            throws IOException, InterruptedException {
        steps.accept(name);
        try (ResourceScope lifetime = new ResourceScope()) {
            List<Server> single = List.of(startServer(lifetime, 0, requests, List.of()));
            List<Server> rpc = startRpc(lifetime, requests);
            List<Server> sharing = new ArrayList<>();
            int shares = Math.min(machines, requests);
            for (int machine = 0; shares > 1 && machine < shares; machine++) {
                sharing.add(
                        startServer(lifetime, machine, Math.ceilDiv(requests, shares), List.of()));
            }
            List<Scaling.Round> rounds = new ArrayList<>();
            for (int round = 0; round < workload.rounds(); round++) {
                double ours = load.run(List.of(pool));
                double one = load.run(single);
                rounds.add(
                        new Scaling.Round(
                                ours,
                                one,
                                rpc.isEmpty() ? 0 : load.run(rpc),
                                sharing.isEmpty() ? speedup * one : load.run(sharing)));
            }
            return Scaling.of(name, rounds);
        }
    }

    private List<Server> startRpc(ResourceScope lifetime, int slots)
            throws IOException, InterruptedException {
        if (setup.rpcServer == null || machines == 1) {
            return List.of();
        }
        RpcServers servers = lifetime.add(RpcServers.start(setup.rpcServer, machines - 1, threads));
        for (int machine = 1; machine < machines; machine++) {
            cores.pin(servers.pid(machine - 1), machine, threads);
        }
        return List.of(
                startServer(
                        lifetime,
                        0,
                        slots,
                        servers.arguments(setup.layers * (machines - 1) / machines)));
    }

    private Server startServer(
            ResourceScope lifetime, int machine, int slots, List<String> arguments)
            throws IOException, InterruptedException {
        // A word of the long prompt may be several tokens.
        int cells =
                slots * (EXTRA_CONTEXT_TOKENS + workload.tokens()) + 3 * workload.promptTokens();
        LlamaServer process =
                lifetime.add(
                        LlamaServer.start(
                                new LlamaServer.Setup(
                                        setup.llamaServer, threads, slots, cells, arguments),
                                setup.model));
        cores.pin(process.pid(), machine, threads);
        Server server = new Server(lifetime.add(new ChatStreamClient(process.url())), "none");
        var _ = send(server, "Hello", 2);
        return server;
    }

    private Reply send(Server server, String text, int tokens) throws InterruptedException {
        int number = serial.incrementAndGet();
        Reply reply =
                server.client.send(
                        server.key,
                        List.of(
                                new Message("system", Integer.toString(number)),
                                new Message("user", text)),
                        Map.of(
                                "max_tokens",
                                tokens,
                                "ignore_eos",
                                true,
                                "seed",
                                number,
                                "temperature",
                                1,
                                "top_k",
                                40,
                                "top_p",
                                0.95,
                                "min_p",
                                0),
                        Integer.MAX_VALUE);
        if (!reply.isServed()) {
            throw new BenchException("A request of the benchmark failed: " + reply.error());
        }
        return reply;
    }

    private Reply chat(Server server) throws InterruptedException {
        return send(server, "Tell a long story.", workload.tokens());
    }

    private double prefill(Server server) throws InterruptedException {
        Reply reply =
                send(server, HttpServerBench.longPrompt(serial.get(), workload.promptTokens()), 1);
        return reply.computedTokens() / reply.firstTokenSeconds();
    }

    private double together(List<Server> servers, int requests) throws InterruptedException {
        List<Callable<Reply>> chats =
                IntStream.range(0, requests)
                        .<Callable<Reply>>mapToObj(i -> () -> chat(servers.get(i % servers.size())))
                        .toList();
        long startNanos = System.nanoTime();
        try (ExecutorService executor = Executors.newVirtualThreadPerTaskExecutor()) {
            for (Future<Reply> reply : executor.invokeAll(chats)) {
                var _ = reply.get();
            }
        } catch (ExecutionException e) {
            throw new BenchException(
                    String.valueOf(Objects.requireNonNullElse(e.getCause(), e).getMessage()), e);
        }
        return 1e9 * requests * workload.tokens() / (System.nanoTime() - startNanos);
    }
}
