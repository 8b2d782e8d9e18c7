package coop.sahkar.deploy.bench;

import coop.sahkar.client.Completion;
import coop.sahkar.client.InferenceClient;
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
 * Servers as developers meet them, over HTTP, with the same model: how fast one answer comes, how
 * fast a long prompt is read, and how much all get who ask at once. They take turns.
 */
public final class HttpServerBench {
    private static final List<String> PLACES =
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
     * What one server did; medians, in tokens per second where nothing else is said.
     *
     * @param firstTokenMillis of an answer to a short question
     * @param decode of one answer, from its first token on
     * @param prefill of the long prompt
     * @param crowds of all answers together, by how many there are at once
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
     * @param promptTokens of the long prompt, about
     * @param tokens of each answer
     */
    public HttpServerBench(int promptTokens, int tokens) {
        this.promptTokens = promptTokens;
        this.tokens = tokens;
    }

    /** Takes a server in. */
    public void add(String name, InferenceClient client, String model) {
        servers.put(name, new Samples(new BenchClient(client, model)));
    }

    /**
     * Measures.
     *
     * @param crowds how many ask at once, one after the other
     * @return what each server did, by name
     */
    public Map<String, Result> run(List<Integer> crowds, int rounds, Consumer<String> step)
            throws InterruptedException {
        for (Map.Entry<String, Samples> server : servers.entrySet()) {
            step.accept("warming up " + server.getKey());
            server.getValue().warmUp(crowds);
        }
        for (int round = 0; round < rounds; round++) {
            step.accept("round %d of %d".formatted(round + 1, rounds));
            for (Samples server : servers.values()) {
                server.take(round, crowds);
            }
        }
        Map<String, Result> figures = new LinkedHashMap<>();
        servers.forEach((name, server) -> figures.put(name, server.figures()));
        return figures;
    }

    /** What was measured of one server. */
    private final class Samples {
        private final BenchClient server;
        private final List<Double> firstTokenMillis = new ArrayList<>();
        private final List<Double> decode = new ArrayList<>();
        private final List<Double> prefill = new ArrayList<>();
        private final Map<Integer, List<Double>> crowds = new LinkedHashMap<>();

        Samples(BenchClient server) {
            this.server = server;
        }

        /** Until what a token passes through is compiled, where a server compiles as it goes. */
        void warmUp(List<Integer> sizes) throws InterruptedException {
            long began = System.nanoTime();
            new Samples(server).take(-1, sizes);
            for (int i = 0; System.nanoTime() - began < WARM_UP_NANOS; i++) {
                var _ = server.plain(question(-1, -i), tokens);
            }
        }

        void take(int round, List<Integer> sizes) throws InterruptedException {
            Completion answer = server.plain(question(round, 0), tokens);
            firstTokenMillis.add(answer.timings().firstToken().toNanos() / 1e6);
            decode.add(Speed.of(answer).decode());
            prefill.add(Speed.of(server.plain(text(round), 2)).prefill());
            for (int size : sizes) {
                List<String> questions =
                        IntStream.rangeClosed(1, size)
                                .mapToObj(asker -> question(round, size + asker))
                                .toList();
                crowds.computeIfAbsent(size, _ -> new ArrayList<>())
                        .add(server.together(questions, tokens));
            }
        }

        Result figures() {
            Map<Integer, Double> together = new LinkedHashMap<>();
            crowds.forEach((size, speeds) -> together.put(size, Medians.of(speeds)));
            return new Result(
                    Medians.of(firstTokenMillis),
                    Medians.of(decode),
                    Medians.of(prefill),
                    together);
        }
    }

    /** No two begin alike, so that nothing is known of them already. */
    private static String question(int round, int asker) {
        String place = PLACES.get(Math.floorMod(asker, PLACES.size()));
        return "Story %d of round %d, about a %s, told at great length:\n\nIt was a cold morning"
                .formatted(asker, round + 1, place);
    }

    private String text(int round) {
        return new Random(round)
                .ints(promptTokens, 0, PLACES.size())
                .mapToObj(PLACES::get)
                .collect(Collectors.joining(" ", "Round " + round + ": ", ""));
    }
}
