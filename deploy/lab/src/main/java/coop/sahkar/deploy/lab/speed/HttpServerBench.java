package coop.sahkar.deploy.lab.speed;

import coop.sahkar.client.Completion;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.deploy.lab.common.Medians;
import coop.sahkar.deploy.lab.common.Speed;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * Compares servers over HTTP with the same model: single-stream decode speed, prefill speed and
 * total throughput under concurrency. Measurements alternate between the servers.
 */
public final class HttpServerBench {
    static final List<String> PLACES =
            List.of(
                    "harbour",
                    "forest",
                    "kitchen",
                    "desert",
                    "library",
                    "market",
                    "mountain",
                    "island",
                    "village",
                    "station",
                    "garden",
                    "castle",
                    "river",
                    "school",
                    "ship",
                    "mill");

    private static final long WARM_UP_NANOS = TimeUnit.SECONDS.toNanos(40);

    private final Map<String, Samples> servers = new LinkedHashMap<>();
    private final int promptTokens;
    private final int tokens;

    /**
     * One server's medians, in tokens per second unless stated otherwise. The component names are
     * JSON keys.
     *
     * @param firstTokenMillis the time to first token for a short prompt
     * @param decode the single-stream speed after the first token
     * @param prefill the prefill speed for the long prompt
     * @param crowds the total throughput, by number of concurrent requests
     */
    public record Result(
            double firstTokenMillis, double decode, double prefill, Map<Integer, Double> crowds) {
        public Result {
            crowds = Map.copyOf(crowds);
        }
    }

    /**
     * Prepares a benchmark.
     *
     * @param promptTokens the approximate length of the long prompt
     * @param tokens the length of each completion
     */
    public HttpServerBench(int promptTokens, int tokens) {
        this.promptTokens = promptTokens;
        this.tokens = tokens;
    }

    /** Adds a server to the comparison. */
    public void add(String name, InferenceClient client, String model) {
        servers.put(name, new Samples(new BenchClient(client, model)));
    }

    /**
     * Runs the benchmark.
     *
     * @param concurrencyLevels the numbers of concurrent requests to measure
     * @return the results by server name
     */
    public Map<String, Result> run(
            List<Integer> concurrencyLevels, int rounds, Consumer<String> progress)
            throws InterruptedException {
        for (Map.Entry<String, Samples> server : servers.entrySet()) {
            progress.accept("warming up " + server.getKey());
            server.getValue().warmUp(concurrencyLevels);
        }
        for (int round = 0; round < rounds; round++) {
            progress.accept("round %d of %d".formatted(round + 1, rounds));
            for (Samples server : servers.values()) {
                server.measure(round, concurrencyLevels);
            }
        }
        Map<String, Result> results = new LinkedHashMap<>();
        servers.forEach((name, server) -> results.put(name, server.result()));
        return results;
    }

    /** The samples of one server. */
    private final class Samples {
        private final BenchClient server;
        private final List<Double> firstTokenMillis = new ArrayList<>();
        private final List<Double> decode = new ArrayList<>();
        private final List<Double> prefill = new ArrayList<>();
        private final Map<Integer, List<Double>> throughputs = new LinkedHashMap<>();

        Samples(BenchClient server) {
            this.server = server;
        }

        /** Lets a server with a JIT compile its per-token code path. */
        void warmUp(List<Integer> concurrencyLevels) throws InterruptedException {
            long startNanos = System.nanoTime();
            new Samples(server).measure(-1, concurrencyLevels);
            for (int i = 0; System.nanoTime() - startNanos < WARM_UP_NANOS; i++) {
                var _ = server.generate(shortPrompt(-1, -i), tokens);
            }
        }

        void measure(int round, List<Integer> concurrencyLevels) throws InterruptedException {
            Completion completion = server.generate(shortPrompt(round, 0), tokens);
            firstTokenMillis.add(completion.timings().firstToken().toNanos() / 1e6);
            decode.add(Speed.of(completion).decode());
            prefill.add(Speed.of(server.generate(longPrompt(round, promptTokens), 2)).prefill());
            for (int concurrency : concurrencyLevels) {
                List<String> prompts =
                        IntStream.rangeClosed(1, concurrency)
                                .mapToObj(client -> shortPrompt(round, concurrency + client))
                                .toList();
                throughputs
                        .computeIfAbsent(concurrency, _ -> new ArrayList<>())
                        .add(server.concurrentThroughput(prompts, tokens));
            }
        }

        Result result() {
            Map<Integer, Double> medians = new LinkedHashMap<>();
            throughputs.forEach(
                    (concurrency, speeds) -> medians.put(concurrency, Medians.of(speeds)));
            return new Result(
                    Medians.of(firstTokenMillis), Medians.of(decode), Medians.of(prefill), medians);
        }
    }

    /** Every prompt starts differently, to avoid prefix cache hits. */
    private static String shortPrompt(int round, int client) {
        String place = PLACES.get(Math.floorMod(client, PLACES.size()));
        return "Story %d of round %d, about a %s, told at great length:\n\nIt was a cold morning"
                .formatted(client, round + 1, place);
    }

    static String longPrompt(int round, int promptTokens) {
        return new Random(round)
                .ints(promptTokens, 0, PLACES.size())
                .mapToObj(PLACES::get)
                .collect(Collectors.joining(" ", "Round " + round + ": ", ""));
    }
}
